// A node that has decided to exit takes no further part, however long its driver takes to stop it. Whole engines in
// virtual time, which keep running after that decision.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { inlineEnvironment } from '../../../../src/connection/embedded/inline-node.js'
import { ClusterNode } from '../../../../src/engine/node/node.js'
import { liveMap, nodeConfig } from '../../../../src/runtime/executive/setup.js'
import { testSetup } from '../../../../src/testing/test-node.js'

const TWO_NODE = { provider: 'corosync_votequorum', two_node: 1 }
const SETTLE_MS = 500

interface Run {
  readonly node: ClusterNode
  readonly logged: string[]
  readonly exits: string[]
  /** The node takes one step for each this many of the others. */
  readonly slowness: number
}

/** Nodes 1 and 2. A datagram takes one step of 1 ms. */
class Pair {
  readonly #quorum: Readonly<Record<string, string | number>>
  readonly #runs = new Map<number, Run>()
  #inFlight: { readonly from: number; readonly bytes: Uint8Array }[] = []
  now = 0

  constructor(quorum: Readonly<Record<string, string | number>>) {
    this.#quorum = quorum
  }

  start(nodeId: number, version: number, slowness = 1): Run {
    const nodes = [{ nodeId: 1 }, { nodeId: 2 }]
    const setup = testSetup({ nodeId, nodes, quorum: this.#quorum, totem: { config_version: version } })
    const logged: string[] = []
    const exits: string[] = []
    const exit = (reason: string): void => void exits.push(reason)
    const send = (buf: Uint8Array, off: number, len: number): void =>
      void this.#inFlight.push({ from: nodeId, bytes: Uint8Array.from(buf.subarray(off, off + len)) })
    const node: ClusterNode = new ClusterNode({
      config: nodeConfig(setup),
      map: liveMap(setup.map),
      random: () => 0.5,
      strict: true,
      host: inlineEnvironment({ killed: exit, leave: exit }, () => node.cfg),
      output: {
        network: { unicast: (_, buf, off, len) => send(buf, off, len), multicast: send, discardInput: () => 0 },
        persistRingSequence() {},
        shutdownRequested: exit,
        log: (_level, _subsystem, message) => logged.push(message),
      },
    })
    const run = { node, logged, exits, slowness }
    this.#runs.set(nodeId, run)
    node.start(this.now, 0)
    return run
  }

  /** Sends the leave message, and lets the other node form its ring. */
  leave(nodeId: number): void {
    this.#runs.get(nodeId)!.node.leave(this.now)
    this.#runs.delete(nodeId)
    this.run(3000)
  }

  run(ms = SETTLE_MS): void {
    for (const end = this.now + ms; this.now < end; ) {
      const arrived = this.#inFlight
      this.#inFlight = []
      this.now++
      for (const [nodeId, { node, slowness }] of this.#runs) {
        for (const { from, bytes } of arrived)
          if (from !== nodeId) node.receive(this.now, bytes, 0, bytes.length, 'peer')
        if (this.now % slowness === 0 && node.nextDeadline() <= this.now) node.expire(this.now)
      }
    }
  }
}

const hadQuorum = (run: Run): boolean => run.logged.some(line => line.includes('within the primary component'))
const completed = (run: Run): number => run.logged.filter(line => line.startsWith('Completed service sync')).length

describe('a node with an older config_version', () => {
  it('gives no vote, however its start overlaps with the first joins', () => {
    for (const slowness of [1, 2, 3, 5, 8]) {
      const pair = new Pair(TWO_NODE)
      const one = pair.start(1, 3)
      pair.run()
      const two = pair.start(2, 2, slowness)
      pair.run(1500)
      assert.deepEqual([two.exits.length, completed(two)], [1, 1])
      assert.ok(two.node.drained)
      pair.leave(2)
      assert.deepEqual([hadQuorum(one), hadQuorum(two), one.node.quorum.members], [false, false, [1]])
      assert.equal(one.node.votequorum?.state.find(2), undefined)
    }
  })

  it('synchronises no later ring, if it was started first', () => {
    const pair = new Pair(TWO_NODE)
    const one = pair.start(1, 2)
    pair.run()
    const two = pair.start(2, 3)
    pair.run()
    two.node.ring.forceGather(pair.now)
    pair.run()
    assert.equal(one.logged.filter(line => line.startsWith('Sync members')).length, 2)
    pair.leave(1)
    assert.deepEqual([one.exits.length, hadQuorum(one), hadQuorum(two)], [1, false, false])
  })

  it('does not lower the expected votes with allow_downscale', () => {
    const pair = new Pair({ provider: 'corosync_votequorum', allow_downscale: 1 })
    const one = pair.start(1, 3)
    pair.run()
    const two = pair.start(2, 2)
    pair.run()
    two.node.prepareToLeave(pair.now)
    pair.run()
    pair.leave(2)
    assert.deepEqual([hadQuorum(one), one.node.votequorum?.state.us.expected], [false, 2])
  })

  it('joins no primary component of ykd, unlike a node with the same version', () => {
    for (const version of [2, 3]) {
      const pair = new Pair({ provider: 'corosync_ykd' })
      const one = pair.start(1, 3)
      pair.run()
      pair.start(2, version)
      pair.run()
      assert.deepEqual([one.node.quorum.view.members, one.node.quorum.quorate], [[1, 2], version === 3])
    }
  })
})

describe('a node that shuts down', () => {
  it('gives no vote to a node that joins meanwhile, and still synchronises for its last messages', () => {
    const pair = new Pair(TWO_NODE)
    const one = pair.start(1, 0)
    pair.run()
    one.node.prepareToLeave(pair.now)
    const two = pair.start(2, 0)
    pair.run()
    assert.deepEqual(one.node.membership.members, [1, 2])
    assert.ok(one.node.membership.synchronised && one.node.drained)
    pair.leave(1)
    assert.deepEqual([hadQuorum(one), hadQuorum(two)], [false, false])
  })
})

describe('a node that another one kills', () => {
  it('handles no later message, and completes no synchronisation', () => {
    const pair = new Pair(TWO_NODE)
    const [one, two] = [pair.start(1, 3), pair.start(2, 3)]
    pair.run()
    assert.ok(hadQuorum(one) && hadQuorum(two))
    const before = completed(two)
    one.node.cfg.killNode(2, new Uint8Array(1))
    one.node.votequorum!.setVotes(1, 2, 0)
    pair.run()
    one.node.ring.forceGather(pair.now)
    pair.run()
    assert.deepEqual([two.exits.length, two.node.votequorum!.votesOf(1), completed(two)], [1, 1, before])
  })
})
