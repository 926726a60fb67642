// The services that the search runs: their keys in amf.conf, and how their commands behave. Out: the model for the
// manager, and the policy for `step`.

import { builtInMonitor, OCF_NOT_RUNNING } from '../../../../src/engine/config/amf/component-types.js'
import type { AmfModel } from '../../../../src/engine/config/amf/model.js'
import { loadAmfModel } from '../../../../src/failover/agent/model-source.js'
import type { Policy } from '../../../../src/failover/agent/state/component-state.js'
import { declarationOf, FENCING_KEYS } from '../hosts/sites.js'
import { type Outcome, type Outcomes, TOOLS, type Tool } from '../tool-exit-codes.js'

export type Fencing = keyof typeof FENCING_KEYS

export interface Service {
  readonly type: 'scripts' | 'run' | 'ocf' | 'systemd'
  readonly outcomes: Tool['outcomes']
  readonly monitor: 'plain' | 'unprobed' | 'agent' | 'none'
  readonly stoppedCode?: number
  /** The monitor also succeeds if it reaches the workload on another node. */
  readonly isRemote?: true
  /** The start leaves a tracked process that is not the workload. */
  readonly hasHelper?: true
  readonly hasCleanup?: true
  /** An address is the first component of the unit. */
  readonly hasAddress?: true
}

type Exit = Outcome['exit']

/** Commands that take effect at once if they succeed. */
function exits(start: Exit, stop: Exit, monitor: Exit, leavesProcesses = false): Outcomes {
  const of = (exit: Exit): Outcome => ({
    exit,
    effect: exit === 0 ? 'at once' : 'none',
    leavesProcesses,
    source: 'assumed',
  })
  return { start: of(start), stop: of(stop), monitor: of(monitor) }
}

/** A stop of these commands also succeeds if nothing runs. */
function idempotent(stoppedCode: number, errorCode: number, leavesProcesses: boolean): Tool['outcomes'] {
  return {
    running: exits(0, 0, 0),
    stopped: exits(0, 0, stoppedCode, leavesProcesses),
    busy: exits(1, 0, 1),
    frozen: exits(1, 'hangs', 'hangs'),
    misconfiguredStopped: exits(errorCode, errorCode, errorCode),
    misconfiguredRunning: exits(errorCode, errorCode, errorCode),
  }
}

function scripts({ outcomes }: Pick<Tool, 'outcomes'>): Service {
  return { type: 'scripts', outcomes, monitor: 'plain' }
}

const REDIS = TOOLS['redis-cli'].outcomes
/** With `redis-cli ping | grep PONG`, a busy server fails its monitor, while its stop exits with 0 and does nothing. */
const REDIS_GREP = scripts({
  outcomes: { ...REDIS, busy: { ...REDIS.busy, monitor: TOOLS['redis-cli -e'].outcomes.busy.monitor } },
})
const RUN: Service = { type: 'run', outcomes: idempotent(1, 1, true), monitor: 'none' }
const DAEMON = scripts({ outcomes: idempotent(3, 1, true) })
const CONTAINER = scripts({ outcomes: idempotent(3, 1, false) })

