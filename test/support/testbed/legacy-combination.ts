// One ring of real legacy daemons and one of ours, tested whole: it forms, carries messages of all sizes in one order,
// and survives the loss of a ring, of a node and of the network. The test files name the rings that go through this.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { causeFaults } from './faults.js'
import {
  createLegacyRing,
  type LegacyPeer,
  type LegacyRing,
  type LegacyRingMember,
  type LegacyVersion,
  legacySkip,
  ringsShow,
} from './legacy-peers.js'
import { converged, type Peer } from './peers.js'
import { pause, type Testbed } from './testbed.js'

export interface LegacyCombination {
  readonly version: LegacyVersion
  /** Whether our node has the lowest address, which makes it the representative, or the highest. */
  readonly ours: 'lowest' | 'highest'
  readonly ring: LegacyRing
  /** Name of the security that the ring's totem lines choose. */
  readonly security: string
  /** Random faults, besides those that every ring has to survive. */
  readonly faults?: number
}

/** Bytes and number of messages from each of two senders. 1364 bytes fill a frame of 1.4. */
const LOADS: readonly (readonly [bytes: number, count: number])[] = [
  [0, 100],
  [64, 500],
  [1364, 200],
  [1365, 200],
  [100_000, 20],
  [1_000_000, 3],
]
/** Clients of 1.4 get TRY_AGAIN forever for messages of 700 000 bytes, whatever the other nodes run. */
const LARGEST_FROM_14 = 500_000
const ALL = [1, 2, 3]
const LOAD_SECONDS = 40
/** A failure is detected after one second, and agreed on after another. */
const SETTLE_MS = 20_000
/** Longer than a token timeout and the consensus behind it. */
const FROZEN_MS = 3000

export function describeLegacyCombination({ version, ours, ring, security, faults = 0 }: LegacyCombination): void {
  const transport = `${ring.transport}${ring.ip === 6 ? ' on IPv6' : ''}`
  const [cipher, hash] = security.toUpperCase().split(' ')
  const encrypted = cipher === 'NONE' ? 'unencrypted' : `${cipher} encryption`
  const encryption = security === 'clear' ? 'unencrypted' : `${encrypted}${hash ? ` with ${hash} authentication` : ''}`
  const redundancy = ring.rrp ? `${ring.rrp} redundant rings` : 'no redundant ring'
  const title = `a ring of two C corosync ${version} nodes and our node, which has the ${ours} id (${transport}, ${encryption}, ${redundancy})`
  describe(title, { skip: legacySkip(version) }, () => {
    let testbed: Testbed
    let peers: (LegacyPeer | LegacyRingMember)[]
    const own = ours === 'lowest' ? 1 : 3
    const others = ALL.filter(node => node !== own)
    const peer = (node: number) => peers[node - 1]!
    const allBut = (node: number) => peers.filter(other => other.node !== node)

    before(async () => {
      const kinds = ALL.map(node => (node === own ? 'ours' : 'legacy'))
      ;({ testbed, peers } = await createLegacyRing(version, kinds, ring))
    })
    after(() => testbed?.down())

    it('forms with all nodes as members', async () => {
      for (const each of peers) each.start()
      await converged(peers, ALL, SETTLE_MS)
    })

    it('delivers the messages of C nodes and our node in one total order', async () => {
      const senders = [peer(own), peer(others[0]!)]
      const largest = (sender: Peer) => (version === '1.4' && sender.node !== own ? LARGEST_FROM_14 : Infinity)
      for (const [bytes, count] of LOADS) {
        const group = `bytes-${bytes}`
        const listening = peers.map(each => each.listen({ group, count: 2 * count, seconds: LOAD_SECONDS }))
        const members = peers.length + senders.length
        const sent = await Promise.all(
          senders.map(each => each.flood({ group, bytes: Math.min(bytes, largest(each)), count, members })),
        )
        const heard = await Promise.all(listening)
        for (const report of sent) assert.deepEqual([report.delivered, report.errors], [count, 0], `${bytes} bytes`)
        for (const { delivered, errors, order } of heard)
          assert.deepEqual([delivered, errors, order], [2 * count, 0, heard[0]!.order], `${bytes} bytes`)
      }
    })

    if (ring.rrp !== undefined) {
      it('marks redundant ring 1 as faulty when it is cut, and re-enables it automatically after repair', async () => {
        testbed.host(own).cut(1)
        await Promise.all(peers.map(each => ringsShow(each, /FAULTY/)))
        await converged(peers, ALL, SETTLE_MS)
        testbed.host(own).heal(1)
        await Promise.all(peers.map(each => ringsShow(each, /ring 1 active with no faults/)))
        await converged(peers, ALL, SETTLE_MS)
      })

      it('marks redundant ring 0 as faulty when it is cut, and re-enables it when corosync-cfgtool -r is run', async () => {
        testbed.host(others[0]!).cut(0)
        await Promise.all(peers.map(each => ringsShow(each, /FAULTY/)))
        testbed.host(others[0]!).heal(0)
        await peer(own).tool('corosync-cfgtool', ['-r'])
        await Promise.all(peers.map(each => ringsShow(each, /ring 0 active with no faults/)))
        await converged(peers, ALL, SETTLE_MS)
      })
    }

    for (const victim of [own, others[0]!]) {
      const name = victim === own ? 'our node' : 'a C node'
      it(`keeps running when ${name} is killed, and readmits that node after its restart`, async () => {
        await peer(victim).kill()
        const rest = ALL.filter(node => node !== victim)
        await converged(allBut(victim), rest, SETTLE_MS)
        peer(victim).start()
        await converged(peers, ALL, SETTLE_MS)
      })

      it(`readmits ${name} after that node was frozen and resumed`, async () => {
        peer(victim).engine.signal('SIGSTOP')
        await pause(FROZEN_MS)
        peer(victim).engine.signal('SIGCONT')
        await converged(peers, ALL, SETTLE_MS)
      })
    }

    it('splits when our node is disconnected, and merges again', async () => {
      for (let link = 0; link < testbed.links; link++) testbed.host(own).cut(link)
      await converged(allBut(own), others, SETTLE_MS)
      await converged([peer(own)], [own], SETTLE_MS)
      for (let link = 0; link < testbed.links; link++) testbed.host(own).heal(link)
      await converged(peers, ALL, SETTLE_MS)
    })

    if (faults > 0) {
      it(`survives ${faults} random faults`, async t => {
        await causeFaults(testbed, peers, {
          seed: Number(process.env.INTEROP_SEED ?? 1),
          count: faults,
          trace: { group: 'faults', maxBytes: 0, perSecond: 0 },
          settleMs: SETTLE_MS,
          holdMs: FROZEN_MS,
          say: line => t.diagnostic(line),
        })
      })
    }

    it('continues after our node leaves cleanly', async () => {
      assert.equal(await peer(own).stop(), 0)
      await converged(allBut(own), others, SETTLE_MS)
    })
  })
}
