// Replicas that join one after the other on a ring that stays: the later ones have missed what the others have said.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ConfirmedDelivery } from '../../../../src/replication/consensus/confirmed/delivery.js'
import type { ConsensusOutput } from '../../../../src/replication/consensus/context.js'
import { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import { EntryKind } from '../../../../src/replication/consensus/log.js'

const NODES = [1, 2, 3]

class Group {
  readonly members: { nodeId: number; pid: number; core: ConsensusCore; delivery: ConfirmedDelivery; text: string }[] =
    []

  /** The node whose outgoing messages are held back. */
  silent = 0

  join(nodeId: number): this {
    const output: ConsensusOutput = {
      founded() {},
      committed({ entry }) {
        if (entry.kind === EntryKind.COMMAND) member.text += new TextDecoder().decode(entry.data)
      },
      refused() {},
      resultLost() {},
      snapshot: done => done(new TextEncoder().encode(member.text)),
      tooLarge() {},
      unfit() {},
      restore(state) {
        member.text = new TextDecoder().decode(state)
      },
    }
    const self = { nodeId, pid: 1, incarnation: nodeId }
    const core = new ConsensusCore({ self, configured: NODES, voters: NODES, output })
    const member = { nodeId, pid: 1, core, delivery: new ConfirmedDelivery(core, true), text: '' }
    this.members.push(member)
    const addresses = this.members.map(({ nodeId, pid }) => ({ nodeId, pid })).sort((a, b) => a.nodeId - b.nodeId)
    for (const { delivery } of this.members) delivery.membershipChanged(addresses)
    member.delivery.ringChanged({ nodeId: 1, seq: 4 }, NODES)
    return this.settle()
  }

  /** Everything is sent and delivered. No time passes. */
  settle(): this {
    for (let isQuiet = false; !isQuiet; ) {
      isQuiet = true
      for (const { nodeId, pid, delivery } of this.members) {
        if (nodeId === this.silent) continue
        for (let bytes = delivery.take(); bytes !== undefined; bytes = delivery.take()) {
          isQuiet = false
          for (const member of this.members) member.delivery.deliver({ nodeId, pid }, bytes.slice())
        }
      }
    }
    return this
  }
}

describe('replicas that join their group one after the other', () => {
  it('discover each other without a timeout when one of them is slow', () => {
    const group = new Group()
    group.silent = 2
    group.join(2).join(3).join(1)
    group.silent = 0
    group.settle()
    for (const { nodeId, core } of group.members) assert.ok(core.follows, `node ${nodeId}`)
  })

  for (const order of [
    [1, 2, 3],
    [3, 2, 1],
    [2, 3, 1],
  ]) {
    it(`discover each other without a timeout, when the nodes join in the order ${order.join(', ')}`, () => {
      const group = new Group()
      for (const nodeId of order) group.join(nodeId)
      for (const { nodeId, core } of group.members) core.submit(new TextEncoder().encode(`${nodeId}`))
      group.settle()
      for (const { nodeId, core, text } of group.members) {
        assert.deepEqual(
          core.group.members.map(member => member.nodeId),
          NODES,
          `the members that node ${nodeId} knows`,
        )
        assert.equal(text.length, NODES.length)
        assert.equal(text, group.members[0]!.text)
      }
    })
  }
})
