// The keys that give a component its type: `run`, `start` and `stop`, `ocf`, `systemd` or `address`.
// In: one component of amf.conf, in either form. Out: its commands, its monitor and their environment.

import { readAddress } from './floating-address.js'
import type { Component, ComponentCommand, PeriodicMonitor, ServiceGroup } from './model.js'
import { type MonitorSettings, readMonitorSettings } from './monitor-keys.js'
import { describeObject, type ObjectReader } from './object-reader.js'
import { isTarget, SYSTEMCTL, targetMonitorScript, targetStopScript } from './systemd-targets.js'

export type ComponentSetup = Pick<
  Component,
  'address' | 'commands' | 'environment' | 'monitor' | 'stopTimeoutMs' | 'user' | keyof MonitorSettings
>

export const COMPONENT_TYPES = ['run', 'start', 'ocf', 'systemd', 'address'] as const
export const OCF_ROOT = '/usr/lib/ocf'
export const OCF_PARAMETER = 'OCF_RESKEY_'
/** The variable for the monitor interval. It is 0 for a probe, where the agent expects the component to be stopped. */
export const OCF_INTERVAL = `${OCF_PARAMETER}CRM_meta_interval`
export const OCF_TIMEOUT = `${OCF_PARAMETER}CRM_meta_timeout`

const UNIT_SUFFIX = /\.(service|socket|target|mount|automount|swap|path|timer|slice)$/
/** Exit codes of the OCF specification. */
const OCF_INVALID_PARAMETER = 2
const OCF_NOT_INSTALLED = 5
export const OCF_NOT_CONFIGURED = 6
export const OCF_NOT_RUNNING = 7
const OCF_STOPPED = [OCF_NOT_INSTALLED, OCF_NOT_RUNNING]
/** The agent rejects its parameters, or lacks a program. */
export const OCF_REFUSALS: readonly number[] = [OCF_INVALID_PARAMETER, OCF_NOT_INSTALLED, OCF_NOT_CONFIGURED]
const OCF_DEGRADED = [190, 191]
/** The exit code of UNIT_MONITOR while the unit starts or stops, or systemd re-executes itself and does not answer. */
const UNIT_IN_TRANSITION = 1
/** `systemctl is-active` has one exit code for a unit that has stopped and for one that is still stopping. */
const UNIT_MONITOR =
  `state=$(${SYSTEMCTL} show --property=ActiveState --value -- "$0"); echo "$0 is $state"; ` +
  `case $state in active|reloading) exit 0;; inactive|failed) exit ${OCF_NOT_RUNNING};; *) exit ${UNIT_IN_TRANSITION};; esac`
/** Pacemaker's default operation timeout, which resource agents are written for. */
const COMMAND_MS = 20_000
const MONITOR_INTERVAL_MS = 5000

export const DEFAULT_MONITOR: PeriodicMonitor = {
  path: '',
  arguments: [],
  timeoutMs: COMMAND_MS,
  intervalMs: MONITOR_INTERVAL_MS,
}

export type Timeouts = Readonly<Record<'start' | 'stop' | 'monitor' | 'interval', number>>

export function readTimeouts(reader: ObjectReader): Timeouts {
  return {
    start: reader.whole('start_timeout', COMMAND_MS, 1),
    stop: reader.whole('stop_timeout', COMMAND_MS, 1),
    monitor: reader.whole('monitor_timeout', COMMAND_MS, 1),
    interval: reader.whole('monitor_interval', MONITOR_INTERVAL_MS, 1),
  }
}

/** Reads a component's commands. `commands` is empty if it has none of `run`, `start`, `ocf` and `systemd`. */
export function readComponentSetup(reader: ObjectReader, timeouts: Timeouts): ComponentSetup {
  const [type, another] = COMPONENT_TYPES.filter(key => reader.has(key))
  if (another !== undefined) {
    reader.report(
      `${describeObject(reader.object)} has both ${type} and ${another}`,
      'keep one',
      reader.lineOf(another),
    )
  }
  const setup = { ...readPrograms(reader, timeouts), ...readOcf(reader, timeouts), ...readUnit(reader, timeouts) }
  const address = readAddress(reader)
  const cleanup = readCommand(reader, 'cleanup', timeouts.stop)
  const monitor = readCommand(reader, 'monitor', timeouts.monitor)
  return {
    ...setup,
    ...(reader.has('user') && { user: reader.words('user')?.join(' ') ?? '' }),
    ...(address && { address, stopTimeoutMs: timeouts.stop }),
    commands: { ...setup.commands, ...(cleanup && { cleanup }) },
    environment: { ...setup.environment, ...reader.pairs('env', reader.words('env') ?? []) },
    ...(monitor && { monitor: { ...monitor, intervalMs: timeouts.interval } }),
    ...readMonitorSettings(reader),
  }
}

