// Votes on a ring of 1.4: the recorded messages, and when there is quorum.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { writeU16, writeU32 } from '../../../../../src/base/wire/cursor.js'
import { messageId, ServiceId, writeServiceHeader } from '../../../../../src/base/wire/service.js'
import { serviceWireOf } from '../../../../../src/base/wire/service-wire.js'
import {
  VotequorumRequest,
  type VotequorumRequestFields,
  writeVotequorumRequest,
} from '../../../../../src/base/wire/votequorum-ipc.js'
import {
  readVotesInfo,
  readVotesReconfigure,
  VOTES_INFO_LENGTH,
  VOTES_KILL_LENGTH,
  VOTES_RECONFIGURE_LENGTH,
  type VotesInfo,
  type VotesReconfigure,
  writeVotesReconfigure,
} from '../../../../../src/base/wire/votequorum7.js'
import { NODES, oldGeneration, oldRings } from '../../../../support/captures/old-ring-messages.js'
import { FakeCluster, type Packet, type Ring } from '../../../../support/engine/fake-ring.js'
import { errorOf, LibraryClient } from '../../../../support/engine/library-client.js'
import { PackingLayer } from '../../../../support/engine/packing-layer.js'
import { ServiceNode, startNode } from '../../../../support/engine/service-node.js'
import { votequorumMap } from '../../../../support/engine/votequorum-map.js'

const LITTLE = true
const WIRE = serviceWireOf('1.4')
const [ONE, TWO, THREE] = NODES['1.4'] as [number, number, number]

class Votes {
  readonly cluster = new FakeCluster()
  readonly nodes: readonly ServiceNode[]
  ring: Ring | undefined

  constructor(ids: readonly number[], quorum: Readonly<Record<string, number>>) {
    this.nodes = ids.map(id => {
      const map = votequorumMap(id, { nodes: [], quorum })
      return startNode(this.cluster, id, { generation: oldGeneration('1.4', id), map })
    })
  }

  form(...members: number[]): void {
    this.ring = this.cluster.form(members)
    this.cluster.run(this.ring)
  }

  ask(node: number, request: number, fields: VotequorumRequestFields): number {
    const { votequorum7 } = this.nodes[node - 1]!
    assert.ok(votequorum7)
    const program = new LibraryClient(votequorum7.library)
    program.send(writeVotequorumRequest(request, fields))
    this.cluster.run(this.ring!)
    return errorOf(new DataView(program.answers.pop()!.buffer))
  }

  /** Whether each node is quorate. */
  get quorate(): boolean[] {
    return this.nodes.map(node => node.quorum.quorate)
  }
}

type Said = (VotesInfo | VotesReconfigure) & { readonly origin: number }

/** The votequorum messages in these packets, in order. */
function votesIn(packets: readonly Packet[]): Said[] {
  const { receiver, reassembly } = new PackingLayer()
  for (const { origin, bytes } of packets) reassembly.receive(bytes, 0, bytes.length, origin, false)
  return receiver.messages.flatMap(({ origin, bytes }): Said[] => {
    const id = WIRE.identify(bytes, 0, bytes.length, LITTLE)
    if (id === messageId(ServiceId.votequorum, 0)) return [{ origin, ...readVotesInfo(bytes, 0, LITTLE) }]
    if (id === messageId(ServiceId.votequorum, 1)) return [{ origin, ...readVotesReconfigure(bytes, 0, LITTLE) }]
    return []
  })
}

