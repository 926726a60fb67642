// What clusters of C nodes were seen to do (spec: services 4.6), row by row: expected votes, total votes, quorum, and Q
// where the node is quorate.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { errorOf, type LibraryClient } from '../../../../support/engine/library-client.js'
import { VoteCluster } from '../../../../support/engine/votequorum-cluster.js'

const NAME = Buffer.from('QD')

function registerDevice(client: LibraryClient): void {
  client.request(5, 272, (_, bytes) => bytes.set(NAME, 16))
}

function poll(cluster: VoteCluster, client: LibraryClient, node: number, castVote: boolean): number {
  const { nodeId, seq } = cluster.service(node).ring
  return errorOf(
    client.request(8, 296, (view, bytes) => {
      bytes.set(NAME, 16)
      view.setInt32(272, castVote ? 1 : 0, true)
      view.setUint32(280, nodeId, true)
      view.setBigUint64(288, BigInt(seq), true)
    }),
  )
}

function setExpected(client: LibraryClient, votes: number): number {
  return errorOf(client.request(1, 24, view => view.setUint32(16, votes, true)))
}

/** Starts tracking with context 0, and discards the initial events. */
function track(client: LibraryClient): void {
  assert.equal(errorOf(client.request(3, 32, view => view.setUint32(24, 2, true))), CsError.OK)
  client.look()
}

/** The expected votes in the events that a client received. */
function expectedEvents(client: LibraryClient): number[] {
  return client
    .look()
    .map(event => new DataView(event.buffer))
    .filter(view => view.getInt32(0, true) === 4)
    .map(view => view.getUint32(32, true))
}

describe('votequorum with three nodes', () => {
  const start = () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3] })
    cluster.startAll()
    assert.equal(cluster.statusOf(1, 2, 3), '3/3/2 Q')
    return cluster
  }

  it('keeps nodes 1 and 2 quorate when node 3 is partitioned, while node 3 loses quorum', () => {
    const cluster = start()
    cluster.rings([1, 2], [3])
    assert.equal(cluster.statusOf(1, 2), '3/2/2 Q')
    assert.equal(cluster.status(3), '3/1/2')
  })

  it('loses quorum when two nodes are killed, and regains it when one restarts', () => {
    const cluster = start()
    cluster.kill(1, 2)
    cluster.rings([3])
    assert.equal(cluster.status(3), '3/1/2')
    cluster.start(1)
    cluster.rings([1, 3])
    assert.equal(cluster.statusOf(1, 3), '3/2/2 Q')
  })
})

describe('votequorum with two_node', () => {
  const two = () => new VoteCluster({ nodes: [1, 2], quorum: { two_node: 1 } })

  it('gives no quorum to a node that starts alone', () => {
    const cluster = two()
    cluster.start(1)
    assert.equal(cluster.status(1), '2/1/1')
    const { state } = cluster.service(1)
    assert.ok(state.twoNode && state.waitForAll && state.waiting)
    assert.equal(cluster.node(1).map.getNumber('runtime.votequorum.wait_for_all_status', 'u8'), 1)
  })

  it('keeps quorum when one node dies, and on both sides of a partition', () => {
    const cluster = two()
    cluster.startAll()
    assert.equal(cluster.statusOf(1, 2), '2/2/1 Q')
    cluster.kill(2)
    cluster.rings([1])
    assert.equal(cluster.status(1), '2/1/1 Q')
    cluster.start(2)
    cluster.rings([1, 2])
    assert.equal(cluster.statusOf(1, 2), '2/2/1 Q')
    cluster.rings([1], [2])
    assert.equal(cluster.statusOf(1, 2), '2/1/1 Q')
  })

  it('gives quorum to a lone node after cancel_wait_for_all', () => {
    const cluster = two()
    cluster.startAll()
    cluster.kill(1, 2)
    cluster.start(1)
    assert.equal(cluster.status(1), '2/1/1')
    cluster.node(1).map.set('quorum.cancel_wait_for_all', { type: 'u8', value: 1 })
    assert.equal(cluster.node(1).map.getNumber('quorum.cancel_wait_for_all', 'u8'), 0)
    cluster.rest()
    assert.equal(cluster.status(1), '2/1/1 Q')
  })
})

describe('votequorum with last_man_standing and wait_for_all', () => {
  it('lowers the expected votes to two as nodes fail, and makes restarted nodes wait', () => {
    const cluster = new VoteCluster({
      nodes: [1, 2, 3],
      quorum: { last_man_standing: 1, last_man_standing_window: 3000, wait_for_all: 1 },
    })
    cluster.startAll()
    cluster.kill(3)
    cluster.rings([1, 2])
    assert.equal(cluster.statusOf(1, 2), '3/2/2 Q')
    cluster.advance(2999)
    assert.equal(cluster.statusOf(1, 2), '3/2/2 Q')
    cluster.advance(1)
    assert.equal(cluster.statusOf(1, 2), '2/2/2 Q')
    cluster.kill(2)
    cluster.rings([1])
    cluster.advance(10_000)
    assert.equal(cluster.status(1), '2/1/2')
    cluster.start(2)
    cluster.rings([1, 2])
    assert.match(cluster.status(1), / Q$/)
    assert.doesNotMatch(cluster.status(2), / Q$/)
    const client = cluster.program(1)
    track(client)
    cluster.start(3)
    cluster.rings([1, 2, 3])
    assert.equal(cluster.statusOf(1, 2, 3), '3/3/2 Q')
    assert.deepEqual(expectedEvents(client), [3])
  })
})