export const SERVICES = {
  redis: scripts(TOOLS['redis-cli']),
  'redis-e': scripts(TOOLS['redis-cli -e']),
  'redis-grep': REDIS_GREP,
  postgres: scripts(TOOLS.pg_ctl),
  'postgres-codes': { ...scripts(TOOLS.pg_ctl), stoppedCode: 3 },
  nginx: scripts(TOOLS.nginx),
  mount: scripts(TOOLS.mount),
  docker: scripts(TOOLS.docker),
  podman: scripts(TOOLS.podman),
  container: CONTAINER,
  'container-codes': { ...CONTAINER, stoppedCode: 3 },
  helper: { ...scripts(TOOLS.docker), hasHelper: true },
  remote: { ...REDIS_GREP, isRemote: true },
  'no-probe': { ...REDIS_GREP, isRemote: true, monitor: 'unprobed' },
  'no-monitor': { ...CONTAINER, monitor: 'none' },
  daemon: DAEMON,
  'daemon-no-monitor': { ...DAEMON, monitor: 'none' },
  address: { ...scripts(TOOLS.docker), hasAddress: true },
  run: RUN,
  'run-monitor': { ...RUN, monitor: 'plain' },
  'run-no-probe': { ...RUN, isRemote: true, monitor: 'unprobed' },
  'run-cleanup': { ...RUN, hasCleanup: true },
  'run-probed': { ...RUN, monitor: 'plain', hasCleanup: true },
  // As `run = docker run`.
  client: { ...CONTAINER, type: 'run', hasHelper: true, hasCleanup: true, stoppedCode: 3 },
  ocf: { type: 'ocf', outcomes: idempotent(OCF_NOT_RUNNING, 6, true), monitor: 'agent' },
  systemd: { type: 'systemd', outcomes: idempotent(OCF_NOT_RUNNING, 1, false), monitor: 'agent' },
} as const satisfies Record<string, Service>

export type ServiceName = keyof typeof SERVICES

export const NODES = ['n1', 'n2', 'n3'] as const
export const ADDRESS_POLICY: Policy = { monitor: { kind: 'address', stoppedCodes: [OCF_NOT_RUNNING] }, command: 'stop' }

const TYPE_KEYS = {
  scripts: 'start = /app/start\nstop = /app/stop',
  run: 'run = /app/run',
  ocf: 'ocf = test:server',
  systemd: 'systemd = server.service',
}

export function hasCommand({ type, hasCleanup }: Service): boolean {
  return type !== 'run' || hasCleanup === true
}

export function isProbed(service: Service): boolean {
  return hasCommand(service) && (service.monitor === 'plain' || service.monitor === 'agent')
}

/** True if the monitor can tell a stopped workload from an unhealthy one. */
export function hasCodes({ monitor, stoppedCode }: Service): boolean {
  return monitor === 'agent' || stoppedCode !== undefined
}

export function isTracked({ outcomes }: Service): boolean {
  return outcomes.stopped.start.leavesProcesses
}

export function modelOf(service: Service, fencing: Fencing): AmfModel {
  const block = (head: string, ...lines: readonly unknown[]): string =>
    `${head} {\n${lines.filter(Boolean).join('\n')}\n}\n`
  const server = block(
    'component = server',
    TYPE_KEYS[service.type],
    service.monitor !== 'agent' && 'monitor = /app/monitor',
    service.monitor === 'unprobed' && 'probe = no',
    service.stoppedCode && `monitor_stopped_codes = ${service.stoppedCode}`,
    service.hasCleanup && 'cleanup = /app/cleanup',
  )
  const address = service.hasAddress && block('component = address', 'address = 192.0.2.100/24')
  const nodes = NODES.map(node => block(`node = ${node}`, ...FENCING_KEYS[fencing]))
  const web = block('service = web', `nodes = ${NODES.join(' ')}`, address, server)
  const model = loadAmfModel(declarationOf(fencing) + nodes.join('') + web)
  // Only the long form allows scripts without a monitor.
  for (const { components } of model.applications[0]!.groups[0]!.units)
    if (service.monitor === 'none') Reflect.deleteProperty(components.at(-1)!, 'monitor')
  return model
}

export function policyOf(service: Service, model: AmfModel): Policy {
  const { monitor: kind, stoppedCode, hasCleanup } = service
  const command = hasCleanup ? 'cleanup' : hasCommand(service) ? 'stop' : 'none'
  if (kind === 'none') return { monitor: undefined, command }
  const builtIn = builtInMonitor(model.applications[0]!.groups[0]!.units[0]!.components.at(-1)!)
  const code = builtIn ? OCF_NOT_RUNNING : stoppedCode
  return { monitor: { ...builtIn, kind, ...(code && { stoppedCodes: [code] }) }, command }
}