describe('votequorum on a 1.4 ring', () => {
  it('sends the same vote messages as the recorded C nodes', () => {
    const votes = new Votes([ONE, TWO], { expected_votes: 3, votes: 1 })
    votes.form(ONE, TWO)
    const [first, second] = oldRings('legacy14-votequorum-3n', '1.4').map(({ packets }) => votesIn(packets))
    assert.deepEqual(votesIn(votes.ring!.packets), first!.slice(0, 2))

    // The third node joins with what it has said before it was in any ring.
    const map = votequorumMap(THREE, { nodes: [], quorum: { expected_votes: 3, votes: 1 } })
    const third = new ServiceNode(THREE, { generation: oldGeneration('1.4', THREE), map })
    votes.cluster.add(third)
    third.layer.table.start()
    votes.form(ONE, TWO, THREE)
    assert.equal(votes.ask(1, VotequorumRequest.setExpected, { value: 2 }), CsError.OK)
    assert.equal(votes.ask(1, VotequorumRequest.setVotes, { value: 2, nodeId: THREE }), CsError.OK)
    const byOrigin = (messages: readonly Said[]) =>
      [ONE, TWO, THREE].map(id => messages.filter(message => message.origin === id))
    // Recorded nodes repeat, after the synchronisation, what they have said before it.
    const recorded = second!.filter((_, index) => index !== 4 && index !== 5)
    assert.deepEqual(byOrigin(votesIn(votes.ring!.packets)), byOrigin(recorded))
  })

  it('is quorate with a majority of the expected votes', () => {
    const votes = new Votes([ONE, TWO, THREE], { expected_votes: 3 })
    assert.deepEqual(votes.quorate, [false, false, false])
    votes.form(ONE, TWO)
    assert.deepEqual(votes.quorate, [true, true, false])
    votes.form(ONE, TWO, THREE)
    assert.deepEqual(votes.quorate, [true, true, true])
    votes.form(THREE)
    votes.form(ONE, TWO)
    assert.deepEqual(votes.quorate, [true, true, false])
    votes.form(ONE)
    assert.equal(votes.quorate[0], false)
  })

  it('defaults to 1024 expected votes', () => {
    const votes = new Votes([ONE, TWO], {})
    votes.form(ONE, TWO)
    assert.deepEqual(votes.quorate, [false, false])
  })

  it('keeps one of two nodes quorate with two_node', () => {
    const votes = new Votes([ONE, TWO], { expected_votes: 2, two_node: 1 })
    votes.form(ONE, TWO)
    votes.form(ONE)
    assert.equal(votes.quorate[0], true)
  })

  it('changes the votes on all nodes at the request of a client', () => {
    const votes = new Votes([ONE, TWO, THREE], { expected_votes: 3 })
    votes.form(ONE, TWO, THREE)
    assert.equal(votes.ask(1, VotequorumRequest.setVotes, { value: 2, nodeId: THREE }), CsError.OK)
    assert.equal(votes.ask(1, VotequorumRequest.setVotes, { value: 2, nodeId: 77 }), CsError.NAME_NOT_FOUND)
    assert.equal(votes.ask(2, VotequorumRequest.setExpected, { value: 9 }), CsError.INVALID_PARAM)
    assert.equal(votes.ask(2, VotequorumRequest.setExpected, { value: 7 }), CsError.OK)
    for (const { votequorum7 } of votes.nodes) {
      const { state } = votequorum7!
      assert.deepEqual(
        state.nodes.map(node => [node.nodeId, node.votes, node.expected]).sort((a, b) => a[0]! - b[0]!),
        [
          [ONE, 1, 7],
          [TWO, 1, 7],
          [THREE, 2, 7],
        ],
      )
      assert.equal(state.quorum, 4)
    }
    assert.deepEqual(votes.quorate, [true, true, true])
  })

  it('propagates a change of quorum.votes to the other nodes', () => {
    const votes = new Votes([ONE, TWO], { expected_votes: 2 })
    votes.form(ONE, TWO)
    votes.nodes[0]!.map.set('quorum.votes', { type: 'u32', value: 3 })
    votes.cluster.run(votes.ring!)
    assert.equal(votes.nodes[1]!.votequorum7!.state.votesOf(ONE), 3)
  })

  it('applies changed votes only at the end of a reload', () => {
    const votes = new Votes([ONE, TWO], { expected_votes: 2 })
    votes.form(ONE, TWO)
    const { map } = votes.nodes[0]!
    for (const isReloading of [1, 0]) {
      map.set('config.reload_in_progress', { type: 'u8', value: isReloading })
      map.set('quorum.votes', { type: 'u32', value: 3 })
      votes.cluster.run(votes.ring!)
      assert.equal(votes.nodes[1]!.votequorum7!.state.votesOf(ONE), isReloading ? 1 : 3)
    }
  })

  it('stops counting the votes of a node that announces its leave', () => {
    const votes = new Votes([ONE, TWO, THREE], { expected_votes: 3 })
    votes.form(ONE, TWO, THREE)
    const bytes = new Uint8Array(VOTES_RECONFIGURE_LENGTH)
    writeVotesReconfigure({ param: 3, nodeId: THREE, value: 0 }, bytes, 0, LITTLE)
    votes.nodes[2]!.layer.port.sendSurely(bytes, 0, bytes.length)
    votes.cluster.run(votes.ring!)
    assert.equal(votes.nodes[0]!.votequorum7!.state.totalVotes(false), 2)
    assert.equal(votes.quorate[0], true)
  })

  it('does not support quorum devices', () => {
    const votes = new Votes([ONE], { expected_votes: 1 })
    votes.form(ONE)
    assert.equal(votes.ask(1, VotequorumRequest.qdeviceRegister, { name: 'QD' }), CsError.ACCESS)
  })
})

