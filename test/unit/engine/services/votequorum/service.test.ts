// Votequorum where programs, peers or the configuration do what is not in the recorded behaviour.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { QDEVICE_NODE_ID, writeNodeInfo } from '../../../../../src/base/wire/votequorum.js'
import {
  InfoFlag,
  VOTEQUORUM_NODES_MAX,
  VotequorumRequest,
  type VotequorumRequestFields,
  writeVotequorumRequest,
} from '../../../../../src/base/wire/votequorum-ipc.js'
import { QuorumConfigurationError, quorumProvider } from '../../../../../src/engine/services/quorum/provider.js'
import { NodeState } from '../../../../../src/engine/services/votequorum/state.js'
import { FakeCluster } from '../../../../support/engine/fake-ring.js'
import { errorOf, LibraryClient } from '../../../../support/engine/library-client.js'
import { ServiceNode } from '../../../../support/engine/service-node.js'
import { VoteCluster } from '../../../../support/engine/votequorum-cluster.js'
import { votequorumMap } from '../../../../support/engine/votequorum-map.js'

const name = 'QD'
const DEVICE = { 'device.model': 'net', 'device.votes': 1, 'device.timeout': 2000, 'device.sync_timeout': 4000 }

/** The error of the answer, if there is one yet. */
function ask(client: LibraryClient, request: number, fields: VotequorumRequestFields = {}): number | undefined {
  const before = client.answers.length
  client.send(writeVotequorumRequest(request, fields))
  const answer = client.answers[before]
  return answer && errorOf(new DataView(answer.buffer))
}

function info(client: LibraryClient, nodeId: number): DataView {
  const bytes = writeVotequorumRequest(VotequorumRequest.getInfo, { nodeId })
  client.send(bytes)
  return new DataView(client.answers.at(-1)!.buffer)
}

function kinds(client: LibraryClient): number[] {
  return client.look().map(event => event[0]!)
}

