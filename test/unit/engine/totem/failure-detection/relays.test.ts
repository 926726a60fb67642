// A suspect that cannot be asked directly: its host refuses the packets of node 1, and none of its own arrive there.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { TotemEvent } from '../../../../../src/engine/totem/events.js'
import { Relays } from '../../../../../src/engine/totem/failure-detection/failure-detector.js'
import { FAST, RingNetwork } from '../../../../support/engine/ring-network.js'

const PARAMETERS = { ...FAST, tokenTimeoutMs: 5000, removesDeadDaemons: true }

/** The verdicts of node 1 about node 2, in a ring of five. `isCut`: other paths that carry nothing. */
function verdictsWith(isCut: (from: number, to: number) => boolean): TotemEvent[] {
  const heardAt = new Map<string, number>()
  const network = new RingNetwork({
    parameters: PARAMETERS,
    signs: to => ({
      heardAt: from => heardAt.get(`${from} ${to}`) ?? Number.NEGATIVE_INFINITY,
      askHost: () => {},
      hostAnsweredAt: () => Number.NEGATIVE_INFINITY,
      hasUnread: () => false,
    }),
  })
  let isBroken = false
  network.pass = (from, to) => {
    if (isBroken && (from + to === 3 || isCut(from, to))) return false
    heardAt.set(`${from} ${to}`, network.now)
    return true
  }
  const [first] = [1, 2, 3, 4, 5].map(nodeId => network.start(nodeId))
  network.run(2000)
  isBroken = true
  network.run(300)
  for (let n = 0; n < 2; n++) first!.ring.refused(network.now, 2)
  network.run(500)
  return first!.events.filter(({ kind }) => kind === 'failedByEvidence')
}

describe('a node behind a firewall that rejects direct probes', () => {
  it('stays a member if it answers a probe through a relay node', () => {
    assert.deepEqual(
      verdictsWith(() => false),
      [],
    )
  })

  it('stays a member if any one of the other nodes can reach it', () => {
    for (const relay of [3, 4, 5]) {
      assert.deepEqual(
        verdictsWith((from, to) => to === 2 && from !== relay),
        [],
        `node ${relay}`,
      )
    }
  })

  it('is declared failed if no node receives its packets', () => {
    const verdicts = verdictsWith(from => from === 2)
    assert.deepEqual(verdicts, [{ kind: 'failedByEvidence', nodeIds: [2], evidence: 'refused', by: 1 }])
  })
})

describe('the set of nodes that a node asks to relay its liveness probes', () => {
  it('is empty in a ring of two', () => {
    assert.deepEqual(new Relays().choose([]), [])
  })

  it('always includes a member that is known to support probes, until that member leaves the ring', () => {
    const relays = new Relays()
    relays.probed(4)
    const choices = () => [0, 1].map(() => relays.choose([3, 4, 5]))
    assert.deepEqual(choices(), [
      [4, 3],
      [4, 5],
    ])
    relays.ringInstalled([1, 3, 5])
    assert.deepEqual(choices(), [[5], [3]])
  })
})
