// The services after a power cut of all nodes: embedded nodes on the loopback continue from a copy of their directories
// that was taken while they ran. The time of day is mocked, so that hours pass or the clock is set back.

import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { readRingChangeMs } from '../../../src/connection/core/ring-change-time.js'
import { type Cluster, startNode } from '../../../src/index.js'
import { ckptStateOf } from '../../../src/saforum/ckpt/replica.js'
import { evtStateOf } from '../../../src/saforum/evt/replica.js'
import { msgStateOf } from '../../../src/saforum/msg/replica.js'
import { newStateFolder, STEADY_RING } from '../../support/library/loopback.js'
import { eventually, WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { copyStateFiles } from '../../support/replication/copy-files.js'

const HOUR_MS = 3_600_000
const HOUR_NS = 3_600_000_000_000n

async function threeNodes(t: TestContext) {
  const folder = newStateFolder('corosync-stop-')
  const port = await freePort()
  const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  const realNow = Date.now
  let offsetMs = 0
  let running: Cluster[] = []
  let boots = 0
  mkdirSync(join(folder, '0'))
  t.mock.method(Date, 'now', () => realNow() + offsetMs)
  const stop = (): Promise<unknown> => Promise.all(running.map(cluster => cluster.close()))
  const start = async (ids: readonly number[]): Promise<Cluster> => {
    const stateDir = join(folder, `${boots}`)
    running = await Promise.all(
      ids.map(nodeId =>
        startNode({ config: { nodeId, nodes, port, ...STEADY_RING }, stateDir, engine: 'dgram', handOverMs: 0 }),
      ),
    )
    if (ids.length === nodes.length) await running[0]!.ready({ waitMs: WAIT_MS })
    return running[0]!
  }
  t.after(async () => {
    await stop()
    rmSync(folder, { recursive: true })
  })
  return {
    first: await start([1, 2, 3]),
    setClock: (ms: number): void => {
      offsetMs = ms
    },
    /** Starts these nodes again, with the clock off by that time, and returns the first. */
    async cutPower(ids: readonly number[], ms: number): Promise<Cluster> {
      copyStateFiles(join(folder, `${boots}`), join(folder, `${++boots}`))
      await stop()
      offsetMs = ms
      return start(ids)
    },
  }
}

describe('the coordination services after a power cut of all nodes', { timeout: 280_000 }, () => {
  it('issue higher fencing tokens even if the clock was set back, and wait a while for a missing node', async t => {
    const { first, setClock, cutPower } = await threeNodes(t)
    const beforeMicros = Date.now() * 1000
    const held = await first.lock('printer')
    assert.ok(held.fence >= beforeMicros && held.fence <= Date.now() * 1000, 'tokens follow the clock')
    setClock(HOUR_MS)
    let last = 0
    const isRaised = async () => {
      const lock = await first.lock('other')
      last = lock.fence
      await lock.release()
      return last >= beforeMicros + HOUR_MS * 1000
    }
    while (!(await isRaised())) await pause(200, undefined, { signal: t.signal })
    const next = await cutPower([1, 2], -HOUR_MS)
    await next.locks()
    const since = performance.now()
    const [lock, lead] = await Promise.all([next.lock('printer', { waitMs: 0 }), next.elect('scheduler')])
    assert.ok(performance.now() - since > (await readRingChangeMs(next))! / 2)
    assert.ok(lock.fence > last && lead.term > last)
  })

  it('count the downtime towards all retention times, and release the resources that clients held', async t => {
    const { first, cutPower } = await threeNodes(t)
    const channel = await first.channel('news')
    const [checkpoints, events, messages] = [ckptStateOf(first), evtStateOf(first), msgStateOf(first)]
    const saChannel = (await events.open('news', true))!.channel
    const connection = messages.connect()
    for (const hours of [1, 3]) {
      const [name, ms, ns] = [`${hours} h`, hours * HOUR_MS, BigInt(hours) * HOUR_NS]
      await first.map('m').set(name, 1, { ttlMs: ms })
      await channel.publish(name, { retainMs: ms })
      const sizes = { checkpointSize: 9, maxSections: 1, maxSectionSize: 9, maxSectionIdSize: 9 }
      const { opening, answer } = checkpoints.open(name, { ...sizes, creationFlags: 1, retentionDuration: ns })
      await answer
      await checkpoints.close([opening])
      const content = { priority: 0, publisherName: name, patterns: [], data: new Uint8Array() }
      await events.publish(saChannel, { ...content, retentionTime: ns, publishTime: Date.now() * 1000 })
      const attributes = { isPersistent: false, sizes: [9, 9, 9, 9], retention: ns }
      await messages.closeQueue(
        (await messages.ask(connection, { kind: 'open', name, attributes, isEmptied: false })).number,
      )
    }
    await first.map('m').set('ephemeral', 1, { ephemeral: true })
    await first.queue('jobs').put('job')
    await first.queue('jobs').take()

    const next = await cutPower([1, 2, 3], 2 * HOUR_MS)
    assert.deepEqual([...(await next.map('m').entries()).keys()], ['3 h'])
    const job = await next.queue('jobs').take({ waitMs: 0 })
    assert.deepEqual([job.value, job.attempts], ['job', 2])
    const retained = await (await next.channel('news')).subscribe({ retained: true })
    assert.equal((await retained[Symbol.asyncIterator]().next()).value?.value, '3 h')
    const names = async (): Promise<readonly string[]> => [
      ...Array.from((await ckptStateOf(next).table(false)).named(), ({ name }) => name),
      ...Array.from((await evtStateOf(next).replica.sync()).retained(saChannel), ({ publisherName }) => publisherName),
      ...Array.from((await msgStateOf(next).replica.sync()).queues, ({ name }) => name),
    ]
    await eventually(async () => !(await names()).includes('1 h'))
    assert.deepEqual(await names(), ['3 h', '3 h', '3 h'])
  })
})
