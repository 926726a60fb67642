// Processes that are watched from outside.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { ProcessEnd, type ProcessOutcome } from '../../../../../src/failover/agent/processes/process-table.js'
import { ProcessWatches } from '../../../../../src/failover/agent/registration/component-processes.js'
import { Child } from '../../../../support/processes/child.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { unless } from '../../../../support/requirements.js'

const { ZERO_EXIT, NON_ZERO_EXIT, ABNORMAL_END } = ProcessEnd
const ALL = ZERO_EXIT | NON_ZERO_EXIT | ABNORMAL_END

describe("passive monitoring of a component's process", { timeout: 240_000 }, () => {
  const children: Child[] = []
  /** The grandchild processes, which outlive the children. */
  const inners: number[] = []
  const failed: number[] = []
  const outcomes = new Map<number, ProcessOutcome>()
  const watches = new ProcessWatches(
    SYSTEM_HOST,
    ({ pid }) => failed.push(pid),
    (_, pid) => outcomes.get(pid),
  )
  const watch = (pid: number, ends: number, depth = 0) =>
    watches.start({ component: 'c', pid, depth, ends, recovery: 'component_restart' })
  const start = async (script: string) => {
    const child = new Child('/bin/sh', ['-c', script])
    children.push(child)
    await child.until(/ready/)
    const inner = Number(/ready (\d+)/.exec(child.stdout)?.[1] ?? 0)
    if (inner > 0) inners.push(inner)
    return { child, pid: child.process.pid!, inner }
  }
  /** Terminates the child, and returns the failures that are reported. */
  const failuresAfter = async (child: Child) => {
    child.kill('SIGTERM')
    await child.ended
    watches.look()
    return failed.splice(0)
  }
  const untilFailure = () =>
    eventually(() => {
      watches.look()
      return failed.length > 0
    })

  afterEach(async () => {
    watches.forget('c')
    for (const inner of inners.splice(0)) {
      try {
        process.kill(inner, 'SIGKILL')
      } catch {
        // The test has already killed it.
      }
    }
    for (const child of children.splice(0)) await child.stop()
    failed.length = 0
  })

  it('reports only the kinds of exit that it was asked to treat as errors', { skip: unless('linux') }, async () => {
    for (const [outcome, end] of [
      [0, ZERO_EXIT],
      [1, NON_ZERO_EXIT],
      ['ended by SIGTERM', ABNORMAL_END],
    ] as const) {
      for (const [ends, isError] of [
        [end, true],
        [ALL & ~end, false],
      ] as const) {
        const { child, pid } = await start('echo ready; exec sleep 1000')
        outcomes.set(pid, outcome)
        assert.equal(watch(pid, ends), true)
        watches.look()
        assert.deepEqual(failed, [])
        assert.deepEqual(await failuresAfter(child), isError ? [pid] : [])
      }
    }
  })

  it('treats an exit with an unknown status as an error', { skip: unless('linux') }, async () => {
    const { child, pid } = await start('echo ready; exec sleep 1000')
    watch(pid, ZERO_EXIT)
    assert.deepEqual(await failuresAfter(child), [pid])
    assert.equal(watches.has('c'), false)
  })

  it('reads the exit status of a zombie process', { skip: unless('linux') }, async () => {
    // The shell has replaced itself by a program that does not wait for its child.
    const { pid, inner } = await start('sleep 1000 & echo ready $!; exec sleep 1000')
    assert.notEqual(inner, pid)
    watch(inner, ABNORMAL_END)
    process.kill(inner, 'SIGKILL')
    await untilFailure()
    assert.deepEqual(failed, [inner])
  })

  it('finds descendants down to the requested depth', { skip: unless('linux') }, async () => {
    const { pid, inner } = await start('sleep 1000 & echo ready $!; wait; exec sleep 1000')
    for (const [depth, expected] of [
      [0, []],
      [1, [pid]],
    ] as const) {
      watches.forget('c')
      watch(pid, ALL, depth)
      watches.look()
      if (depth === 0) continue
      process.kill(inner, 'SIGKILL')
      await untilFailure()
      assert.deepEqual(failed, expected)
    }
  })

  it('can be stopped for one process, for its descendants, or for some kinds of exit', {
    skip: unless('linux'),
  }, async () => {
    const { child, pid } = await start('sleep 1000 & echo ready $!; wait')
    watch(pid, ALL, -1)
    watches.look()
    assert.equal(watches.stop('c', 1, false, ALL), false)
    assert.equal(watches.stop('other', undefined, true, ALL), false)
    assert.equal(watches.stop('c', pid, false, ALL), true)
    assert.equal(watches.has('c'), true)
    assert.equal(watches.stop('c', pid, true, ALL & ~ABNORMAL_END), true)
    assert.equal(watches.has('c'), true)
    assert.equal(watches.stop('c', undefined, true, ABNORMAL_END), true)
    assert.equal(watches.has('c'), false)
    child.kill('SIGTERM')
    watches.look()
    assert.deepEqual(failed, [])
  })

  it('is refused for a process that does not exist', () => {
    assert.equal(watch(2 ** 30, ALL), false)
  })
})
