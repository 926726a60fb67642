// The testbed leaves nothing behind, however its user ends.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { isStopped } from '../support/processes/stopped.js'
import { HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

const MODULE = new URL('../support/testbed/testbed.js', import.meta.url).href
const TIMEOUT_MS = 30_000
/** Prints the process id of the wrapper of a program that freezes itself. */
const USER = `
  import { Testbed } from '${MODULE}'
  const testbed = await Testbed.create({ hosts: 1 })
  console.log(testbed.host(1).spawn('sh', ['-c', 'kill -STOP $$']).child.pid)`

function hasEnded(pid: number): boolean {
  try {
    return /\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return true
  }
}

describe('the network namespace testbed', { skip: interopSkip() }, () => {
  it('leaves no wrapper process of a frozen program behind when the test process is killed', async t => {
    const user = new HostProcess(spawn(process.execPath, ['--input-type=module', '-e', USER]), 'itself')
    t.after(() => user.signal('SIGKILL'))
    const wrapper = await until(
      'the wrapper',
      TIMEOUT_MS,
      () => Number(user.stdout) || undefined,
      () => user.stderr,
    )
    t.after(() => void (hasEnded(wrapper) || process.kill(wrapper, 'SIGKILL')))
    await until('the program to freeze', TIMEOUT_MS, () => isStopped(wrapper) || undefined)

    user.signal('SIGKILL')
    assert.ok(await until('the wrapper to end', TIMEOUT_MS, () => hasEnded(wrapper) || undefined))
  })
})
