// The agents that execute orders for nodes: one per node, for as long as it sends heartbeats.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type AmfCommand, AmfManager, amfCommand } from '../../../../src/failover/manager/manager.js'
import { amfModel } from '../../../support/availability/amf-models.js'

const NODE = 'safAmfNode=n1'

function managerOf() {
  const manager = new AmfManager()
  const submit = (command: AmfCommand, nodeId = 1, pid = 10) => manager.apply(amfCommand(command), { nodeId, pid })
  submit({
    do: 'load',
    model: amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w'] }),
  })
  return {
    manager,
    submit,
    lost: () => manager.state!.timers.get(`lost ${NODE}`),
    owner: () => manager.state!.nodes.get(NODE)!.owner,
  }
}

const JOIN = { do: 'join', node: 'n1', endsWithinMs: 700 } as const

describe('the availability agent of a node', () => {
  it('loses its registration if it sends no heartbeat in time', () => {
    const { submit, lost, owner } = managerOf()
    submit(JOIN)
    const first = lost()!
    assert.equal(first.ms, 700)
    assert.equal(submit({ do: 'alive' }).isDone, true)
    assert.equal(submit({ do: 'time', number: first.number }).isDone, false)
    assert.deepEqual(owner(), { nodeId: 1, pid: 10 })
    assert.equal(submit({ do: 'time', number: lost()!.number }).isDone, true)
    assert.equal(owner(), undefined)
    assert.equal(submit({ do: 'alive' }).isDone, false)
    assert.equal(lost(), undefined)
  })

  it('times out relative to its last heartbeat, not to when its exit was noticed', () => {
    const { manager, submit, lost, owner } = managerOf()
    submit(JOIN)
    const before = lost()
    manager.left([{ nodeId: 1, pid: 10 }])
    assert.equal(owner(), undefined)
    assert.deepEqual(lost(), before)
  })

  it('excludes any second agent for the same node', () => {
    const { submit, owner } = managerOf()
    submit(JOIN)
    assert.match(submit(JOIN, 1, 11).reason!, /process 10 on node 1 is the agent of safAmfNode=n1/)
    assert.equal(submit(JOIN).isDone, true)
    submit({ do: 'leave' })
    assert.equal(submit(JOIN, 2, 11).isDone, true)
    assert.deepEqual(owner(), { nodeId: 2, pid: 11 })
  })

  it('waits for the components of the previous agent, unless it knows that they have stopped', () => {
    const { manager, submit, lost } = managerOf()
    submit(JOIN)
    manager.left([{ nodeId: 1, pid: 10 }])
    assert.match(submit({ ...JOIN, isUnsure: true }, 1, 11).reason!, /may still be running/)
    // An agent on another host cannot know whether the old components still run.
    assert.match(submit(JOIN, 2, 11).reason!, /may still be running/)
    assert.equal(submit(JOIN, 1, 11).isDone, true)
    manager.left([{ nodeId: 1, pid: 11 }])
    submit({ do: 'time', number: lost()!.number })
    assert.equal(submit({ ...JOIN, isUnsure: true }, 2, 12).isDone, true)
  })

  it('lets other nodes take over its services before it exits', () => {
    const { manager, submit } = managerOf()
    const done: string[] = []
    const owners = [
      { nodeId: 1, pid: 10 },
      { nodeId: 2, pid: 20 },
    ]
    /** Executes all orders until none is left. */
    const settle = () => {
      for (let isBusy = true; isBusy; ) {
        isBusy = false
        for (const owner of owners) {
          for (const order of manager.ordersOf(owner)) {
            isBusy = true
            done.push(`n${owner.nodeId} ${order.kind === 'assign' ? order.to : order.kind}`)
            submit({ do: 'answer', number: order.number, isDone: true }, owner.nodeId, owner.pid)
          }
        }
      }
    }
    submit(JOIN)
    submit({ ...JOIN, node: 'n2' }, 2, 20)
    settle()
    done.length = 0
    assert.equal(manager.hasEnded(owners[0]!), false)
    submit({ do: 'withdraw' })
    settle()
    assert.deepEqual(done, ['n1 quiesced', 'n2 active', 'n1 none', 'n1 terminate'])
    assert.equal(manager.hasEnded(owners[0]!), true)
    // The next agent of the node may start everything again.
    submit({ do: 'leave' })
    submit(JOIN, 1, 11)
    assert.equal(manager.ordersOf({ nodeId: 1, pid: 11 })[0]?.kind, 'instantiate')
  })
})
