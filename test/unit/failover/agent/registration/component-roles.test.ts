// When a client of the agent holds an active role, and when its responses are sent.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ConnectionLostError } from '../../../../../src/connection/core/errors.js'
import { ProcessRoles } from '../../../../../src/coordination/fencing/process-roles.js'
import type { ComponentCall } from '../../../../../src/failover/agent/registration/component-frames.js'
import { ComponentRoles } from '../../../../../src/failover/agent/registration/component-roles.js'
import { role } from '../../../../support/coordination/roles.js'

const work = { instance: 'safSi=s,safApp=a', part: 'p', attributes: {} }
const SET = { call: 'set', work, isKnown: true, activeName: '', transition: 'new', standbyRank: 0 } as const

function activeClient(request = async () => ({ isActive: true })) {
  const process = new ProcessRoles()
  const roles = new ComponentRoles(process, request)
  const sent: string[] = []
  roles.called(1, 'c', { ...SET, to: 'active', role: role('c', 1) })
  let commit!: () => void
  process.track(new Promise<void>(resolve => (commit = resolve)))
  return {
    ...{ process, roles, sent, commit },
    answer: (invocation: number, kind: 'answer' | 'quiesced' = 'answer', error?: string) =>
      roles.answer({ kind, invocation, ...(error && { error }) }, () => sent.push(`${kind} ${invocation}`)),
  }
}

describe('a component with a write in flight', () => {
  for (const [name, call, keepsRole] of [
    ['quiesced', { ...SET, to: 'quiesced' }, false],
    ['remove', { call: 'remove', work }, false],
    ['terminate', { call: 'terminate' }, true],
  ] as [string, ComponentCall, boolean][]) {
    it(`confirms ${name} when that write has a result, and health checks at once`, async () => {
      const { process, roles, sent, commit, answer } = activeClient()
      roles.called(2, 'c', call)
      roles.called(3, 'c', { call: 'healthcheck', key: '' })
      for (const invocation of [1, 2, 3]) answer(invocation)
      roles.afterAnswers(() => sent.push('close'))
      await nextTurn()
      assert.deepEqual([sent, process.tenure?.roles.length], [['answer 1', 'answer 3'], 1])
      commit()
      await nextTurn()
      assert.deepEqual([sent.slice(2), process.tenure !== undefined], [['answer 2', 'close'], keepsRole])
    })
  }

  it('keeps its role until it has finished quiescing', async () => {
    const { process, roles, sent, commit, answer } = activeClient()
    roles.called(2, 'c', { ...SET, to: 'quiescing' })
    answer(2)
    commit()
    await nextTurn()
    assert.notEqual(process.tenure, undefined)
    answer(2, 'quiesced')
    assert.deepEqual([sent, process.tenure], [['answer 2', 'quiesced 2'], undefined])
  })

  it('keeps its role if it fails to give it up', () => {
    const { process, roles, sent, answer } = activeClient()
    roles.called(2, 'c', { ...SET, to: 'quiesced' })
    answer(2, 'answer', 'failed')
    assert.deepEqual([sent, process.tenure?.roles.length], [['answer 2'], 1])
  })

  it('is not confirmed as active without its agent', async () => {
    assert.equal(await activeClient().process.tenure!.confirm(), true)
    const { process } = activeClient(() => Promise.reject(new ConnectionLostError('gone')))
    assert.equal(await process.tenure!.confirm(), false)
  })
})