describe('the registration of a quorum device', () => {
  const start = () => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: DEVICE })
    cluster.startAll()
    return { cluster, one: cluster.program(1), other: cluster.program(1), remote: cluster.program(2) }
  }

  it('is acknowledged once the ring has delivered it, and other clients get TRY_AGAIN meanwhile', () => {
    const { cluster, one, other } = start()
    assert.equal(ask(one, VotequorumRequest.qdeviceRegister, { name }), undefined)
    assert.equal(ask(other, VotequorumRequest.qdeviceRegister, { name }), CsError.TRY_AGAIN)
    cluster.rest()
    assert.equal(errorOf(new DataView(one.answers.at(-1)!.buffer)), CsError.OK)
    assert.equal(ask(other, VotequorumRequest.qdeviceRegister, { name }), CsError.OK)
    assert.equal(ask(other, VotequorumRequest.qdeviceRegister, { name: 'QX' }), CsError.EXIST)
  })

  it('logs rate-limited warnings if a client keeps retrying with a different device name', () => {
    const { cluster, one, other } = start()
    ask(one, VotequorumRequest.qdeviceRegister, { name })
    cluster.rest()
    const lines = () => cluster.node(1).logged.filter(line => line.includes('trying to re-register'))
    for (let i = 0; i < 1000; i++) ask(other, VotequorumRequest.qdeviceRegister, { name: 'QX' })
    const line = 'warning VOTEQ A new qdevice with different name (new: QX old: QD) is trying to re-register!'
    assert.deepEqual(lines(), [line])
    cluster.advance(1000)
    ask(other, VotequorumRequest.qdeviceRegister, { name: 'QX' })
    assert.deepEqual(lines(), [line, `${line} suppressed=999`])
  })

  it('is refused if a peer has registered a different device name', () => {
    const { cluster, one, remote } = start()
    ask(one, VotequorumRequest.qdeviceRegister, { name })
    cluster.rest()
    ask(remote, VotequorumRequest.qdeviceRegister, { name: 'QX' })
    cluster.rest()
    assert.equal(errorOf(new DataView(remote.answers.at(-1)!.buffer)), CsError.EXIST)
    assert.ok(!cluster.service(2).device.registered)
  })

  it('can be retried by another client if the requesting client disconnects before the reply', () => {
    const { cluster, one, other } = start()
    ask(one, VotequorumRequest.qdeviceRegister, { name })
    one.disconnect()
    assert.equal(ask(other, VotequorumRequest.qdeviceRegister, { name }), undefined)
    cluster.rest()
    assert.equal(one.answers.length, 0)
    assert.equal(errorOf(new DataView(other.answers.at(-1)!.buffer)), CsError.OK)
  })

  it('is refused if the configuration conflicts with a device, as two_node does', () => {
    const { cluster, one } = start()
    cluster.node(1).map.set('quorum.two_node', { type: 'u8', value: 1 })
    cluster.rest()
    for (const request of ['qdeviceRegister', 'qdevicePoll', 'qdeviceMasterWins'] as const) {
      assert.equal(ask(one, VotequorumRequest[request], { name }), CsError.ACCESS)
    }
  })

  it('succeeds even if no device is configured', () => {
    const cluster = new VoteCluster({ nodes: [1, 2] })
    cluster.startAll()
    const client = cluster.program(1)
    ask(client, VotequorumRequest.qdeviceRegister, { name })
    cluster.rest()
    assert.ok(cluster.service(1).device.registered)
    assert.equal(cluster.status(1), '2/2/2 Q')
  })

  it('keeps the device name until the last node unregisters', () => {
    const { cluster, one, remote } = start()
    for (const client of [one, remote]) ask(client, VotequorumRequest.qdeviceRegister, { name })
    cluster.rest()
    assert.equal(ask(one, VotequorumRequest.qdeviceUnregister, { name }), CsError.OK)
    cluster.rest()
    assert.equal(cluster.service(1).device.name, name)
    assert.equal(ask(remote, VotequorumRequest.qdeviceUnregister, { name }), CsError.OK)
    cluster.rest()
    assert.deepEqual([cluster.service(1).device.name, cluster.service(2).device.name], [undefined, undefined])
  })
})

describe('a change of votes or expected votes', () => {
  const told = (cluster: VoteCluster, node: number) =>
    cluster
      .node(node)
      .logged.splice(0)
      .flatMap(line => (/^notice VOTEQ (.* changed from .*)$/.exec(line) ?? []).slice(1))

  it('is logged on every node, together with where the change came from', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3] })
    cluster.startAll()
    const program = cluster.program(1)
    const [one, two] = [() => told(cluster, 1), () => told(cluster, 2)]
    assert.deepEqual([one(), two()], [[], []])
    ask(program, VotequorumRequest.setExpected, { value: 5 })
    cluster.rest()
    const { pid } = program
    assert.deepEqual(one(), [`Expected votes changed from 3 to 5 by process ${pid} on node 1`])
    assert.deepEqual(two(), ['Expected votes changed from 3 to 5 by node 1'])
    ask(program, VotequorumRequest.setVotes, { nodeId: 3, value: 2 })
    cluster.rest()
    assert.deepEqual(one(), [`Votes of node 3 changed from 1 to 2 by process ${pid} on node 1`])
    assert.deepEqual(two(), ['Votes of node 3 changed from 1 to 2 by node 1'])
    // The same again is no change, and what is refused is none.
    ask(program, VotequorumRequest.setExpected, { value: 5 })
    ask(program, VotequorumRequest.setExpected, { value: 1 })
    cluster.rest()
    assert.deepEqual([one(), two()], [[], []])
    cluster.node(1).map.set('quorum.expected_votes', { type: 'u32', value: 7 })
    cluster.rest()
    assert.deepEqual(one(), ['Expected votes changed from 5 to 7 by the configuration'])
    assert.deepEqual(two(), ['Expected votes changed from 5 to 7 by node 1'])
  })
})