describe('votequorum with auto_tie_breaker', () => {
  const lowest = () => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: { auto_tie_breaker: 1 } })
    cluster.startAll()
    assert.equal(cluster.statusOf(1, 2), '2/2/2 Q')
    return cluster
  }

  it('gives quorum to the side with the lowest node id after an even split', () => {
    const cluster = lowest()
    cluster.rings([1], [2])
    assert.equal(cluster.status(1), '2/1/2 Q')
    assert.equal(cluster.status(2), '2/1/2')
  })

  it('gives the survivor of two nodes no quorum if the node with the lowest id is killed', () => {
    const cluster = lowest()
    cluster.kill(1)
    cluster.rings([2])
    assert.equal(cluster.status(2), '2/1/2')
  })

  const list = () => {
    const cluster = new VoteCluster({
      nodes: [1, 2, 3],
      quorum: { auto_tie_breaker: 1, auto_tie_breaker_node: '2 3', wait_for_all: 1 },
    })
    cluster.startAll()
    return cluster
  }

  it('breaks a tie in favour of the first remaining node of the configured list', () => {
    const cluster = list()
    cluster.rings([1], [2, 3])
    assert.equal(cluster.statusOf(2, 3), '3/2/2 Q')
    cluster.rings([2], [3])
    assert.equal(cluster.status(2), '3/1/2 Q')
    assert.equal(cluster.status(3), '3/1/2')
  })

  it('leaves all three nodes without quorum if they are all partitioned from each other at once', () => {
    const cluster = list()
    cluster.rings([1], [2], [3])
    assert.equal(cluster.statusOf(1, 2, 3), '3/1/2')
  })
})

describe('votequorum with allow_downscale', () => {
  it('lowers the expected votes after each clean shutdown of a node', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3], quorum: { allow_downscale: 1 } })
    cluster.startAll()
    cluster.stop(3)
    cluster.rings([1, 2])
    assert.equal(cluster.statusOf(1, 2), '2/2/2 Q')
    cluster.stop(2)
    cluster.rings([1])
    // The quorum is not lowered by a synchronisation.
    assert.equal(cluster.status(1), '1/1/2')
  })
})

describe('votequorum with two nodes and a one-vote quorum device', () => {
  const start = () => {
    const cluster = new VoteCluster({
      nodes: [1, 2],
      quorum: { 'device.model': 'net', 'device.votes': 1, 'device.timeout': 2000, 'device.sync_timeout': 4000 },
    })
    cluster.startAll()
    const programs = [1, 2].map(id => cluster.program(id)) as [LibraryClient, LibraryClient]
    for (const program of programs) registerDevice(program)
    cluster.rest()
    assert.deepEqual(
      programs.map(program => errorOf(new DataView(program.answers[0]!.buffer))),
      [CsError.OK, CsError.OK],
    )
    const polled = (castVote: readonly [boolean, boolean]) => {
      programs.forEach((program, i) => {
        assert.equal(poll(cluster, program, i + 1, castVote[i]!), CsError.OK)
      })
      cluster.rest()
    }
    polled([true, true])
    assert.equal(cluster.statusOf(1, 2), '3/3/2 Q')
    return { cluster, polled, programs }
  }

  it("does not count the device's vote on a node for which the device withholds it", () => {
    const { cluster, polled } = start()
    polled([true, false])
    assert.equal(cluster.status(1), '3/3/2 Q')
    assert.equal(cluster.status(2), '3/2/2 Q')
  })

  it('stops counting the device when it is not polled within its timeout', () => {
    const { cluster } = start()
    cluster.advance(1999)
    assert.equal(cluster.statusOf(1, 2), '3/3/2 Q')
    cluster.advance(1)
    assert.equal(cluster.statusOf(1, 2), '3/2/2 Q')
  })

  it('waits for sync_timeout after a partition if the device is not polled, and then has no quorum', () => {
    const { cluster } = start()
    cluster.rings([1], [2])
    assert.ok(cluster.node(1).layer.sync.running)
    assert.ok(cluster.node(1).logged.includes('info VOTEQ waiting for quorum device QD poll (but maximum for 4000 ms)'))
    cluster.advance(3999)
    assert.ok(cluster.node(1).layer.sync.running)
    cluster.advance(1)
    assert.ok(!cluster.node(1).layer.sync.running)
    assert.equal(cluster.statusOf(1, 2), '3/1/2')
  })

  it('finishes synchronising after a partition at the first device poll with the new ring id', () => {
    const { cluster, programs } = start()
    const { nodeId, seq } = cluster.service(1).ring
    cluster.rings([1], [2])
    const stale = programs[0].request(8, 296, (view, bytes) => {
      bytes.set(NAME, 16)
      view.setUint32(280, nodeId, true)
      view.setBigUint64(288, BigInt(seq), true)
    })
    assert.equal(errorOf(stale), CsError.MESSAGE_ERROR)
    cluster.rest()
    assert.ok(cluster.node(1).layer.sync.running)
    assert.equal(poll(cluster, programs[0], 1, true), CsError.OK)
    cluster.rest()
    assert.ok(!cluster.node(1).layer.sync.running)
    assert.equal(cluster.status(1), '3/2/2 Q')
    assert.ok(cluster.node(2).layer.sync.running)
  })
})

