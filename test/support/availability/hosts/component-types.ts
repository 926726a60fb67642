// The types of component that the campaign runs: their keys in amf.conf, and how their programs behave.

import type { AmfModel, Component } from '../../../../src/engine/config/amf/model.js'
import { declarationOf, FENCING_KEYS, type Site } from './sites.js'
import { FLOATING_IP } from './system-calls.js'

export interface ComponentType {
  /** The keys of the component `server`. Empty if the unit has only an address. */
  readonly keys: readonly string[]
  readonly hasAddress?: true
  /** The workload is the child of an engine, which all commands need. */
  readonly hasEngine?: true
  /** The engine is an earlier component of the unit. Its containers outlive it. */
  readonly managesEngine?: true
  /** The nodes also run the service `db`: a foreground program, or a daemon that is `slow` to stop. */
  readonly hasNeighbour?: true | 'slow'
  /** Only SIGKILL ends the server. Its start and its stop have LONG_TIMEOUT_MS. */
  readonly ignoresSigterm?: true
  /** The start command leaves a process that is not the workload. */
  readonly hasHelper?: true
  /** The monitor's exit code for a failure, if that is not 1. */
  readonly failureCode?: number
  /** The monitor's exit code when nothing runs, if that differs. */
  readonly stoppedCode?: number
  /** The stop command fails when nothing runs, as `redis-cli shutdown` does. */
  readonly isStopStrict?: true
  /** `remote`: it also succeeds if it reaches a server on another host. */
  readonly monitor: 'none' | 'local' | 'remote' | 'built-in'
  /** No probe finds a copy that was started by hand. */
  readonly isUnprobed?: true
}

export const MONITOR_INTERVAL_MS = 2000
export const MONITOR_TIMEOUT_MS = 400
export const COMMAND_TIMEOUT_MS = 800
/** Longer than a lease. */
export const LONG_TIMEOUT_MS = 20_000

const RUN = 'run = /app/run'
const MONITOR = 'monitor = /app/monitor'
const SCRIPTS = ['start = /app/start', 'stop = /app/stop', MONITOR]
const CLIENT = [RUN, 'cleanup = /app/stop', MONITOR]
const CODES = 'monitor_stopped_codes = 3'
const PODMAN_CODES = 'monitor_stopped_codes = 255'

const NO_PROBE = 'probe = no'
/** These bypass the parser, so that the campaign also runs on builds that lack them. */
const NEWER_KEYS: Readonly<Record<string, Partial<Component>>> = {
  [CODES]: { monitorStoppedCodes: [3] },
  [PODMAN_CODES]: { monitorStoppedCodes: [255] },
  [NO_PROBE]: { probe: false },
}

export const TYPES = {
  run: { keys: [RUN], monitor: 'none', isUnprobed: true },
  'run-monitor': { keys: [RUN, MONITOR], monitor: 'local', isUnprobed: true },
  daemon: { keys: SCRIPTS, monitor: 'local', isStopStrict: true },
  'daemon-codes': { keys: [...SCRIPTS, CODES], monitor: 'local', stoppedCode: 3, isStopStrict: true },
  container: { keys: SCRIPTS, monitor: 'local', hasEngine: true },
  'container-codes': {
    keys: [...SCRIPTS, CODES],
    monitor: 'local',
    hasEngine: true,
    stoppedCode: 3,
    isStopStrict: true,
  },
  // Like a mount, it leaves no process, and its stop fails if nothing runs.
  podman: { keys: SCRIPTS, monitor: 'local', hasEngine: true, failureCode: 125, isStopStrict: true },
  'podman-codes': {
    keys: [...SCRIPTS, PODMAN_CODES],
    monitor: 'local',
    hasEngine: true,
    failureCode: 125,
    stoppedCode: 255,
  },
  helper: { keys: SCRIPTS, monitor: 'local', hasEngine: true, hasHelper: true },
  // As `run = docker run`.
  client: { keys: CLIENT, monitor: 'local', hasEngine: true },
  'client-codes': { keys: [...CLIENT, CODES], monitor: 'local', hasEngine: true, stoppedCode: 3 },
  'no-monitor': { keys: SCRIPTS, monitor: 'none', isUnprobed: true },
  'no-probe': { keys: [...SCRIPTS, NO_PROBE], monitor: 'remote', isUnprobed: true },
  'remote-monitor': { keys: SCRIPTS, monitor: 'remote', isStopStrict: true },
  ocf: { keys: ['ocf = test:server'], monitor: 'built-in', stoppedCode: 7 },
  systemd: { keys: ['systemd = server.service'], monitor: 'built-in', hasEngine: true, stoppedCode: 7 },
  address: { keys: [], monitor: 'built-in', hasAddress: true },
  'address-daemon': { keys: SCRIPTS, monitor: 'local', isStopStrict: true, hasAddress: true },
  'engine-container': { keys: SCRIPTS, monitor: 'local', hasEngine: true, managesEngine: true },
  'engine-codes': { keys: [...SCRIPTS, CODES], monitor: 'local', hasEngine: true, managesEngine: true, stoppedCode: 3 },
  'two-services': { keys: SCRIPTS, monitor: 'local', hasEngine: true, hasNeighbour: true },
  'daemon-slow-db': { keys: SCRIPTS, monitor: 'local', isStopStrict: true, hasAddress: true, hasNeighbour: 'slow' },
  'stubborn-slow-db': {
    keys: [RUN, MONITOR],
    monitor: 'local',
    isUnprobed: true,
    ignoresSigterm: true,
    hasNeighbour: 'slow',
  },
} as const satisfies Record<string, ComponentType>