describe('negative votes and negative expected votes', () => {
  it('are refused, and do not make a lone node quorate', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3] })
    cluster.start(1)
    cluster.rest()
    const program = cluster.program(1)
    for (const below of [-1, -2, -5, -(2 ** 31)]) {
      const value = below >>> 0
      assert.equal(ask(program, VotequorumRequest.setVotes, { nodeId: 1, value }), CsError.INVALID_PARAM)
      assert.equal(ask(program, VotequorumRequest.setExpected, { value }), CsError.INVALID_PARAM)
    }
    cluster.rest()
    assert.equal(cluster.status(1), '3/1/2')
  })
})

describe('a quorum device poll while other nodes are still synchronising', () => {
  it('is propagated to the other nodes once synchronisation completes', () => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: DEVICE })
    cluster.startAll()
    const programs = [1, 2].map(id => cluster.program(id))
    for (const client of programs) ask(client, VotequorumRequest.qdeviceRegister, { name })
    cluster.rest()
    const poll = (node: number, value: number) => {
      const { ring } = cluster.service(node)
      assert.equal(ask(programs[node - 1]!, VotequorumRequest.qdevicePoll, { name, value, ring }), CsError.OK)
      cluster.rest()
    }
    poll(1, 1)
    poll(2, 1)
    cluster.rings([1, 2])
    poll(1, 1)
    // Node 1 has said all that belongs to the synchronisation; node 2 has not.
    poll(1, 0)
    assert.ok(cluster.node(1).layer.sync.running)
    assert.equal(cluster.node(1).layer.drained, false)
    poll(2, 1)
    assert.ok(!cluster.node(1).layer.sync.running)
    assert.equal(cluster.status(1), '3/2/2 Q')
    assert.equal(info(programs[1]!, 1).getUint32(52, true) & InfoFlag.QDEVICE_CAST_VOTE, 0)
  })

  for (const value of [0, 1]) {
    it(`is not undone by an earlier poll whose message was still queued, for the vote ${value}`, () => {
      const cluster = new VoteCluster({ nodes: [1, 2], quorum: DEVICE })
      cluster.startAll()
      const client = cluster.program(1)
      ask(client, VotequorumRequest.qdeviceRegister, { name })
      cluster.rest()
      const poll = (value: number) =>
        ask(client, VotequorumRequest.qdevicePoll, { name, value, ring: cluster.service(1).ring })
      poll(1 - value)
      cluster.rings([1, 2])
      poll(value)
      cluster.rest()
      const flags = info(cluster.program(2), 1).getUint32(52, true)
      assert.equal(flags & InfoFlag.QDEVICE_CAST_VOTE, value * InfoFlag.QDEVICE_CAST_VOTE)
    })
  }
})

describe('clients that track votequorum', () => {
  it('are notified in reverse order of registration, until they stop tracking or disconnect', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3] })
    cluster.startAll()
    const heard: number[] = []
    const clients = [1, 2, 3].map(low => {
      const client = cluster.program(1)
      ask(client, VotequorumRequest.trackStart, { context: { low, high: 0 }, flags: 4 })
      client.notify = (head, headOff) => {
        if (head[headOff] === 5) heard.push(head[headOff + 24]!)
      }
      return client
    })
    cluster.rings([1, 2], [3])
    assert.deepEqual(heard.splice(0), [3, 2, 1])
    assert.equal(ask(clients[2]!, VotequorumRequest.trackStop), CsError.OK)
    assert.equal(ask(clients[2]!, VotequorumRequest.trackStop), CsError.NOT_EXIST)
    clients[1]!.disconnect()
    cluster.rings([1, 2, 3])
    assert.deepEqual(heard, [1])
  })

  it('get a one-time node list and quorum notification on request while a device is registered', () => {
    const cluster = new VoteCluster({ nodes: [1], quorum: DEVICE })
    cluster.startAll()
    const client = cluster.program(1)
    ask(client, VotequorumRequest.qdeviceRegister, { name })
    cluster.rest()
    ask(client, VotequorumRequest.trackStart, { flags: 1 })
    assert.deepEqual(kinds(client), [5, 3])
    assert.equal(ask(client, VotequorumRequest.trackStop), CsError.NOT_EXIST)
  })
})

