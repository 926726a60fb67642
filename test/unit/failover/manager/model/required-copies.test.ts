// A new model on a ring without authentication. n1 and n2 run a service, and node 3 is a test machine.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { digestOf } from '../../../../../src/failover/manager/model/model-copies.js'
import { missingCopiesBeside } from '../../../../../src/failover/manager/model/required-copies.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const fileOf = (program: string, nodes = 'n1 n2') =>
  `accept_split_brain = true\nservice = s {\nnodes = ${nodes}\ncomponent = c {\nrun = ${program}\n}\n}\n`
const NEXT = readModel(fileOf('/next'))
const lackingIn = (reason: string | undefined) => /missing on (.*?)\. /.exec(reason ?? '')?.[1] ?? reason

function running(level: number = FEATURE_LEVEL) {
  const side = new ManagerSide(fileOf('/own'), { needsCopy: true }, level).start()
  return {
    side,
    copy: (node: number, model = NEXT) => side.submit(node, { do: 'file', digest: digestOf(model) }),
    load: (model = NEXT, node = 3) => lackingIn(side.submit(node, { do: 'replace', model }).reason),
  }
}

describe('a new model on a ring without authentication', () => {
  it('is refused, and stops nothing, until each node has the file', () => {
    const { side, copy, load } = running()
    copy(3)
    assert.equal(load(), 'n1, n2')
    copy(1)
    assert.deepEqual([load(), side.obey()], ['n2', []])
    copy(2)
    assert.equal(load(), undefined)
    assert.ok(side.obey().length > 0)
  })

  it('takes no standby out of service for a trial', () => {
    const request = { do: 'try-programs', id: 'a', model: NEXT, units: [], timeoutMs: 1000 } as const
    assert.equal(lackingIn(running().side.submit(3, request).reason), 'n1, n2')
  })

  it('needs the file on the nodes that it removes, and on those that it may add', () => {
    const { copy, load } = running()
    const moved = readModel(fileOf('/own', 'n3'))
    copy(3)
    assert.equal(load(moved), 'n1, n2, node id 3')
  })

  it('is accepted once the program of each agent has passed it', () => {
    const { load } = running()
    assert.deepEqual([load(NEXT, 1), load(NEXT, 2)], ['n2', undefined])
  })

  it('needs no file if it is unchanged, or on a node that has left', () => {
    const { side, copy, load } = running()
    assert.equal(load(readModel(fileOf('/own'))), undefined)
    side.submit(2, { do: 'leave' })
    side.lose(2)
    copy(1)
    assert.equal(load(), undefined)
  })

  it('replaces the stored one after a full stop only if it is the file of all its nodes', () => {
    for (const [editedBefore, starting, answers] of [
      [[], [3, 1, 2], ['n1, n2', 'n2', undefined]],
      [[1], [1], ['n2']],
      [[1, 2], [1], [undefined]],
    ] as const) {
      const { side, copy } = running()
      for (const each of [1, 2, 3]) copy(each, readModel(fileOf('/own')))
      for (const each of editedBefore) copy(each)
      for (const each of [1, 2]) side.submit(each, { do: 'leave' })
      side.manager.restarted()
      const start = (node: number) => lackingIn(side.submit(node, { do: 'load', model: NEXT, kind: 'file' }).reason)
      assert.deepEqual(starting.map(start), answers)
    }
  })

  it('is refused only by its sender at the feature level of version 0.5.0', () => {
    const { side, copy, load } = running(V0_5_LEVEL)
    copy(1)
    assert.equal(lackingIn(missingCopiesBeside(side.manager.state!, NEXT, { nodeId: 3, pid: 3 })), 'n2')
    assert.equal(load(), undefined)
  })

  it('is refused by its sender after the switch to level 9, until the agents have reported that they need no copy', () => {
    const lacking = (facts: { triesPrograms?: true }) => {
      const { manager } = new ManagerSide(fileOf('/own'), facts, FEATURE_LEVEL).start()
      return lackingIn(missingCopiesBeside(manager.state!, NEXT, { nodeId: 3, pid: 3 }))
    }
    assert.deepEqual([lacking({}), lacking({ triesPrograms: true })], ['n1, n2', undefined])
  })
})
