// The portable engine with knet and encryption, on Node.js, Deno and Bun, beside the native engine and a C daemon.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type NodeDescription, startNode } from '../../src/index.js'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { RUNTIMES, type Runtime } from '../support/processes/runtimes.js'
import { oneDirection } from '../support/testbed/combination.js'
import { cryptoLines, quickLinks, writeKey } from '../support/testbed/knet-ring.js'
import { converged, createCluster, type OurPeer, type Peer } from '../support/testbed/peers.js'
import { interopSkip, type Testbed, until } from '../support/testbed/testbed.js'

const LIBRARY_PROCESS = fileURLToPath(new URL('../support/library/library-process.js', import.meta.url))
const WAIT_MS = 30_000

describe('an encrypted ring of a C daemon, our native engine, and our pure JavaScript engine on Node.js, Deno and Bun', {
  skip: interopSkip(),
}, () => {
  const all = [1, 2, 3, 4, 5]
  let testbed: Testbed
  let peers: Peer[]
  let portable: OurPeer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'ours', 'dgram', 'dgram', 'dgram'], { links: 2 }))
    portable = peers.slice(2) as OurPeer[]
    portable[1]!.runtime = 'deno'
    portable[2]!.runtime = 'bun'
    const crypto = cryptoLines('aes256/sha256', writeKey(join(testbed.directory, 'authkey'), 1))
    // Deno's receive buffer holds one frame of 64 KiB, but not two.
    const timers = '  token: 1500\n  token_coefficient: 0\n  window_size: 1\n  max_messages: 1\n'
    testbed.configure({ transport: 'knet', totem: `${timers}${crypto}${quickLinks(2)}` })
  })
  after(() => testbed?.down())

  it('forms with all five nodes', async () => {
    for (const peer of peers) peer.start()
    await converged(peers, all, WAIT_MS)
  })

  it('delivers small and large messages from every node', async t => {
    for (const sender of peers) {
      const small = await oneDirection(sender, peers, `small-${sender.node}`, 200, 300)
      const large = await oneDirection(sender, peers, `large-${sender.node}`, 500_000, 2)
      t.diagnostic(`node ${sender.node}: 200 B ${small}, 500 kB ${large}`)
    }
  })

  it('continues on the second link when the first is cut', async () => {
    const [victim] = portable as [OurPeer]
    const logged = victim.log().length
    testbed.host(victim.node).cut(0)
    const isDown = (node: number) => victim.log().includes(`host: ${node} link: 0 is down`, logged)
    await until('link 0 to go down', WAIT_MS, () => [1, 2, 4, 5].every(isDown) || undefined)
    await converged(peers, all, WAIT_MS)
    await oneDirection(victim, peers, 'second-link', 20_000, 10)
    testbed.host(victim.node).heal(0)
  })

  it('readmits the pure JavaScript nodes after they are killed and restarted', async () => {
    await Promise.all(portable.map(peer => peer.kill()))
    await converged(peers.slice(0, 2), [1, 2], WAIT_MS)
    for (const peer of portable) peer.start()
    await converged(peers, all, WAIT_MS)
    await oneDirection(peers[0]!, peers, 'restarted', 20_000, 10)
  })

  it('shuts down cleanly', async () => {
    assert.deepEqual(await Promise.all(peers.map(peer => peer.stop())), [0, 0, 0, 0, 0])
  })
})

const PROCESSES: readonly (readonly [Runtime, engine: string])[] = [
  ['deno', 'auto'],
  ['bun', 'dgram'],
  ['bun', 'native'],
]

describe('an embedded node', {
  skip: interopSkip(),
  concurrency: 2,
}, () => {
  for (const [runtime, engine] of PROCESSES) {
    it(`on ${runtime} is reported dead after SIGKILL, but leaves cleanly on SIGTERM or close() (engine option: ${engine})`, async t => {
      const port = await freePort()
      const nodes = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
      const totem = { transport: 'knet', secauth: 'on', key: '3f9c1b7e5a2d48c6b0e7d1a49f82c53b'.repeat(5) }
      const config = (nodeId: number): NodeDescription => ({ nodeId, nodes, port, token: 5000, totem })
      let log = ''
      const witness = await startNode({
        config: config(1),
        engine: 'native',
        log: ({ message }) => {
          log += `${message}\n`
        },
      })
      t.after(() => witness.close())
      const [command, ...flags] = RUNTIMES[runtime]
      for (const end of ['SIGKILL', 'SIGTERM', 'close'] as const) {
        log = ''
        const how = end === 'close' ? 'close' : 'wait'
        const child = new Child(command, [...flags, LIBRARY_PROCESS, JSON.stringify(config(2)), engine, how])
        t.after(() => child.stop())
        await child.until(/^ready$/m, WAIT_MS)
        if (end !== 'close') {
          await until('a ring of two', WAIT_MS, () => witness.members.length === 2 || undefined)
          child.kill(end)
        }
        const { code, signal } = await child.ended
        assert.deepEqual([code, signal], end === 'close' ? [0, null] : [null, end], child.stderr)
        await until(`a ring of one after ${end}`, WAIT_MS, () => witness.members.length === 1 || undefined)
        if (end === 'SIGKILL') assert.match(log, /its host sent a death notice/)
        else assert.doesNotMatch(log, /A processor failed|Failed to receive the leave message/)
      }
    })
  }
})
