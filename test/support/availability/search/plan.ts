// The bounds of the search, as lists of scenarios. A scenario is written as `SERVICE/FENCING/FAULT,FAULT...`. A fault
// is a name from faults.ts, with `@n1` for one node; `A|B` is a choice, and `any` is every common fault of n1 and n2.
// `FENCING@8` selects a cluster of 0.5.0 at feature level 8.

import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import type { Scenario } from './explore.js'
import { COMMON_FAULTS, FAULTS } from './faults.js'
import { type Fencing, NODES, SERVICES, type ServiceName } from './services.js'

const FENCINGS: readonly Fencing[] = ['none', 'undeclared', 'fence', 'watchdog']
const OLDER_LEVELS = [`${V0_5_LEVEL}`]
const SERVICE_NAMES = Object.keys(SERVICES) as ServiceName[]
/** n1 is active first, and n2 is its standby. */
const ANY = COMMON_FAULTS.flatMap(({ name }) => [`${name}@n1`, `${name}@n2`])
const FAULT_NAMES = FAULTS.flatMap(({ name }) => [name, ...NODES.map(node => `${name}@${node}`)])

function choose<Name extends string>(text: string, known: readonly Name[], any = known): readonly Name[] {
  if (text === 'any') return any
  const names = text.split('|') as Name[]
  for (const name of names)
    if (!known.includes(name))
      throw new RangeError(`'${name}' is none of: ${known.filter(each => !each.includes('@')).join(', ')}`)
  return names
}

/** With `/safety` at its end, the text also generates the manual's exceptions. Throws a RangeError if it is invalid. */
export function scenariosOf(text: string): readonly Scenario[] {
  const [services = '', cluster = '', list = '', verdict] = text.split('/')
  const [fencings = '', older] = cluster.split('@')
  const levels = older === undefined ? [FEATURE_LEVEL] : choose(older, OLDER_LEVELS).map(Number)
  const faults = list.split(',').map(each => choose(each, FAULT_NAMES, ANY))
  const isSafetyOnly = verdict !== undefined && choose(verdict, ['safety']).length > 0
  return choose(services, SERVICE_NAMES).flatMap(service =>
    choose(fencings, FENCINGS).flatMap(fencing =>
      levels.map(level => ({ service, fencing, level, faults, isSafetyOnly })),
    ),
  )
}

export function nameOf({ service, fencing, level, faults, isSafetyOnly }: Scenario): string {
  const cluster = level === FEATURE_LEVEL ? fencing : `${fencing}@${level}`
  return `${service}/${cluster}/${faults.map(names => (names === ANY ? 'any' : names.join('|')))}${isSafetyOnly ? '/safety' : ''}`
}