/** Reads the keys of a service or a service group. */
export function readStandbyCheck(reader: ObjectReader): Pick<ServiceGroup, 'standbyCheck'> {
  const command = readCommand(reader, 'standby_check', reader.whole('standby_check_timeout', COMMAND_MS, 1))
  const intervalMs = reader.whole('standby_check_interval', MONITOR_INTERVAL_MS, 1)
  return command === undefined ? {} : { standbyCheck: { ...command, intervalMs } }
}

export function readCommand(reader: ObjectReader, key: string, timeoutMs: number): ComponentCommand | undefined {
  const [path, ...words] = reader.words(key) ?? []
  if (path === undefined) return undefined
  if (!path.startsWith('/')) {
    // A variable before the command may be a password.
    const word = path.replace(/=.*/, '=...')
    const help = word === path ? `write it like /usr/bin/${path}` : 'set variables with the key env'
    reader.report(`${key} needs an absolute path: '${word}'`, help, reader.lineOf(key))
  }
  return { path, arguments: words, timeoutMs }
}

function readPrograms(reader: ObjectReader, timeouts: Timeouts): Partial<ComponentSetup> {
  const run = readCommand(reader, 'run', timeouts.start)
  const start = readCommand(reader, 'start', timeouts.start)
  const stop = readCommand(reader, 'stop', timeouts.stop)
  if (reader.has('start') !== reader.has('stop')) {
    const [given, missing] = reader.has('start') ? ['start', 'stop'] : ['stop', 'start']
    const help = `add ${missing}, or use only run for a program that stays in the foreground`
    reader.report(`${given} needs ${missing}`, help, reader.lineOf(given))
  }
  if (run !== undefined) return { commands: { instantiate: run }, stopTimeoutMs: timeouts.stop }
  return start && stop ? { commands: { instantiate: start, terminate: stop } } : {}
}

function readOcf(reader: ObjectReader, timeouts: Timeouts): Partial<ComponentSetup> {
  const [name, ...words] = reader.words('ocf') ?? []
  if (name === undefined) return {}
  const [, provider = '', type = ''] = /^(?:ocf:)?(\w[\w.-]*):(\w[\w.-]*)$/.exec(name) ?? []
  if (type === '') {
    const help = 'write PROVIDER:TYPE, such as heartbeat:IPaddr2'
    reader.report(`'${name}' is not the name of a resource agent`, help, reader.lineOf('ocf'))
  }
  const action = (word: string, timeoutMs: number, intervalMs = 0): ComponentCommand => ({
    path: `${OCF_ROOT}/resource.d/${provider}/${type}`,
    arguments: [word],
    timeoutMs,
    environment: { [OCF_TIMEOUT]: `${timeoutMs}`, [OCF_INTERVAL]: `${intervalMs}` },
  })
  const parameters = Object.entries(reader.pairs('ocf', words)).map(([key, value]) => [OCF_PARAMETER + key, value])
  return {
    commands: { instantiate: action('start', timeouts.start), terminate: action('stop', timeouts.stop) },
    monitor: monitorOf(action('monitor', timeouts.monitor, timeouts.interval), timeouts, OCF_STOPPED),
    environment: {
      OCF_ROOT,
      OCF_RA_VERSION_MAJOR: '1',
      OCF_RA_VERSION_MINOR: '1',
      OCF_RESOURCE_PROVIDER: provider,
      OCF_RESOURCE_TYPE: type,
      ...Object.fromEntries(parameters),
    },
  }
}

function readUnit(reader: ObjectReader, timeouts: Timeouts): Partial<ComponentSetup> {
  const words = reader.words('systemd') ?? []
  const [unit] = words
  if (unit === undefined) return {}
  if (words.length > 1 || !/^[\w:.@\\-]+$/.test(unit)) {
    const help = 'write one name, such as nginx.service or redis-server@main.service'
    reader.report(`'${words.join(' ')}' is not the name of a systemd unit`, help, reader.lineOf('systemd'))
  }
  const shell = (script: string, timeoutMs: number, ...words: string[]): ComponentCommand => {
    return { path: '/bin/sh', arguments: ['-c', script, ...words], timeoutMs }
  }
  const { start, stop } = unitScripts(UNIT_SUFFIX.test(unit) ? unit : `${unit}.service`)
  return {
    commands: { instantiate: shell(start, timeouts.start), terminate: shell(stop, timeouts.stop) },
    monitor: monitorOf(shell(UNIT_MONITOR, timeouts.monitor, unit), timeouts, [OCF_NOT_RUNNING]),
  }
}

