// Runs a command line that corosync-sim must refuse. It runs in this process, because each start loads the simulator.

import assert from 'node:assert/strict'
import { simulatorStatus } from '../../../src/cli/sim/corosync-sim.js'

/** Returns the error message. */
export async function refusalOf(args: readonly string[]): Promise<string> {
  const written: string[] = []
  assert.equal(await simulatorStatus(args, text => written.push(text)), 2, args.join(' '))
  return written.join('')
}
