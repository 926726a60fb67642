// Measures the run time of the tools against a running daemon, as a multiple of `node -e 0`, alternating within one
// run. Needs root for a namespace. --write records the table in docs/reference/measurements.md.

import { fileURLToPath } from 'node:url'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'
import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { besideGoal, TOOL_GOAL } from './goals.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const options = readOptions({ rounds: { type: 'string', default: '31' }, write: { type: 'boolean', default: false } })

const tool = (name: string) => fileURLToPath(new URL(`../../bin/${name}`, import.meta.url))
const COMMANDS: readonly (readonly [title: string, args: readonly string[]])[] = [
  ['node -e 0', ['-e', '0']],
  ['corosync-cmapctl -b', [tool('corosync-cmapctl'), '-b']],
  ['corosync-quorumtool -s', [tool('corosync-quorumtool'), '-s']],
  ['corosync-cfgtool -s', [tool('corosync-cfgtool'), '-s']],
  ['corosync-cpgtool', [tool('corosync-cpgtool')]],
  ['corosync-explain quorum', [tool('corosync-explain'), 'quorum']],
]

/** The timer runs inside the host's namespace, so that entering it is not measured. */
const TIMER = `
const { spawnSync } = require('node:child_process')
const began = performance.now()
const { status, stderr } = spawnSync(process.execPath, process.argv.slice(1), { encoding: 'utf8' })
const ms = performance.now() - began
if (status !== 0) throw new Error('exit ' + status + ' ' + stderr)
console.log(ms)`

const blocker = interopSkipReason()
if (blocker) throw new Error(blocker)

const cluster = await ServiceCluster.form(['ours'])
try {
  const times = COMMANDS.map((): number[] => [])
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const [i, [title, args]] of COMMANDS.entries()) {
      const { code, stdout, stderr } = await cluster.host(1).run(process.execPath, ['-e', TIMER, '--', ...args])
      if (code !== 0) throw new Error(`${title}: ${stderr}`)
      times[i]!.push(Number(stdout))
    }
  }
  const bare = median(times[0]!)
  const rows = COMMANDS.map(([title], i) => {
    const ms = median(times[i]!)
    return [`\`${title}\``, ms.toFixed(0), i === 0 ? '1' : besideGoal(ms / bare, TOOL_GOAL)]
  })
  const table = markdownTable(['command', 'ms', 'times `node -e 0`'], rows)
  console.log(table)
  if (options.write) recordTable('tools', `medians of ${options.rounds} rounds in turns, one node over udpu`, table)
} finally {
  await cluster.down()
}
