// Runs a command line of corosync-sim in this process, because each start loads and compiles the simulator.

import assert from 'node:assert/strict'
import { simulatorStatus } from '../../../src/cli/sim/corosync-sim.js'

/** `stderr` has the error message, but no progress reports. */
export async function simulate(...args: readonly string[]) {
  const lines: string[] = []
  const errors: string[] = []
  const status = await simulatorStatus(
    args,
    text => errors.push(text),
    line => lines.push(`${line}\n`),
  )
  return { status, stdout: lines.join(''), stderr: errors.join('') }
}

/** Returns the error message of a command line that must be refused. */
export async function refusalOf(args: readonly string[]): Promise<string> {
  const { status, stderr } = await simulate(...args)
  assert.equal(status, 2, args.join(' '))
  return stderr
}
