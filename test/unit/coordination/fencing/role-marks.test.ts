// The marks of active processes in the replicated state.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  HOLDER_MARKS_MAX,
  markedCommand,
  placeMarkCommand,
  roleCommand,
} from '../../../../src/coordination/fencing/holder-marks.js'
import { type ActiveRole, ROLE_WORKS_MAX } from '../../../../src/coordination/fencing/role-marks.js'
import {
  CREDENTIALS_MAP,
  changesCredentials,
  clearCommand,
  expireEntriesCommand,
} from '../../../../src/coordination/maps/commands.js'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import { ConnectedMachine } from '../../../../src/coordination/state-machine/connections.js'
import { directCommand } from '../../../../src/coordination/state-machine/envelope.js'
import { FEATURE_LEVEL, RULE_LEVELS } from '../../../../src/replication/consensus/feature-rules.js'
import { ROLE_LOST, role } from '../../../support/coordination/roles.js'

const NO_CHANGE = expireEntriesCommand([])
const ignore = () => {}

function service(level = FEATURE_LEVEL) {
  const machine = new ConnectedMachine(new MapTable(ignore), { applied: ignore, left: ignore }, ignore)
  machine.featureLevelChanged(level)
  const apply = (command: Uint8Array) => machine.apply(directCommand(command), { nodeId: 1, pid: 1 })
  return {
    machine,
    apply,
    claim: (mark: string, roles: ActiveRole[], challenge = '') =>
      apply(roleCommand('claim', { mark, roles, challenge }, NO_CHANGE)),
    challenge: (challenge: string, challenger: ActiveRole) =>
      apply(roleCommand('challenge', { mark: '@', roles: [challenger], challenge }, NO_CHANGE)),
    write: (...ids: string[]) => apply(markedCommand(ids, clearCommand('m'))),
  }
}

describe('the mark of an active process', () => {
  it('ends with the claim of its successor, and cannot be claimed again', () => {
    const { claim, write } = service()
    claim('@a', [role('a', 5)])
    write('@a')
    claim('@b', [role('b', 9)])
    assert.throws(() => write('@a'), ROLE_LOST)
    assert.throws(() => claim('@a', [role('a', 5)]), ROLE_LOST)
    write('@b')
  })

  it('ends with any of its roles, and leaves the marks of other work', () => {
    const { claim, write } = service()
    const second = role('a', 6, { work: 'second' })
    claim('@a', [role('a', 5), second])
    claim('@c', [role('c', 1, { work: 'third' })])
    claim('@b', [role('b', 9)])
    assert.throws(() => write('@a'), ROLE_LOST)
    claim('@a2', [second])
    for (const mark of ['@a2', '@b', '@c']) write(mark)
  })

  it('stays if the new active process lists its holder as a peer', () => {
    const { claim, write } = service()
    claim('@a', [role('a', 5)])
    claim('@b', [role('b', 6, { peers: ['a'] })])
    claim('@d', [role('d', 9, { peers: ['a', 'c'] })])
    claim('@c', [role('c', 7, { peers: ['a', 'b'] })])
    for (const mark of ['@a', '@c', '@d']) write(mark)
    assert.throws(() => write('@b'), ROLE_LOST)
    assert.throws(() => claim('@b', [role('b', 6, { peers: ['a'] })]), ROLE_LOST)
  })

  it('is not claimed again by an earlier process of a peer', () => {
    const { claim, write } = service()
    claim('@a2', [role('a', 30)])
    claim('@b', [role('b', 40, { peers: ['a'] })])
    assert.throws(() => claim('@a', [role('a', 10)]), ROLE_LOST)
    write('@a2')
  })

  it('is replaced after one challenge, although the holders of other work challenge at the same time', () => {
    const { claim, challenge } = service()
    const roles = ['1', '2', '3'].map(work => role(work, 1, { work }))
    claim(
      '@a',
      roles.map(each => ({ ...each, origin: 'lost' })),
    )
    for (const each of roles) challenge(each.work, each)
    for (const each of roles) claim(`@${each.work}`, [each], each.work)
  })

  for (const [condition, conflicting] of [
    ['a lower number', role('b', 3)],
    ['the same number', role('b', 5)],
    ['a number of another state of the manager', role('b', 9, { origin: 'other' })],
  ] as const) {
    it(`is replaced by a role with ${condition} only after a challenge`, () => {
      const { claim, challenge, write } = service()
      claim('@a', [role('a', 5)])
      challenge('x', conflicting)
      challenge('z', role('c', 1))
      for (const id of ['', 'y']) assert.throws(() => claim('@b', [conflicting], id), ROLE_LOST)
      write('@a')
      claim('@b', [conflicting], 'x')
      write('@b')
      assert.throws(() => write('@a'), ROLE_LOST)
    })
  }

  it('is not replaced with a challenge from before its own claim', () => {
    const { claim, challenge } = service()
    claim('@a', [role('a', 5)])
    challenge('x', role('a', 5))
    claim('@b', [role('b', 9)])
    assert.throws(() => claim('@a', [role('a', 5)], 'x'), ROLE_LOST)
  })

  it('outlasts a snapshot, a restart of all replicas and the eviction of the marks of locks, but not a restore', () => {
    const [first, second] = [service(), service()]
    first.claim('@b', [role('b', 9)])
    first.challenge('x', role('c', 1))
    for (let i = 0; i <= HOLDER_MARKS_MAX; i++)
      first.apply(placeMarkCommand({ key: `${i}`, id: `${i}`, isShared: false }))
    second.machine.restore(first.machine.snapshot())
    assert.deepEqual(second.machine.snapshot(), first.machine.snapshot())
    const members = [{ nodeId: 1, pid: 2 }]
    second.machine.membersChanged({ members, left: [], joined: members })
    second.write('@b')
    assert.throws(() => second.claim('@a', [role('a', 5)]), ROLE_LOST)
    second.machine.prepareRestore(0)
    assert.throws(() => second.write('@b'), ROLE_LOST)
  })

  it('is forgotten with the oldest activation beyond the limit', () => {
    const { claim, write } = service()
    claim('@a', [role('a', 1)])
    const others = Array.from({ length: ROLE_WORKS_MAX }, (_, i) => role('b', 2, { work: `${i}` }))
    claim('@b', others.slice(1))
    write('@a')
    claim('@b', others)
    assert.throws(() => write('@a'), ROLE_LOST)
    write('@b')
  })

  it('is told from a lost mark of a lock in the same write', () => {
    const { claim, write } = service()
    claim('@a', [role('a', 5)])
    assert.throws(() => write('lock', '@a'), { condition: 'mark_lost' })
    assert.throws(() => write('lock', '@b'), { condition: 'role_lost' })
  })

  it('cannot be claimed below its feature level, or with invalid names', () => {
    assert.throws(() => service(RULE_LEVELS.roleMarks - 1).claim('@a', [role('a', 5)]), RangeError)
    const { claim, challenge } = service()
    assert.throws(() => claim('a', [role('a', 5)]), RangeError)
    assert.throws(() => claim('@a', []), RangeError)
    assert.throws(() => claim('@a', [role('a'.repeat(23), 5)]), RangeError)
    for (const id of ['', 'x'.repeat(23)]) assert.throws(() => challenge(id, role('a', 5)), RangeError)
  })

  it('hides no change of the credentials in its claim', () => {
    const claim = { mark: '@a', roles: [role('a', 5)], challenge: '' }
    assert.ok(changesCredentials(roleCommand('claim', claim, clearCommand(CREDENTIALS_MAP))))
  })
})
