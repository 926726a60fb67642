// Tests replicated state under faults on real processes: embedded nodes, clients of our daemon, and C daemons in one
// ring of network namespaces. Cables are pulled and processes are killed or frozen while clients make calls, and then
// every result is checked. No acknowledged command may be lost, and no read may go back in time. Needs root.

import { mkdirSync } from 'node:fs'
import { ReplicaCluster, type ReplicaHostKind } from '../test/support/replication/replica-process-cluster.js'
import { raiseStorm } from '../test/support/replication/replica-process-faults.js'
import { SHORT_TIMERS } from '../test/support/testbed/combination.js'
import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { readOptions } from './options.js'

const options = readOptions({
  faults: { type: 'string', default: '200' },
  seed: { type: 'string', default: String(Date.now() % 1_000_000) },
  hosts: { type: 'string', default: 'inside,inside,client,c client,c client' },
  transport: { type: 'string', default: 'udpu' },
  /** The state is on disk, and any number of programs may be killed at a time. */
  fsync: { type: 'boolean', default: false },
  /** A directory for the processes' records, which is kept after the run. */
  records: { type: 'string' },
})

const blocker = interopSkipReason()
if (blocker) {
  console.error(blocker)
  process.exit(2)
}

const say = (line: string): void => console.log(`${new Date().toISOString()} ${line}`)
const { records, fsync: isOnDisk } = options
if (records !== undefined) mkdirSync(records, { recursive: true })
const transport = options.transport as 'udpu' | 'udp' | 'knet'
const kinds = options.hosts.split(',') as ReplicaHostKind[]
say(
  `seed ${options.seed}: ${options.faults} faults over ${transport} on ${kinds.join(', ')}${isOnDisk ? ', state on disk' : ''}`,
)
const cluster = await ReplicaCluster.create(kinds, { transport, totem: SHORT_TIMERS }, { isOnDisk, records })
try {
  await raiseStorm(cluster, { seed: Number(options.seed), count: Number(options.faults), say })
  const checkResult = await cluster.verify()
  console.log(checkResult)
  if (checkResult.violations.length > 0) process.exitCode = 1
} finally {
  await cluster.testbed.down()
}
