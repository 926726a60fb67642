// The rule for processes that have left a command's session. test/interop/shell-detached.test.ts runs real ones.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type CommandOutcome, reasonToStopDetached } from '../../../../src/cli/services/command-supervisor.js'

const FINISHED: readonly CommandOutcome[] = (['lock', 'job'] as const).flatMap(kind =>
  [0, 1, 143, 255].map(status => ({
    kind,
    exit: { status },
    stopsDetached: false,
    forwarded: [],
    loss: undefined,
  })),
)
const CAUSES: readonly [Partial<CommandOutcome>, string][] = [
  [{ kind: 'election' }, 'the leadership ends'],
  [{ stopsDetached: true }, '--stop-detached is set'],
  [{ forwarded: ['SIGWINCH', 'SIGHUP'] }, 'SIGHUP was forwarded'],
  [{ exit: { signal: 34 } }, 'signal 34 killed the command'],
  [{ loss: 'no quorum' }, 'no quorum'],
]

describe('processes that detach from a command run by corosync-services', () => {
  it('keep running if that command holds a lock or a job, and exits by itself with any exit code', () => {
    for (const outcome of FINISHED) assert.equal(reasonToStopDetached(outcome), undefined)
  })

  it('are stopped after a forwarded signal only if that signal terminates a process by default', () => {
    const reasonAfter = (...forwarded: NodeJS.Signals[]) => reasonToStopDetached({ ...FINISHED[0]!, forwarded })
    assert.equal(reasonAfter('SIGWINCH', 'SIGSTOP', 'SIGCONT'), undefined)
    for (const signal of ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'] as const)
      assert.equal(reasonAfter(signal), `${signal} was forwarded`)
  })

  it('are stopped if several reasons to stop them apply, and the first reason is reported', () => {
    for (let bits = 1; bits < 1 << CAUSES.length; bits++) {
      const causes = CAUSES.filter((_, i) => bits & (1 << i))
      const changes = Object.assign({}, ...causes.map(([change]) => change))
      for (const outcome of FINISHED) assert.equal(reasonToStopDetached({ ...outcome, ...changes }), causes[0]![1])
    }
  })
})