describe('votequorum with five expected votes, two of them from a quorum device,', () => {
  it('refuses to lower the expected votes to 2, and keeps a value of 3 or 4 only until the next recalculation', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3], quorum: { 'device.model': 'net' } })
    cluster.startAll()
    assert.equal(cluster.statusOf(1, 2, 3), '5/3/3 Q')
    const client = cluster.program(1)
    track(client)
    assert.equal(setExpected(client, 2), CsError.INVALID_PARAM)
    assert.equal(setExpected(client, 4), CsError.OK)
    cluster.rest()
    assert.deepEqual(expectedEvents(client), [4, 5])
    assert.equal(setExpected(client, 3), CsError.OK)
    cluster.rest()
    assert.deepEqual(expectedEvents(client), [3, 5])
    assert.equal(cluster.statusOf(1, 2, 3), '5/3/3 Q')
  })
})

describe('clients that track quorum and votequorum', () => {
  /** Kinds of events of both services, in the order in which they come to one host. */
  function listen(cluster: VoteCluster): string[] {
    const heard: string[] = []
    for (const service of ['quorum', 'votequorum'] as const) {
      const client = cluster.program(1, service)
      if (service === 'quorum') {
        client.request(4, 24, view => view.setUint32(16, 1, true))
        client.request(1, 24, view => view.setUint32(16, 2, true))
      } else track(client)
      client.notify = (head, headOff) => {
        heard.push(`${service} ${head[headOff]}`)
      }
    }
    return heard
  }

  it('get the node list notifications before the quorum notifications when a node is lost', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3] })
    cluster.startAll()
    const heard = listen(cluster)
    cluster.kill(3)
    cluster.rings([1, 2])
    assert.deepEqual(heard, ['quorum 7', 'votequorum 5', 'quorum 6', 'votequorum 3'])
  })

  it('get only quorum notifications if quorum changes without a new ring', () => {
    const cluster = new VoteCluster({ nodes: [1, 2], quorum: { two_node: 1 } })
    cluster.start(1)
    const heard = listen(cluster)
    cluster.node(1).map.set('quorum.cancel_wait_for_all', { type: 'u8', value: 1 })
    cluster.rest()
    assert.deepEqual(heard, ['quorum 6', 'votequorum 3'])
  })
})

describe('wait_for_all beside other changes', () => {
  it('starts again on a node that loses its quorate peer and meets a waiting one in the same ring change', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3], quorum: { wait_for_all: 1 } })
    cluster.startAll()
    cluster.rings([2, 3], [1])
    // Node 3 sends its votes first.
    cluster.rings([1, 3], [2])
    assert.equal(cluster.status(3), '3/2/2')
  })

  it('keeps the loser of a tie from quorum with a third node, whichever sends its votes first', () => {
    for (const [winner, loser, third] of [
      [1, 2, 3],
      [1, 3, 2],
    ] as const) {
      const cluster = new VoteCluster({ nodes: [1, 2, 3], quorum: { wait_for_all: 1, auto_tie_breaker: 1 } })
      cluster.startAll()
      cluster.rings([winner, loser], [third])
      cluster.rings([winner], [loser, third])
      assert.deepEqual([cluster.status(winner), cluster.statusOf(loser, third)], ['3/1/2 Q', '3/2/2'])
    }
  })

  it('restores the configured expected votes when it is cancelled', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3, 4, 5], quorum: { wait_for_all: 1 } })
    cluster.start(1, 2)
    cluster.rings([1, 2])
    cluster.service(1).setExpected(3, 0)
    cluster.rest()
    cluster.node(1).map.set('quorum.cancel_wait_for_all', { type: 'u8', value: 1 })
    cluster.rest()
    assert.equal(cluster.statusOf(1, 2), '5/2/3')
  })
})

describe('a quorum device without configured votes', () => {
  it('keeps its votes in the quorum when new expected votes disable it', () => {
    const cluster = new VoteCluster({ nodes: [1, 2, 3, 4], quorum: { 'device.model': 'net' } })
    cluster.start(1, 2, 3)
    cluster.rings([1, 2, 3])
    assert.equal(cluster.status(1), '7/3/4')
    for (const id of [1, 2, 3]) cluster.node(id).map.set('quorum.expected_votes', { type: 'u32', value: 4 })
    cluster.rest()
    assert.equal(cluster.statusOf(1, 2, 3), '6/3/4')
  })
})