describe('votequorum with more than 255 votes in total', () => {
  it('still requires more than half of the votes', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3], votes: { 1: 200, 2: 200, 3: 200 } })
    cluster.startAll()
    assert.equal(cluster.statusOf(1, 2, 3), '600/600/301 Q')
    cluster.rings([1], [2, 3])
    assert.equal(cluster.status(1), '600/200/301')
    assert.equal(cluster.status(2), '600/400/301 Q')
  })
})

describe('votequorum on nodes with different byte orders', () => {
  it('computes the same votes and quorum on every node', () => {
    const cluster = new FakeCluster()
    const nodes = [1, 2, 3].map(id => {
      const map = votequorumMap(id, { nodes: [1, 2, 3], votes: { 2: 3 }, quorum: DEVICE })
      const node = new ServiceNode(id, { littleEndian: id !== 2, map })
      cluster.add(node)
      node.layer.table.start()
      cluster.run(cluster.form([id]))
      return node
    })
    cluster.run(cluster.form([1, 2, 3]))
    const client = new LibraryClient(nodes[1]!.votequorum!.library)
    ask(client, VotequorumRequest.setExpected, { value: 8 })
    ask(client, VotequorumRequest.qdeviceRegister, { name })
    cluster.run(cluster.rings.at(-1)!)
    for (const { votequorum } of nodes) {
      const { state, device } = votequorum!
      assert.deepEqual([state.us.expected, state.quorum, state.quorate, device.name], [8, 5, true, name])
      assert.equal(state.find(2)?.votes, 3)
    }
  })
})

describe("a node that joins after 384 other nodes (the ring's size limit) have been members", () => {
  it('has its vote counted by votequorum', () => {
    const ids = Array.from({ length: VOTEQUORUM_NODES_MAX + 1 }, (_, i) => i + 1)
    const cluster = new VoteCluster({ nodes: [1], quorum: { expected_votes: 3 } })
    cluster.startAll()
    for (const id of ids.slice(1)) {
      cluster.start(id)
      cluster.rings([1, id])
      assert.equal(cluster.service(1).state.totalVotes(false), 2, `with node ${id}`)
      cluster.kill(id)
      cluster.rings([1])
    }
    assert.equal(cluster.service(1).state.nodes.length, VOTEQUORUM_NODES_MAX)
  })
})

describe('votequorum, given invalid messages from peers,', () => {
  const lonely = () => {
    const cluster = new VoteCluster({ nodes: [1] })
    cluster.startAll()
    const service = cluster.service(1)
    const hear = (nodeId: number, votes: number, origin = nodeId) => {
      const bytes = new Uint8Array(32)
      writeNodeInfo({ nodeId, votes, expected: 1, flags: 0 }, bytes, 0, true)
      service.handlers[0]!.receive(bytes, 0, bytes.length, origin, true)
    }
    return { service, hear }
  }

  it('tracks no more nodes than a ring can have', () => {
    const { service, hear } = lonely()
    for (let id = 2; id < VOTEQUORUM_NODES_MAX + 50; id++) hear(id, 0)
    assert.equal(service.state.nodes.length, VOTEQUORUM_NODES_MAX)
  })

  it('ignores the device votes from a peer that has not yet reported its own votes', () => {
    const { service, hear } = lonely()
    hear(QDEVICE_NODE_ID, 7, 2)
    assert.equal(service.state.deviceVotes, 0)
    hear(2, 1)
    hear(QDEVICE_NODE_ID, 7, 2)
    assert.equal(service.state.deviceVotes, 7)
  })

  it('ignores a request to reconfigure an unknown parameter', () => {
    const { service } = lonely()
    const before = { ...service.state.us }
    const bytes = new Uint8Array(32)
    bytes[24] = 9
    service.handlers[1]!.receive(bytes, 0, bytes.length, 2, true)
    assert.deepEqual(service.state.us, before)
  })
})