export type TypeName = keyof typeof TYPES

export function hasKey({ keys }: ComponentType, ...names: readonly string[]): boolean {
  return keys.some(line => names.includes(line.split(' ')[0]!))
}

function block(kind: string, name: string, lines: readonly string[]): string {
  return `${kind} = ${name} {\n${lines.join('\n')}\n}`
}

export interface Revision {
  /** Each restarts the last component. */
  readonly edition: number
  /** Renames the last component. */
  readonly suffix?: string
  /** The only node of `web`. */
  readonly onlyNode?: string | undefined
  /** Each node has a block, even without fencing and services. */
  readonly namesAll?: boolean
  readonly hasAddress?: true
  /** The `stop_timeout` of the server. */
  readonly stopMs?: number
}

export function modelOf(
  type: ComponentType,
  { nodes, fencing }: Site,
  { edition, suffix = '', hasAddress, onlyNode, namesAll, stopMs }: Revision,
  read: (text: string) => AmfModel,
): AmfModel {
  const stop = `stop_timeout = ${COMMAND_TIMEOUT_MS}`
  const timeoutMs = type.ignoresSigterm ? LONG_TIMEOUT_MS : COMMAND_TIMEOUT_MS
  const polling = [`monitor_interval = ${MONITOR_INTERVAL_MS}`, `monitor_timeout = ${MONITOR_TIMEOUT_MS}`]
  const server = [
    ...type.keys.filter(line => !(line in NEWER_KEYS)),
    `stop_timeout = ${stopMs ?? timeoutMs}`,
    `start_timeout = ${timeoutMs}`,
    `env = EDITION=${edition}`,
    ...(type.monitor === 'none' ? [] : polling),
  ]
  const placement = (names = nodes.join(' ')): string[] => [`nodes = ${names}`, 'restarts = 1', 'retry_after = 8000']
  const address = `address = ${FLOATING_IP.join('.')}/${type.keys.length > 0 ? 24 : 24 - edition}`
  const service = block('service', 'web', [
    ...placement(onlyNode),
    (type.hasAddress ?? hasAddress)
      ? block('component', type.keys.length > 0 ? 'address' : `address${suffix}`, [address, stop])
      : '',
    type.managesEngine ? block('component', 'engine', ['run = /app/engine', stop]) : '',
    type.keys.length > 0 ? block('component', `server${suffix}`, server) : '',
  ])
  const scripts = ['start', 'stop', 'monitor'].map(action => `${action} = /app/slow-db ${action}`)
  const db = type.hasNeighbour === 'slow' ? [...scripts, `stop_timeout = ${LONG_TIMEOUT_MS}`] : ['run = /app/db', stop]
  const neighbour = block('service', 'db', [...placement(), block('component', 'db', db)])
  const hosts = (FENCING_KEYS[fencing].length === 0 && !namesAll ? [] : nodes).map(node =>
    block('node', node, FENCING_KEYS[fencing]),
  )
  const model = read(
    [...hosts, service, type.hasNeighbour ? neighbour : '', 'fence_delay = 1000', declarationOf(fencing)].join('\n'),
  )
  for (const { components } of model.applications[0]!.groups[0]!.units) {
    Object.assign(components.at(-1)!, ...type.keys.map(line => NEWER_KEYS[line]))
    // Only the long form allows scripts without a monitor.
    if (type.monitor === 'none') Reflect.deleteProperty(components[0]!, 'monitor')
  }
  return model
}