/** Each fault of these sequences comes at every step, or not at all. */
const SEQUENCES = [
  'redis-grep|no-probe|nginx/none/restart by hand@n1,busy@n1,swap,busy@n1',
  'redis-grep/fence|watchdog/restart by hand@n1,busy@n1',
  'redis-grep/none/restart by hand@n1,agent and guard die@n1,busy@n1',
  'redis-grep|no-probe/none/restart by hand@n1,swap,agent dies@n1,busy@n1',
  'redis-grep/none/restart by hand@n1,hung@n1,busy@n1',
  'redis-grep|redis-e/none/maintenance,restart by hand@n1,busy@n1,busy@n1',
  'redis-grep|postgres-codes|ocf/none/maintenance,restart by hand@n1,crash@n1',
  'redis-grep/fence/maintenance,crash@n1',
  'postgres|mount|container-codes|run-probed/fence|watchdog/maintenance,crash@n1,misconfigured@n1',
  'postgres/fence/maintenance,crash@n1,misconfigured@n1,agent dies@n1',
  'postgres/fence/maintenance,restart by hand@n1,misconfigured@n1',
  'docker/none/crash@n1,late repair@n1',
  'run-monitor/fence/copy warning@n2,swap',
  'run-monitor/fence/copy warning@n2,power loss@n2,crash@n1',
  'redis-grep|postgres/fence/swap,misconfigured@n2',
  'redis-grep|docker/none/misconfigured@n1,agent dies@n1',
  'redis-grep|docker/none/agent and guard die@n1,agent dies@n1',
  'redis-grep|docker/none/partition@n1,agent dies@n1',
  'redis-grep|docker/none/start fails after the launch@n1,misconfigured@n1',
  'redis-grep|docker|no-probe/none/swap,agent and guard die@n1',
  'redis-grep|container-codes/none/agent dies@n2,monitor hangs@n2,agent dies@n2,swap',
  'docker/none/crash@n1,monitor fails@n1,repair@n1,stop fails@n1',
  'docker/none/crash@n1,run record deleted@n1',
  'docker/fence/misconfigured@n1,fence fails@n1',
  'helper/none/helper exits@n1,misconfigured@n1',
  'container|container-codes|ocf|systemd/none/swap,stop returns early@n1,busy@n1',
  'container|ocf|no-monitor|no-probe/none/swap,stop fails@n1,repair@n1',
  'container|ocf/watchdog/swap,stop hangs@n1',
  'container|ocf/none/swap,stop returns early@n1,monitor hangs@n1',
  'container/none/swap,stop returns early@n1,monitor ends with 137@n1',
  ...['124', '126', '137', '255', 'SIGKILL', 'spawn ENOENT'].map(
    result => `container/none/agent dies@n2,monitor ends with ${result}@n2`,
  ),
  'ocf/none/agent dies@n2,monitor ends with 190@n2,copy by hand@n2',
  'ocf/none/lock@n3,agent dies@n2,misconfigured@n2,swap',
  'no-monitor|run-cleanup/none/agent dies@n1,stop fails@n1,stop by hand@n1,repair@n1',
  'redis-grep/none/crash@n1',
  'mount|run/undeclared/partition@n1,stop fails@n1',
  'redis-grep/none/restart by hand@n1,swap,late event@n1',
  'docker/none/maintenance,agent and guard die@n1,late event@n1',
  'redis-grep/none/restart by hand@n1,swap,stop returns early@n1,agent and guard die@n1',
  'no-probe/none/restart by hand@n1,agent and guard die@n1',
  'redis-grep/none/crash@n1,agent and guard die@n1,monitor hangs@n1',
  'redis-grep/none/crash@n1,monitor hangs@n1,start fails@n1',
  'systemd/none/swap,stop returns early@n1,monitor hangs@n1',
  'container-codes/none/copy by hand@n2,partition@n2,misconfigured@n2',
  'remote/none/swap,slow probe@n3',
  'remote/none/monitor hangs@n2,monitor is missing@n2/safety',
  'remote/none/agent dies@n2,monitor is missing@n2/safety',
  'redis-e/none/restart by hand@n1,swap,stop fails@n1,busy@n1',
  'redis-grep/none/restart by hand@n1,swap,monitor hangs@n1',
  'redis-grep/none/restart by hand@n1,swap,stop fails@n1,busy@n1',
  'mount/none/swap,stop returns early@n1',
  'run-monitor|run-cleanup/none/maintenance,crash@n1',
  'container/none/copy by hand@n2,monitor hangs@n2,monitor is missing@n2/safety',
  'ocf/none/agent dies@n2,not installed@n2',
  'ocf/none/agent dies@n2,monitor fails@n2,misconfigured@n2',
  'ocf/none/agent dies@n2,misconfigured@n2,monitor hangs@n2',
  'container|container-codes/none/copy by hand@n2,swap,stop returns early@n2',
  'container/none/copy by hand@n2,crash@n2,monitor is missing@n2',
  'container/none/copy by hand@n2,monitor hangs@n2,crash@n2,swap',
  'docker/none/copy by hand@n2,agent dies@n2,stop fails@n2,crash@n2/safety',
  'container/none/agent and guard die@n1,agent dies@n1',
  'docker/none/crash@n1,stop by hand@n1,misconfigured@n1,repair@n1',
  'redis-grep/none/monitor hangs@n1,misconfigured@n1',
  'redis-grep/none/restart by hand@n1,swap,stop returns early@n1,busy@n1',
  'nginx/none/restart by hand@n1,agent and guard die@n1,misconfigured@n1',

  'run|run-monitor/none/swap,processes survive SIGKILL@n1',
  'run-cleanup|client/none/crash@n1,stop fails@n1',
  'container|container-codes|ocf/fence/copy by hand@n2,swap,stop fails@n2',
  'container|container-codes/none/copy by hand@n2,misconfigured@n2,agent dies@n2',
  'container|ocf/fence/copy by hand@n2,partition@n2',
  'container/none/copy by hand@n2,monitor is missing@n2,swap',
  'container/none/copy by hand@n2,slow probe@n2,swap',
  'docker/none/copy by hand@n2,crash@n2,repair@n2/safety',
  'container-codes/none/maintenance,crash@n1,copy by hand@n2,misconfigured@n2',
  'ocf/fence/agent dies@n2,misconfigured@n2,swap',
  'ocf|container/fence/agent dies@n2,monitor is missing@n2',
  'container/none/leave@n2,monitor hangs@n2',
  'redis-e/none/copy by hand@n2,swap,busy@n2,busy@n2/safety',
  'remote/none/slow probe@n2,swap',
  'remote/fence/agent dies@n2,swap',
  'redis-grep/none/restart by hand@n1,swap,busy@n1,monitor hangs@n1',
  'redis-grep/none/restart by hand@n1,agent and guard die@n1,busy@n1,no time to check@n1',
  'postgres/none/restart by hand@n1,misconfigured@n1',
  'ocf/none/restart by hand@n1,busy@n1,stop returns early@n1',
  'run-no-probe/none/agent and guard die@n1,crash@n1',
  'daemon-no-monitor/none/maintenance,restart by hand@n1',
  'docker/none/spawn fails@n1',
  'run-monitor/none/swap,monitor lags@n1',
  'run-monitor/none/program escapes@n1,busy@n1/safety',
  'container/none/copy by hand@n2,swap,result is lost@n2,stop fails@n2',
  'remote/none/agent dies@n2,monitor fails@n2/safety',
  'remote/none/swap,monitor hangs@n3/safety',
  'remote/none/swap,late report@n3',
  'address/none/address removal fails@n1,agent dies adding the address@n1',
  'address/none/address is unreadable@n2',
  'run-monitor/none/agent and guard die@n1,record of 0.2.0@n1',
  'remote/none@8/agent dies@n2/safety',
  'docker/none@8/lock@n3,lock@n1,lock@n2,monitor hangs@n2/safety',
  'docker/none@8/agent dies@n2,monitor hangs@n2/safety',
  'remote/none@8/agent dies@n2,monitor is missing@n2/safety',
  'remote/none@8/agent dies@n2,monitor hangs@n2,agent and guard die@n2/safety',
  'postgres/fence@8/maintenance,crash@n1',
  'daemon/none@8/maintenance,crash@n1',
]

export const PARTS = {
  quick: [
    'redis-grep|docker|run/none/any',
    'redis-grep/none/restart by hand@n1,busy@n1',
    'redis-grep/fence/swap,misconfigured@n2',
  ],
  singles: ['any/any/any'],
  sequences: SEQUENCES,
  pairs: [
    'redis-grep|docker/any/any,any',
    'postgres|mount|helper|postgres-codes|ocf|no-probe|run-monitor/none/any,any',
  ],
} as const satisfies Record<string, readonly string[]>

export const MUTANT_SCENARIOS: readonly string[] = [...SEQUENCES, 'any/none/any']