describe('the votequorum configuration in cmap', () => {
  const start = (quorum: Record<string, number | string> = {}) => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum })
    cluster.startAll()
    return { cluster, map: cluster.node(1).map }
  }

  it('is read-only for the keys that apply only at startup', () => {
    const { map } = start()
    for (const key of ['wait_for_all', 'last_man_standing', 'auto_tie_breaker', 'allow_downscale']) {
      assert.ok(map.isReadOnly(`quorum.${key}`), key)
    }
    assert.ok(!map.isReadOnly('quorum.expected_votes') && !map.isReadOnly('quorum.two_node'))
  })

  it('has runtime keys only for the features that are enabled', () => {
    const shown = (quorum: Record<string, number | string>) =>
      start(quorum)
        .map.keys('runtime.votequorum.')
        .map(key => key.slice('runtime.votequorum.'.length))
        .join(' ')
    assert.equal(shown({}), 'ev_barrier highest_node_id lowest_node_id this_node_id two_node')
    assert.match(shown({ wait_for_all: 1 }), /wait_for_all_status/)
    assert.match(shown({ auto_tie_breaker: 1 }), /^atb_type /)
    assert.match(shown({ expected_votes_tracking: 1 }), /ev_tracking_barrier/)
    assert.match(shown(DEVICE), /qdevice_can_operate/)
  })

  it('is applied after a successful reload, not during a reload or after a failed one', () => {
    const { cluster, map } = start()
    const u8 = (key: string, value: number) => map.set(key, { type: 'u8', value })
    const votes = (value: number) => map.set('quorum.expected_votes', { type: 'u32', value })
    const status = (value: number) => map.set('config.reload_status', { type: 'i32', value })
    u8('config.totemconfig_reload_in_progress', 1)
    votes(3)
    cluster.rest()
    assert.equal(cluster.status(1), '2/2/2 Q')
    status(CsError.INVALID_PARAM)
    u8('config.totemconfig_reload_in_progress', 0)
    cluster.rest()
    assert.equal(cluster.status(1), '2/2/2 Q')
    u8('config.totemconfig_reload_in_progress', 1)
    status(CsError.OK)
    u8('config.totemconfig_reload_in_progress', 0)
    cluster.rest()
    assert.equal(cluster.statusOf(1, 2), '3/2/2 Q')
  })

  /** A reload on nodes up to `last` that leaves only them in the list; the others refuse it. */
  function reduce(cluster: VoteCluster, last: number): void {
    for (let id = 1; id <= last; id++) {
      const { map } = cluster.node(id)
      map.set('config.totemconfig_reload_in_progress', { type: 'u8', value: 1 })
      for (const key of map.keys('nodelist.node.')) if (Number(key.split('.')[2]) >= last) map.delete(key)
      map.set('config.reload_status', { type: 'i32', value: CsError.OK })
      map.set('config.totemconfig_reload_in_progress', { type: 'u8', value: 0 })
    }
    cluster.rest()
  }

  it('counts a member that was removed from the nodelist until it leaves the ring', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3, 4] })
    cluster.startAll()
    reduce(cluster, 3)
    assert.equal(cluster.statusOf(1, 2, 3), '4/4/3 Q')
    cluster.rings([1, 2, 3], [4])
    assert.equal(cluster.statusOf(1, 2, 3), '3/3/2 Q')
  })

  it('does not let both sides of a partition be quorate after most members are removed from the nodelist', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3, 4, 5] })
    cluster.startAll()
    reduce(cluster, 2)
    cluster.rings([1, 2], [3, 4, 5])
    assert.equal(cluster.statusOf(1, 2), '5/2/3')
    assert.equal(cluster.statusOf(3, 4, 5), '5/3/3 Q')
  })

  it('still lets last_man_standing lower the expected votes after a member is removed from the nodelist', () => {
    const quorum = { last_man_standing: 1, last_man_standing_window: 1000 }
    const cluster = new VoteCluster({ nodes: [1, 2, 3, 4, 5], quorum })
    cluster.startAll()
    reduce(cluster, 4)
    for (const left of [
      [1, 2, 3, 5],
      [1, 2, 5],
      [1, 2],
    ]) {
      cluster.rings(left)
      cluster.advance(1500)
    }
    assert.equal(cluster.statusOf(1, 2), '2/2/2 Q')
  })

  it('reverts to the default immediately when a key is deleted', () => {
    const { cluster, map } = start()
    map.set('quorum.expected_votes', { type: 'u32', value: 3 })
    cluster.rest()
    assert.equal(cluster.statusOf(1, 2), '3/2/2 Q')
    map.delete('quorum.expected_votes')
    cluster.rest()
    assert.equal(cluster.statusOf(1, 2), '2/2/2 Q')
  })

  it('keeps its previous settings, and logs an error, if it becomes invalid', () => {
    const { cluster, map } = start()
    map.delete('nodelist.local_node_pos')
    cluster.rest()
    assert.equal(cluster.statusOf(1, 2), '2/2/2 Q')
    assert.ok(
      cluster
        .node(1)
        .logged.includes('crit VOTEQ configuration error: nodelist or quorum.expected_votes must be configured!'),
    )
  })

  it('turns off the wait_for_all that two_node implied when two_node is turned off', () => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: { two_node: 1 } })
    cluster.start(1)
    assert.ok(cluster.service(1).state.waiting)
    cluster.node(1).map.set('quorum.two_node', { type: 'u8', value: 0 })
    cluster.rest()
    const { state } = cluster.service(1)
    assert.deepEqual([state.waitForAll, state.waiting, state.quorate], [false, false, false])
  })
})

