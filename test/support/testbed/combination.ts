// One mixed ring, tested whole: it forms, it carries messages of all sizes in both directions with and without loss,
// the C tools see our members, and it survives random faults. Each interoperation test file names the rings that it
// puts through this.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { sufferFaults } from './faults.js'
import { type CPeer, converged, createCluster, type Peer, type PeerKind } from './peers.js'
import { interopSkip, type RingConfig, type Testbed, until } from './testbed.js'

/** Short timers: a ring at the defaults takes eight seconds to notice a death. */
export const SHORT_TIMERS = '  token: 400\n  token_coefficient: 0\n  consensus: 480\n'

export interface Combination {
  readonly kinds: readonly PeerKind[]
  readonly ring: RingConfig
  readonly faults: number
  readonly seed: number
}

/** Size in bytes, messages without loss, messages with loss (a lossy ring moves a few hundred frames a second). */
const LOADS: readonly (readonly [bytes: number, count: number, lossyCount: number])[] = [
  [64, 3000, 500],
  [1400, 2000, 300],
  [60_000, 150, 20],
  [1_000_000, 10, 3],
]
const LOSS_PERCENT = 5
const LOAD_SECONDS = 40
const LOAD_ATTEMPTS = 3
/** Matches a C node's log line for a ring that a previous member has left. */
const SOMEONE_OUTSIDE = /A new membership .* was formed\. Members.* left: /
/** Gives each load its own groups, even when it is repeated. */
let loads = 0
/**
 * How long the ring may take to settle after a fault with short timers: loss, two attempts to gather, and a process
 * start.
 */
const SETTLE_MS = 60_000

/** Asks a C node's log and not its tools, which wait a second when they come before the daemon is ready. */
async function hasFullRing(peer: Peer, size: number): Promise<void> {
  if (peer.kind !== 'c') return converged([peer], allNodes(size))
  const line = `Members[${size}]: ${allNodes(size).join(' ')}`
  await until(
    `node ${peer.node} to log ${line}`,
    SETTLE_MS,
    () => {
      if (!peer.engine.running) peer.revive()
      return peer.host.log().includes(line) ? true : undefined
    },
    () => peer.host.log().slice(-2000),
    10,
  )
}

function allNodes(size: number): number[] {
  return Array.from({ length: size }, (_, i) => i + 1)
}

function title({ kinds, ring }: Combination): string {
  return `a ring of mixed nodes (${kinds.map(kind => (kind === 'c' ? 'C' : 'TypeScript')).join(', ')}) over ${ring.transport}${ring.ip === 6 ? ' on IPv6' : ''}`
}

export function describeCombination(combination: Combination): void {
  const { kinds, ring } = combination
  const faults = Number(process.env.INTEROP_FAULTS ?? combination.faults)
  describe(title(combination), { skip: interopSkip() }, () => {
    let testbed: Testbed
    let peers: Peer[]
    let nodes: number[]
    let someC: CPeer
    let someOurs: Peer

    before(async () => {
      ;({ testbed, peers } = await createCluster(kinds))
      testbed.configure(ring)
      nodes = peers.map(peer => peer.node)
      someC = peers[kinds.indexOf('c')] as CPeer
      someOurs = peers[kinds.findIndex(kind => kind !== 'c')]!
    })
    after(() => testbed?.down())

    it('forms with all nodes as members', async () => {
      for (const peer of peers) peer.start()
      for (const peer of peers) await hasFullRing(peer, peers.length)
    })

    it('shows the CPG members of TypeScript nodes in corosync-cpgtool on a C node', async () => {
      const group = 'listed'
      const listening = someOurs.listen({ group, count: 1, seconds: 20 })
      // One more message makes the listener exit.
      await until('our member in the list', 10_000, async () => {
        const { stdout } = await someC.host.run('corosync-cpgtool', [])
        return membersOf(stdout, group).includes(someOurs.node) ? true : undefined
      })
      await someC.flood({ group, bytes: 16, count: 1 })
      await listening
    })

    for (const lossy of [false, true]) {
      for (const [bytes, count, lossyCount] of LOADS) {
        it(`delivers ${bytes}-byte messages between C and TypeScript nodes${lossy ? ` with ${LOSS_PERCENT} % packet loss` : ''}`, async t => {
          if (lossy) someC.host.loss(LOSS_PERCENT)
          try {
            const amount = lossy ? lossyCount : count
            const rates = await bothDirections(someC, someOurs, peers, bytes, amount, line => t.diagnostic(line))
            t.diagnostic(`from C ${rates[0]}, from ours ${rates[1]}`)
          } finally {
            someC.host.loss(0)
          }
          await converged(peers, nodes)
        })
      }
    }

    it(`survives ${faults} random faults`, async t => {
      await sufferFaults(testbed, peers, {
        seed: Number(process.env.INTEROP_SEED ?? combination.seed),
        count: faults,
        trace: { group: 'faults', maxBytes: 20_000, perSecond: 60 },
        settleMs: SETTLE_MS,
        holdMs: 2500,
        say: line => t.diagnostic(line),
      })
    })

    it('lets every node leave cleanly, one after the other', async () => {
      for (const [i, peer] of peers.entries()) {
        assert.equal(await peer.stop(), 0)
        const rest = peers.slice(i + 1)
        if (rest.length > 0)
          await converged(
            rest,
            rest.map(left => left.node),
          )
      }
    })
  })
}