describe('a votequorum kill request', () => {
  it('stops the node that it names', () => {
    const votes = new Votes([ONE, TWO], { expected_votes: 2 })
    votes.form(ONE, TWO)
    const bytes = new Uint8Array(VOTES_KILL_LENGTH)
    writeServiceHeader(bytes, 0, messageId(ServiceId.votequorum, 2), bytes.length, LITTLE)
    writeU16(bytes, 16, 1, LITTLE)
    writeU32(bytes, 20, TWO, LITTLE)
    votes.nodes[0]!.layer.port.sendSurely(bytes, 0, bytes.length)
    votes.cluster.run(votes.ring!)
    assert.deepEqual(
      votes.nodes.map(node => node.shutdowns),
      [[], [`Killed by node ${ONE} : votequorum, reason 1`]],
    )
  })
})

describe('two nodes with wait_for_all on a 1.4 ring', () => {
  const alone = () => {
    const votes = new Votes([ONE, TWO], { expected_votes: 2, two_node: 1, wait_for_all: 1 })
    votes.form(TWO)
    votes.form(ONE)
    assert.deepEqual(votes.quorate, [false, false])
    return votes
  }

  it('have no quorum until they have first formed a ring together, and keep it afterwards', () => {
    const votes = alone()
    assert.equal(votes.nodes[0]!.map.getNumber('runtime.votequorum.wait_for_all_status', 'u8'), 1)
    votes.form(ONE, TWO)
    assert.deepEqual(votes.quorate, [true, true])
    votes.form(ONE)
    assert.equal(votes.quorate[0], true)
  })

  it('stop waiting when an administrator cancels the wait', () => {
    const votes = alone()
    votes.nodes[0]!.map.set('quorum.cancel_wait_for_all', { type: 'u8', value: 1 })
    assert.deepEqual(votes.quorate, [true, false])
  })

  it('stop waiting when the expected votes are lowered', () => {
    const votes = alone()
    assert.equal(votes.nodes[0]!.votequorum7?.setExpected(1), CsError.OK)
    votes.cluster.run(votes.ring!)
    assert.deepEqual(votes.quorate, [true, false])
  })
})

describe('truncated votequorum messages on a 1.4 ring', () => {
  it('are dropped', () => {
    const votes = new Votes([ONE], { expected_votes: 1 })
    const { table } = votes.nodes[0]!.layer
    const bytes = new Uint8Array(VOTES_INFO_LENGTH)
    new DataView(bytes.buffer).setInt32(8, 15 << 16, true)
    table.receive(bytes, 0, VOTES_INFO_LENGTH - 1, TWO, LITTLE)
    assert.equal(table.stats.short, 1)
  })
})
