// Measures a daemon's resource use, idle and under load, on two three-node rings with default timers: one of ours and
// one of C daemons. Prints idle CPU time, resident memory, and the ratios to C. Needs root for namespaces. --seconds
// sets the length of the idle measurement (default 40). --write records the table in docs/reference/measurements.md.

import { fileURLToPath } from 'node:url'
import { installCpgload } from '../test/support/testbed/peers.js'
import { interopSkipReason, pause, Testbed, until } from '../test/support/testbed/testbed.js'
import { besideGoal, MEMORY_GOAL } from './goals.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { processorSeconds, residentMegabytes } from './readings.js'
import { recordTable } from './record.js'

const FORMATION_MS = 30_000
/** Wait for JIT compilation and garbage collection after ring formation, which are not idle cost. */
const SETTLING_MS = 20_000
/** The load: one client on one node sends as fast as the ring accepts. */
const LOAD = ['flood', '-s', '1024', '-t', '5']

const options = readOptions({ seconds: { type: 'string', default: '40' }, write: { type: 'boolean', default: false } })
const seconds = Number(options.seconds)
const blocker = interopSkipReason()
if (blocker) {
  console.error(blocker)
  process.exit(2)
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

const daemons = { ours: fileURLToPath(new URL('../../bin/corosync', import.meta.url)), C: 'corosync' }
const rings: Testbed[] = []
try {
  for (const daemon of Object.values(daemons)) {
    const testbed = await Testbed.create({ hosts: 3 })
    rings.push(testbed)
    testbed.configure({ transport: 'udpu' })
    for (const host of testbed.hosts) host.start([daemon])
    await until('a ring of three', FORMATION_MS, async () => {
      const joined = await Promise.all(testbed.hosts.map(host => host.joinedNodes()))
      return joined.every(nodes => nodes.length === 3) ? true : undefined
    })
  }
  await pause(SETTLING_MS)
  const pids = rings.map(testbed => testbed.hosts.map(host => host.daemon!.pid()))
  const before = pids.map(ring => ring.map(processorSeconds))
  await pause(seconds * 1000)
  const shares = pids.map((ring, i) => ring.map((pid, j) => (processorSeconds(pid) - before[i]![j]!) / seconds))
  const memory = pids.map(ring => ring.map(residentMegabytes))
  for (const testbed of rings) {
    const { code, stderr } = await testbed.host(3).run(installCpgload(testbed.directory), LOAD, 60_000)
    if (code !== 0) throw new Error(`cpgload: exit ${code}: ${stderr}`)
  }
  const loaded = pids.map(ring => ring.map(residentMegabytes))
  const rows = Object.keys(daemons).map((name, i) => [
    name,
    `${(mean(shares[i]!) * 100).toFixed(2)} %`,
    `${mean(memory[i]!).toFixed(0)} MB`,
    besideGoal(mean(loaded[i]!), name === 'ours' ? MEMORY_GOAL : {}, `${mean(loaded[i]!).toFixed(0)} MB`),
  ])
  const ratio = (values: readonly number[][]) => (mean(values[0]!) / mean(values[1]!)).toFixed(1)
  rows.push(['ours/C', ratio(shares), ratio(memory), ratio(loaded)])
  const table = markdownTable(['daemon', 'idle, share of a core', 'idle, memory', 'after load, memory'], rows)
  console.log(table)
  if (options.write) recordTable('idle', `means of three daemons, ${seconds} s idle`, table)
} finally {
  for (const testbed of rings) await testbed.down()
}
