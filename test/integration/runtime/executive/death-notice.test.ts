// Death notices of real processes on the loopback interface. The token timeout is longer than any wait of these tests.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createDeathNotice, type PreparedNotice } from '../../../../src/runtime/executive/death-notice.js'
import { DeathNoticeKeeper } from '../../../../src/runtime/executive/death-notice-keeper.js'
import { Child } from '../../../support/processes/child.js'
import { until, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { isAlive } from '../../../support/processes/is-alive.js'
import { itInOwnNetwork } from '../../../support/processes/own-network.js'

const SENDER = fileURLToPath(new URL('../../../../../bin/death-notice.cjs', import.meta.url))
const moduleUrl = (path: string) => JSON.stringify(new URL(`../../../../src/${path}.js`, import.meta.url).href)

function run(t: TestContext, source: string): Child {
  const child = new Child(process.execPath, ['--input-type=module', '-e', `${source}; setInterval(() => {}, 1000)`])
  t.after(() => child.stop())
  return child
}

function companionOf({ process: { pid } }: Child, except?: number): Promise<number> {
  const find = () =>
    readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1')
      .split(' ')
      .map(Number)
      .find(child => child > 0 && child !== except)
  return until('a companion', WAIT_MS, find)
}

/** A socket in the place of a peer, and a notice for it. */
async function listen(t: TestContext) {
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  const received: string[] = []
  socket.on('message', bytes => received.push(bytes.toString('hex')))
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  const { port } = socket.address()
  const routes = [{ from: '127.0.0.1', port, to: ['127.0.0.1'] }]
  /** Everything that was sent before this call has arrived when it resolves. */
  const drained = async () => {
    socket.send(Buffer.from('ff', 'hex'), port, '127.0.0.1')
    await until('the marker', WAIT_MS, () => received.includes('ff') || undefined)
    return received.splice(0).filter(hex => hex !== 'ff')
  }
  return { notice: { datagram: 'abcd', routes }, drained }
}

function keeperProcess(t: TestContext, notice: object, more = '', file?: string): Child {
  return run(
    t,
    `import { DeathNoticeKeeper } from ${moduleUrl('runtime/executive/death-notice-keeper')}
     const keeper = new DeathNoticeKeeper(console.error, ${JSON.stringify(file)})
     keeper.keep({ ...${JSON.stringify(notice)}, pid: process.pid }); ${more}; console.log('kept')`,
  )
}

const gone = (pid: number) => until('the companion to exit', WAIT_MS, () => !isAlive(pid) || undefined)

describe('an embedded node that is killed', { concurrency: true }, () => {
  for (const engine of ['native', 'dgram']) {
    it(`is removed from the ring as soon as its peers get its crash notification (${engine} engine)`, async t => {
      const nodes = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
      const totem = { token: 300_000, token_retransmit: 100 }
      const port = await freePort()
      const start = (nodeId: number) =>
        run(
          t,
          `import { startNode } from ${JSON.stringify(import.meta.resolve('corosync-ts'))}
           const options = ${JSON.stringify({ engine, config: { nodeId, nodes, port, totem } })}
           await startNode({ ...options, log: line => console.log(JSON.stringify(line)) })`,
        )
      const survivor = start(1)
      await survivor.until(/Members joined: 1/)
      const victim = start(2)
      await survivor.until(/Members joined: 2/)
      // The second line of the victim's log follows the write to the companion.
      await victim.until(/Members joined: 1[\s\S]*Completed service synchronization/)
      victim.kill('SIGKILL')
      await survivor.until(/its host sent a death notice\. failed=2[\s\S]*Members left: 2/)
    })
  }
})

describe("the companion process that notifies peers of a node's crash", { concurrency: true }, () => {
  it('sends the notification after the node exits, even if the companion was killed and replaced before', async t => {
    const { notice, drained } = await listen(t)
    const node = keeperProcess(t, notice)
    await node.until(/kept/)
    const first = await companionOf(node)
    assert.doesNotMatch(readFileSync(`/proc/${first}/cmdline`, 'latin1'), /abcd|corosync/)
    process.kill(first, 'SIGKILL')
    const second = await companionOf(node, first)
    // Reading from the pipe shows that the notice has been written.
    await until(
      'the notice',
      WAIT_MS,
      () => Number(/syscr: (\d+)/.exec(readFileSync(`/proc/${second}/io`, 'latin1'))![1]) > 100 || undefined,
    )
    assert.deepEqual(await drained(), [])
    node.kill('SIGKILL')
    await gone(second)
    assert.deepEqual(await drained(), ['abcd', 'abcd', 'abcd'])
  })

  itInOwnNetwork(import.meta.url, 'uses the second link if the host has lost the address of the first', async t => {
    const { notice, drained } = await listen(t)
    const lost = { ...notice.routes[0]!, from: '2001:db8::1', to: ['::1'] }
    const node = keeperProcess(t, { ...notice, routes: [lost, ...notice.routes] })
    await node.until(/kept/)
    const companion = await companionOf(node)
    node.kill('SIGKILL')
    await gone(companion)
    assert.deepEqual(await drained(), ['abcd', 'abcd', 'abcd'])
  })

  it("sends nothing when its pipe closes while the node's process is still alive", async t => {
    const { notice, drained } = await listen(t)
    const worker = `import(${moduleUrl('runtime/executive/death-notice-keeper')}).then(({ DeathNoticeKeeper }) =>
      new DeathNoticeKeeper(console.error).keep({ ...${JSON.stringify(notice)}, pid: process.pid }))`
    const node = run(
      t,
      `import { Worker } from 'node:worker_threads'
       new Worker(${JSON.stringify(worker)}, { eval: true }).on('exit', () => console.log('closed'))`,
    )
    await node.until(/closed/)
    await gone(await companionOf(node))
    assert.deepEqual(await drained(), [])
  })

  it('exits without sending anything when the node withdraws the notification', async t => {
    const { notice, drained } = await listen(t)
    const node = keeperProcess(t, notice, "process.on('SIGUSR2', () => { keeper.keep(undefined); process.exit() })")
    await node.until(/kept/)
    const companion = await companionOf(node)
    node.kill('SIGUSR2')
    await gone(companion)
    assert.deepEqual(await drained(), [])
  })
})

describe("the crash notification that the daemon stores for systemd's ExecStopPost", () => {
  it('is kept in a private file, and is sent once, only after the daemon has exited', async t => {
    const directory = mkdtempSync(join(tmpdir(), 'death-notice-'))
    t.after(() => rmSync(directory, { recursive: true }))
    const file = join(directory, 'notice')
    const { notice, drained } = await listen(t)
    const node = keeperProcess(t, notice, '', file)
    const stopPost = async () => [(await new Child(process.execPath, [SENDER, file]).ended).code, await drained()]
    await node.until(/kept/)
    assert.equal(statSync(file).mode & 0o777, 0o600)
    assert.deepEqual(await stopPost(), [0, []])
    await node.stop()
    assert.deepEqual(await stopPost(), [0, ['abcd', 'abcd', 'abcd']])
    assert.equal(existsSync(file), false)
    assert.deepEqual(await stopPost(), [0, []])
  })

  it('causes one log message if its file cannot be written', () => {
    const lines: string[] = []
    const keeper = new DeathNoticeKeeper((_level, _subsystem, line) => lines.push(line), '/nonexistent/notice')
    for (const pid of [1, 2]) keeper.keep({ pid, datagram: '', routes: [] })
    assert.equal(lines.length, 1)
    assert.match(lines[0]!, /ENOENT.*nonexistent.*wait for the timeouts/)
  })
})

describe('the crash notification that a node prepares for its peers', () => {
  it('has a new secret at each node start, and is addressed to each peer on every link that both have', () => {
    const addresses = [
      ['a0', 'a1', ''],
      ['b0', '', 'b2'],
      ['c0', 'c1'],
    ]
    const links = { ports: () => [10, 11, 12], addressesOf: (nodeId: number) => addresses[nodeId - 1]! }
    const prepared: (PreparedNotice | undefined)[] = []
    const [first, second] = [1, 2].map(() =>
      createDeathNotice(
        1,
        links,
        notice => prepared.push(notice),
        () => {},
      ),
    )
    assert.notDeepEqual(first!.hash, second!.hash)
    first!.setRecipients([2, 3])
    first!.setRecipients([])
    const routes = [
      { from: 'a0', port: 10, to: ['b0', 'c0'] },
      { from: 'a1', port: 11, to: ['c1'] },
    ]
    assert.deepEqual(
      prepared.map(notice => notice?.routes),
      [routes, undefined],
    )
  })
})
