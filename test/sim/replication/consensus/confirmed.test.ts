// Replicas whose process group cannot say what is safe: what they send to find out, and those that do not take part.
import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { ViewMessage } from '../../../../src/replication/consensus/confirmed/messages.js'
import { GroupMessage } from '../../../../src/replication/consensus/messages.js'
import { ReplicaStage } from '../../../support/replication/replica-stage.js'
import { VIEW_HISTORIES } from '../../../support/replication/view-histories.js'
import { TEST_SEED } from '../../../support/seed.js'

const REPLICAS = 16

describe('replicas that confirm delivery with explicit messages', () => {
  beforeEach(() => {
    ReplicaStage.delivery = 'agreed'
  })
  afterEach(() => {
    ReplicaStage.delivery = 'direct'
  })

  for (const [name, play] of Object.entries(VIEW_HISTORIES))
    it(`lose no acknowledged command when ${name}`, () => play(TEST_SEED, 150))

  it('do not wait for a paused process, and readmit it', () => {
    const stage = new ReplicaStage(3).submit(1, 'a').stop(3).submit(1, 'b').settle()
    assert.deepEqual(stage.shown, ['1 2: a b', '3: a'])
    stage.stop(3, false).settle()
    assert.deepEqual(stage.shown, ['1 2 3: a b'])
  })

  it('readmit a paused process once it has read its backlog', () => {
    const stage = new ReplicaStage(3).submit(1, 'a').stop(3).settle()
    const { inbox } = stage.program(3)
    for (let i = 0; i < 500; i++) stage.program(1).submit(`${i}`)
    while (stage.program(1).core.pending.count > 0) stage.settle()
    assert.ok(inbox.length > 1000)
    stage.stop(3, false).until(() => stage.program(1).core.group.members.length === 3)
    assert.ok(inbox.length < 100, `${inbox.length} events are still to be read`)
  })

  it('do not wait for a group member that never sends anything', () => {
    const stage = new ReplicaStage(3).submit(1, 'a').listen(2, 7).submit(1, 'b')
    assert.equal(stage.program(1).content.index, stage.program(3).content.index)
    stage.rings([1, 2, 3]).submit(1, 'c').settle()
    assert.deepEqual(stage.shown, ['1 2 3: a b c', '2/7: nothing, waits'])
  })

  it('batch their confirmations, and send none while idle', () => {
    const stage = new ReplicaStage(REPLICAS)
    const count = () => stage.sent.get(ViewMessage.CONFIRM) ?? 0
    const before = count()
    stage.settle()
    assert.equal(count(), before)
    for (let node = 1; node <= REPLICAS; node++) stage.program(node).submit(`${node}`)
    stage.settle()
    assert.equal(stage.shown.length, 1)
    const sent = count() - before
    assert.ok(sent >= REPLICAS && sent <= 4 * REPLICAS, `${sent} confirmations for ${REPLICAS} commands`)
  })

  it('send no confirmations if there is only one replica', () => {
    const stage = new ReplicaStage(1).submit(1, 'a')
    assert.deepEqual(stage.shown, ['1: a'])
    assert.equal(stage.sent.get(ViewMessage.CONFIRM), undefined)
  })

  it('keep committing while another replica joins', () => {
    const stage = new ReplicaStage(3).kill(3).submit(1, 'a')
    const before = stage.sent.get(GroupMessage.OPEN)
    stage.start(3)
    assert.deepEqual(stage.shown, ['1 2 3: a'])
    assert.equal(stage.sent.get(GroupMessage.OPEN), before)
  })
})
