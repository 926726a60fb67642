// Events from which a run is explained: which node lists which as failed and why, what happens to the token.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { TotemEvent } from '../../../../src/engine/totem/events.js'
import { form, joinBytes } from '../../../support/engine/formed-ring.js'
import type { Member } from '../../../support/engine/ring-network.js'

const ORF_TOKEN = 0
const TYPE_AT = 3

function formNoted(ids: readonly number[]) {
  const { network, members } = form(ids)
  return { network, members, since: members.map(({ events }) => events.length) }
}

function join(from: number, failedList: number[], ringSeq: number): Uint8Array {
  return joinBytes({ systemFrom: from, procList: [1, 2], failedList, ringSeq })
}

function declarations(member: Member, since: number): TotemEvent[] {
  return member.events.slice(since).filter(({ kind }) => kind === 'heldForFailed' || kind === 'silentProcessors')
}

describe('a Totem node reports why it considers a peer failed', () => {
  it('when the peer is silent', () => {
    const { network, members, since } = formNoted([1, 2])
    network.kill(2)
    network.run(3000)
    assert.deepEqual(declarations(members[0]!, since[0]!), [{ kind: 'silentProcessors', nodeIds: [2] }])
  })

  it('when the peer has announced its leave', () => {
    const { network, members, since } = formNoted([1, 2, 3])
    members[2]!.ring.leave(network.now)
    network.kill(3)
    network.run(100)
    assert.deepEqual(declarations(members[0]!, since[0]!)[0], {
      kind: 'heldForFailed',
      nodeIds: [3],
      by: 3,
      because: 'leaves',
    })
  })

  it('when another ring member lists the peer as failed', () => {
    const { network, members, since } = formNoted([1, 2, 3])
    network.inject(join(2, [3], members[1]!.ring.ring.seq), 1)
    network.run(1)
    assert.deepEqual(declarations(members[0]!, since[0]!)[0], {
      kind: 'heldForFailed',
      nodeIds: [3],
      by: 2,
      because: 'names',
    })
  })

  it("when a member's evidence arrives after a C daemon has already listed the peer as failed", () => {
    const { network, members } = formNoted([1, 2, 3, 4])
    const verdict = { procList: [1, 2, 3, 4], failedList: [4], ringSeq: members[0]!.ring.ring.seq }
    const evidence = new Map([[4, 'exited' as const]])
    const notes = { evidence, lastRing: verdict.procList, yieldsTo: [], withoutNotes: [], relayed: [] }
    network.pass = (_from, to) => to === 1
    for (const sender of [{ systemFrom: 2 }, { systemFrom: 3, notes }, { systemFrom: 3, notes }]) {
      network.inject(joinBytes({ ...verdict, ...sender }), 1)
      network.run(1)
    }
    assert.deepEqual(
      members[0]!.events.filter(({ kind }) => kind === 'heldForFailed' || kind === 'failedByEvidence'),
      [
        { kind: 'heldForFailed', nodeIds: [4], by: 2, because: 'names' },
        { kind: 'failedByEvidence', nodeIds: [4], evidence: 'exited', by: 3 },
      ],
    )
  })

  it('when the peer lists this node as failed', () => {
    const { network, members, since } = formNoted([1, 2])
    network.pass = (from, to) => from === to
    while (members[0]!.ring.state !== 'gather') network.run(1)
    network.inject(join(2, [1], members[1]!.ring.ring.seq), 1)
    network.run(1)
    assert.deepEqual(declarations(members[0]!, since[0]!), [
      { kind: 'heldForFailed', nodeIds: [2], by: 2, because: 'holdsMe' },
    ])
  })
})

describe('a Totem node emits an event', () => {
  it('when it is the representative and holds the token of an idle ring', () => {
    const { network, members, since } = formNoted([1, 2])
    network.run(1000)
    const held = members.map(
      ({ events }, i) => events.slice(since[i]!).filter(({ kind }) => kind === 'tokenHeld').length,
    )
    assert.ok(held[0]! > 1)
    assert.equal(held[1], 0)
  })

  it('when it retransmits a lost token', () => {
    const { network, members, since } = formNoted([1, 2])
    let lost = 0
    network.pass = (from, to, bytes) => !(from === 1 && to === 2 && bytes[TYPE_AT] === ORF_TOKEN && lost++ === 0)
    network.run(1000)
    assert.equal(lost > 1, true)
    assert.equal(members[0]!.events.slice(since[0]!).filter(({ kind }) => kind === 'tokenResent').length, 1)
    assert.ok(members[0]!.events.slice(since[0]!).every(({ kind }) => kind !== 'tokenLost'))
  })

  it('once per ring, at the end of the transitional configuration', () => {
    const { members } = formNoted([1, 2, 3])
    for (const { events, changes } of members) {
      const rings = changes.filter(({ kind }) => kind === 'regular').length
      assert.equal(events.filter(({ kind }) => kind === 'synchronised').length, rings)
    }
  })
})
