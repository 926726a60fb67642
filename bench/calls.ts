// Times the calls that the other benchmarks leave out, each on a small and a large input, beside the system that a
// user would pick instead. Both sides run at once, and take turns. Each row is printed to stderr when it is measured.

import { Site } from './calls/clusters.js'
import { measureMaps } from './calls/maps.js'
import { measureMessaging } from './calls/messaging.js'
import { measurePrograms } from './calls/programs.js'
import { measureRestarts } from './calls/restarts.js'
import { Rows } from './calls/rows.js'
import { choices, refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, peerBlocker } from './store.js'

const GROUPS = {
  maps: { measure: measureMaps, needs: ['etcd'] },
  restarts: { measure: measureRestarts, needs: ['etcd', 'etcdctl', 'etcdutl'] },
  messaging: { measure: measureMessaging, needs: ['nats-server'] },
  programs: { measure: measurePrograms, needs: ['python3'] },
} as const
const NAMES = Object.keys(GROUPS) as (keyof typeof GROUPS)[]

const options = readOptions({
  only: { type: 'string', default: NAMES.join() },
  /** Divides all sizes and durations, for a trial. */
  divide: { type: 'string', default: '1' },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const [names, divisor] = [choices('only', options.only, NAMES), wholeNumber('divide', options.divide, 1)]
const blocker = peerBlocker(names.flatMap(name => GROUPS[name].needs))
if (blocker !== undefined) refuse(blocker)
checkDirectory(options.directory)
await expectQuiet(options.write)

for (const name of names) {
  const [rows, site] = [new Rows(divisor), new Site(options.directory)]
  const interrupt = (): Promise<never> => site.close().then(() => process.exit(1))
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  await GROUPS[name].measure(rows, site).finally(() => site.close())
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
  console.log(`${rows.table}\n`)
  if (options.write) recordTable(`calls-${name}`, 'the time of one operation, both sides in turns', rows.table)
}