/**
 * Runs the load in both directions at once. With loss on a busy machine, a ring with such short timers can split
 * briefly, even with C nodes only, and an excluded node misses messages: this is reported, and the load is repeated. A
 * missing message without such a split fails at once.
 */
export async function bothDirections(
  someC: Peer,
  someOurs: Peer,
  peers: readonly Peer[],
  bytes: number,
  count: number,
  say: (line: string) => void,
): Promise<string[]> {
  for (let attempt = 1; ; attempt++) {
    const logged = peers.map(peer => peer.host.log().length)
    const since = () => peers.map((peer, i) => peer.host.log().slice(logged[i]))
    const results = await Promise.allSettled([
      oneDirection(someC, peers, `from-c-${++loads}`, bytes, count),
      oneDirection(someOurs, peers, `from-ours-${loads}`, bytes, count),
    ])
    const failed = results.find(result => result.status === 'rejected')
    if (failed === undefined) return results.map(result => (result.status === 'fulfilled' ? result.value : ''))
    const apart = since().some(log => SOMEONE_OUTSIDE.test(log))
    const story = peers.map(
      (peer, i) => `node ${peer.node}: ${since()[i]!.slice(-1500)}${peer.engine.stderr.slice(-1500)}`,
    )
    if (!apart || attempt === LOAD_ATTEMPTS)
      throw new Error(
        `attempt ${attempt}, ${apart ? 'a node was outside' : 'no node was outside'}\n${story.join('\n')}`,
        {
          cause: failed.reason,
        },
      )
    say(
      `attempt ${attempt}: the ring fell apart under the load and the load is repeated (${String(failed.reason.message).slice(0, 200)})`,
    )
    await converged(
      peers,
      peers.map(peer => peer.node),
    )
  }
}

/** One sender, everyone else listening; each listener must get every message in order and undamaged. */
export async function oneDirection(
  sender: Peer,
  peers: readonly Peer[],
  group: string,
  bytes: number,
  count: number,
): Promise<string> {
  const listening = peers
    .filter(peer => peer !== sender)
    .map(peer => peer.listen({ group, count, seconds: LOAD_SECONDS }))
  const [sent, ...heard] = await Promise.all([
    sender.flood({ group, bytes, count, members: peers.length }),
    ...listening,
  ])
  assert.deepEqual({ delivered: sent.delivered, errors: sent.errors }, { delivered: count, errors: 0 }, 'at the sender')
  for (const report of heard)
    assert.deepEqual(
      { delivered: report.delivered, errors: report.errors },
      { delivered: count, errors: 0 },
      'at a listener',
    )
  return `${sent.messages_per_s} messages/s`
}

/** Node ids that corosync-cpgtool lists under a group name. */
export function membersOf(listing: string, group: string): number[] {
  const nodes: number[] = []
  let inside = false
  for (const line of listing.split('\n').slice(1)) {
    const words = line.trim().split(/\s+/)
    if (/^\S/.test(line)) inside = line.trim() === group
    else if (inside && words.length >= 2) nodes.push(Number(words[1]))
  }
  return nodes
}
