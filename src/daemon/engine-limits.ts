// Checks a configuration against the engine that runs it, for the start, `corosync -t` and reloads. In: a valid
// configuration. Out: refusals for what cannot work, and warnings for settings that have no effect on this node.

import { isPortableEngine, whyPortableEngine } from '../base/sys/engine-choice.js'
import { native } from '../base/sys/native.js'
import { isNodeJs } from '../base/sys/runtime.js'
import { checkSocketPath } from '../base/sys/socket-directory.js'
import { ExitCode } from '../engine/config/exit-codes.js'
import type { LoadOptions } from '../engine/config/load.js'
import { STARTED_PROGRAMS } from '../engine/config/refusals.js'
import type { Configuration, ConfigWarning, StartRefusal } from '../engine/config/types.js'
import { portableSocketWarnings } from '../runtime/executive/portable-limits.js'
import { streamSocketPath } from '../runtime/ipc/stream/location.js'
import { findProgram, programPath } from './service-programs.js'

type Environment = LoadOptions['environment']
type Refusal = Pick<StartRefusal, 'key' | 'message' | 'help' | 'exitCode'>

const NEEDS_NATIVE = 'needs the native engine on Linux'
const IPC_GROUP_UNUSED = 'system.ipc_group has no effect on the native engine, which admits the clients of uidgid.'

export function withEngineLimits(configuration: Configuration, environment: Environment): Configuration {
  const { origins, file, ipcGid, services } = configuration
  const refusals = engineRefusals(configuration, environment).map(
    (refusal): StartRefusal => ({
      stage: 'validation',
      ...(origins.get(refusal.key) ?? { file, line: 0, column: 0 }),
      ...refusal,
    }),
  )
  const onNative = ipcGid === undefined ? [] : [IPC_GROUP_UNUSED]
  const warnings = isPortableEngine() ? portableWarnings(configuration, environment) : onNative
  return {
    ...configuration,
    ...(isPortableEngine() && { threads: 0, services: services.filter(({ name }) => !STARTED_PROGRAMS.has(name)) }),
    refusals: [...configuration.refusals, ...refusals],
    warnings: [...configuration.warnings, ...warnings.map((message): ConfigWarning => ({ message }))],
  }
}

export function engineRefusals(configuration: Configuration, environment: Environment): Refusal[] {
  const problem = engineProblem(environment.COROSYNC_ENGINE)
  if (problem !== undefined) return [{ key: 'COROSYNC_ENGINE', exitCode: ExitCode.FATAL, ...problem }]
  return isPortableEngine() ? portableRefusals(configuration) : []
}

function engineProblem(chosen: string | undefined): Pick<Refusal, 'message' | 'help'> | undefined {
  if (chosen && chosen !== 'native' && chosen !== 'portable') {
    return { message: `Invalid COROSYNC_ENGINE: '${chosen}'`, help: 'use native or portable' }
  }
  if (isPortableEngine() && chosen !== 'native') {
    if (isNodeJs() && process.platform !== 'win32') return undefined
    return { message: 'The portable daemon needs Node.js on a Unix system', help: 'use an embedded node' }
  }
  try {
    native()
    return undefined
  } catch (error) {
    return {
      message: `The native binding to the C library does not work on this host: ${(error as Error).message}`,
      help: 'install the package koffi on Linux, or set COROSYNC_ENGINE=portable, to which Pacemaker cannot connect',
    }
  }
}

function portableRefusals({ transport, knet, availability, ipcPrefix }: Configuration): Refusal[] {
  const refusals: Refusal[] = []
  const refuse = (key: string, what: string, help: string): void => {
    refusals.push({ key, message: `${key}: ${what} ${NEEDS_NATIVE}`, help, exitCode: ExitCode.CONFIGURATION })
  }
  if (transport === 'iba') refuse('totem.transport', 'iba (RDMA)', 'use udp or udpu, on every node')
  if (knet?.compression !== undefined) {
    refuse('totem.knet_compression_model', knet.compression.model, 'remove the key on every node')
  }
  // Its guard could not find and kill every process of a component, so a component could be active on two nodes.
  if (availability !== undefined) {
    const what = 'the availability manager, with its guard and its built-in addresses,'
    refuse('amf.mode', what, 'set "mode: disabled" on this node')
  }
  try {
    checkSocketPath(streamSocketPath(ipcPrefix))
  } catch (error) {
    const [message, help] = [(error as Error).message, 'change system.ipc_prefix or COROSYNC_IPC_DIR']
    refusals.push({
      key: 'system.ipc_prefix',
      message: `Can't initialize IPC: ${message}`,
      help,
      exitCode: ExitCode.SERVICE,
    })
  }
  return refusals
}

function portableWarnings(configuration: Configuration, environment: Environment): string[] {
  const { map, origins, scheduling, ipcGid, links, logging } = configuration
  const { platform } = process
  const admitted = ipcGid === undefined ? '; system.ipc_group adds a group' : `, and group ${ipcGid} (system.ipc_group)`
  const unused = (key: string, isSet: boolean, what: string): string | false =>
    isSet && `${key} has no effect on this node: ${what} ${NEEDS_NATIVE}.`
  const isOn = (key: string): boolean => origins.has(key) && map.getString(key) !== 'no'
  const watchesMemory = map.keys('resources.system.memory_used.').length > 0
  return [
    `This daemon runs on the portable engine, because ${whyPortableEngine()}. It has no libqb IPC, so Pacemaker and ` +
      'other programs that use the libraries of C corosync cannot connect. Its memory is not locked.',
    `uidgid does not apply on the portable engine. Only root and the daemon's user may connect${admitted}.`,
    scheduling.roundRobin &&
      `system.sched_rr: realtime scheduling ${NEEDS_NATIVE}. The highest ordinary priority is requested instead.`,
    ...['system.qb_ipc_type', 'qb.ipc_type'].map(key => unused(key, origins.has(key), 'libqb IPC')),
    unused('system.move_to_root_cgroup', isOn('system.move_to_root_cgroup'), 'realtime scheduling'),
    unused('system.udp_offload', isOn('system.udp_offload'), 'segmentation offload'),
    ...configuration.services.map(({ name }) => unused(`service ${name}`, STARTED_PROGRAMS.has(name), 'libqb IPC')),
    unused('totem.threads', configuration.threads > 0, 'the encryption thread'),
    ...['event.pipelining', 'checkpoint.pipelining'].map(key => unused(key, isOn(key), 'pipelining')),
    unused('resources.system.memory_used', watchesMemory && platform !== 'linux', 'measuring memory'),
    unused('NOTIFY_SOCKET', Boolean(environment.NOTIFY_SOCKET), 'notifying systemd (Type=notify, WatchdogSec)'),
    ...portableSocketWarnings(configuration.totem, configuration.ipDscp !== 0),
    logging.toSyslog &&
      findProgram('logger', programPath(environment.PATH)) === undefined &&
      'logging.to_syslog has no effect on this node: the portable engine needs the program logger for it.',
    links.some(({ broadcast }) => broadcast) &&
      (platform === 'darwin' || platform.endsWith('bsd')) &&
      `totem.interface.broadcast: ${platform} may send broadcasts only to the subnet address of its first interface, ` +
        'where Linux nodes do not listen. Prefer multicast or udpu.',
  ].filter(message => message !== false)
}