/**
 * Builds the start and stop scripts for a systemd unit. At shutdown, systemd would stop the unit immediately, before
 * the components that depend on it. A transient unit delays that until the stop command runs, the guard process ($PPID)
 * exits, or systemd's stop timeout expires. Units ordered after the daemon get no transient unit, because the daemon
 * stops only after they do.
 */
function unitScripts(unit: string): Readonly<Record<'start' | 'stop', string>> {
  const hold = `'corosync-amf-hold-${unit.replaceAll('@', '_')}.service'`
  return {
    start:
      `${SYSTEMCTL} start -- '${unit}' || exit; ` +
      `${SYSTEMCTL} show -p After -- '${unit}' | grep -Eq '[= ](corosync.service|multi-user.target)' || ` +
      `systemd-run -qG -u ${hold} -p 'After=${unit}' -p KillSignal=CONT tail --pid=$PPID -f /dev/null; exit 0`,
    stop: `${SYSTEMCTL} kill ${hold} 2>/dev/null; exec ${SYSTEMCTL} stop -- '${unit}'`,
  }
}

/** The special exit codes of a monitor, besides its `stoppedCodes`. */
export interface MonitorCodes {
  /** The component runs, but is more likely to fail. */
  readonly degradedCodes?: readonly number[]
  /** The state is not known yet, so the monitor is repeated. */
  readonly transientCode?: number
}

/**
 * The monitor of the component's resource agent or unit, even if the key `monitor` has replaced it by a health check.
 * It is derived from the stop command, so that the model of a file is the same in all releases.
 */
export function builtInMonitor({
  commands,
  environment,
  monitor,
}: Component): (PeriodicMonitor & MonitorCodes) | undefined {
  const stop = commands.terminate
  if (stop === undefined || monitor === undefined) return undefined
  if (environment.OCF_RESOURCE_TYPE !== undefined && stop.arguments.join() === 'stop') {
    const action = { ...stop, arguments: ['monitor'], timeoutMs: monitor.timeoutMs }
    const replaced = monitor.stoppedCodes === undefined && { ...action, stoppedCodes: OCF_STOPPED }
    return { ...monitor, ...replaced, degradedCodes: OCF_DEGRADED }
  }
  const unit = unitStoppedBy(stop)
  if (unit === undefined) return undefined
  const script = isTarget(unit) ? targetMonitorScript(UNIT_MONITOR, OCF_NOT_RUNNING) : UNIT_MONITOR
  const query = { path: stop.path, arguments: ['-c', script, unit] }
  return { ...monitor, ...query, stoppedCodes: [OCF_NOT_RUNNING], transientCode: UNIT_IN_TRANSITION }
}

/** The systemd unit, if this is the stop command of a `systemd` component. */
export function unitStoppedBy(command: ComponentCommand | undefined): string | undefined {
  const script = command?.arguments[1] ?? ''
  const unit = /'([^']+)'$/.exec(script)?.[1]
  return unit !== undefined && script === unitScripts(unit).stop ? unit : undefined
}

/** The name and action of a command of a resource agent or a `systemd` component, which has no user's arguments. */
export function builtInName({
  path,
  arguments: words,
}: Pick<ComponentCommand, 'path' | 'arguments'>): string | undefined {
  if (path.startsWith(`${OCF_ROOT}/`) && /^(?:start|stop|monitor)$/.test(words.join())) return `${path} ${words[0]}`
  const [option, script = '', argument = ''] = words
  const unit = /'([\w:.@\\-]+)'/.exec(script.replace(/'corosync-amf-hold-[^']*'/, ''))?.[1] ?? ''
  if (option !== '-c') return undefined
  if (script === unitScripts(unit).start) return `systemctl start ${unit}`
  if (script === unitScripts(unit).stop) return `systemctl stop ${unit}`
  if (script === targetStopScript(unitScripts(argument).stop)) return `systemctl stop ${argument}`
  const isMonitor = [UNIT_MONITOR, targetMonitorScript(UNIT_MONITOR, OCF_NOT_RUNNING)].includes(script)
  return isMonitor ? `systemctl show ${argument}` : undefined
}

/** Extends the stop command of a systemd target to its units. The model keeps the command of earlier releases. */
export function withTargetUnits(command: ComponentCommand): ComponentCommand {
  const unit = unitStoppedBy(command)
  if (unit === undefined || !isTarget(unit)) return command
  return { ...command, arguments: ['-c', targetStopScript(unitScripts(unit).stop), unit] }
}

function monitorOf(command: ComponentCommand, { interval }: Timeouts, stoppedCodes: number[]): PeriodicMonitor {
  return { ...command, intervalMs: interval, stoppedCodes }
}