describe('a node that shuts down cleanly with allow_downscale', () => {
  it('announces its leave to votequorum, and waits until the announcement is delivered', () => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: { allow_downscale: 1 } })
    cluster.startAll()
    const node = cluster.node(2)
    node.layer.exit()
    assert.equal(node.layer.drained, false)
    cluster.rest()
    assert.equal(node.layer.drained, true)
    assert.equal(cluster.service(1).state.find(2)?.state, NodeState.LEAVING)
  })
})

describe('the quorum service at startup', () => {
  it('refuses an unknown provider, and conflicting settings', () => {
    const lines: string[] = []
    const log = (level: string, subsystem: string, message: string) => lines.push(`${level} ${subsystem} ${message}`)
    const isRefusal = (error: unknown) => error instanceof QuorumConfigurationError && error.exitCode === 20
    assert.throws(() => quorumProvider('corosync_dice', log), isRefusal)
    assert.deepEqual(lines, [
      'notice QUORUM Using quorum provider corosync_dice',
      'crit QUORUM Quorum provider: corosync_dice failed to initialize.',
      "error SERV Service engine 'corosync_quorum' failed to load for reason 'Invalid quorum provider'",
    ])
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: { ...DEVICE, last_man_standing: 1 } })
    assert.throws(() => cluster.start(1), isRefusal)
  })
})

describe('a client that sends votequorum requests faster than the ring can deliver them', () => {
  it('is blocked, and resumes when the send queue has drained', () => {
    const cluster = new VoteCluster({ nodes: [1] })
    cluster.startAll()
    const node = cluster.node(1)
    const program = new LibraryClient(cluster.service(1).library, { port: node.layer.port })
    const order = writeVotequorumRequest(VotequorumRequest.setExpected, { value: 1 })
    let taken = 0
    while (taken < 500_000 && program.send(order) === 'handled') {
      taken++
      program.answers.length = 0
    }
    // The ring's queue, which holds 4 MiB, and what is kept for it.
    assert.ok(taken < 200_000, `${taken} orders taken`)
    assert.equal(program.answers.length, 0)
    const before = node.readyCalls
    cluster.rest()
    assert.equal(node.readyCalls, before + 1)
    assert.equal(program.send(order), 'handled')
  })
})
