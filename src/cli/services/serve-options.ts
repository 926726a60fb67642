// The options of `corosync-services serve`, which `aisexec` also checks before it starts the daemon. In: arguments.
// Out: checked values, or a Failure that names the option.

import { escapeControls } from '../../base/printable.js'
import { MEMORY_BYTES_MIN } from '../../connection/core/node-memory.js'
import { QUOTA_BYTES_MIN } from '../../coordination/quota/size-limit.js'
import { LEASE_CAP_MS, type ListenOptions, networkSettingsOf } from '../../node/access/options.js'
import { userOrGroup } from '../../runtime/executive/host.js'
import { getopt, wholeNumber } from '../getopt.js'
import { Failure } from '../tool.js'
import { durationOption, integerOption, type OptionValues, SERVICES_PROGRAM, servicesFailure } from './options.js'

/** The default socket permissions: read and write for the owner and the group. */
export const SOCKET_MODE = '660'
/** The largest valid group id: chown treats 0xffffffff as "no change". */
const GID_MAX = 0xffff_fffe
/** The variable is the default. Older releases ignore it, but would refuse the option after a rollback. */
const SIZE_OPTIONS = {
  quota: {
    variable: 'COROSYNC_SERVICES_QUOTA',
    least: QUOTA_BYTES_MIN,
    hint: `${QUOTA_BYTES_MIN >> 10}KiB, such as 256MiB`,
  },
  'total-memory': {
    variable: 'COROSYNC_SERVICES_MEMORY',
    least: MEMORY_BYTES_MIN,
    hint: `${MEMORY_BYTES_MIN >> 20}MiB, such as 2GiB`,
  },
} as const
export const LISTEN_FLAGS: Readonly<Record<keyof ListenOptions, string>> = {
  socket: 'socket',
  address: 'listen',
  advertise: 'advertise',
  secretsDir: 'secrets-dir',
  certFile: 'cert-file',
  keyFile: 'key-file',
  credentialsFile: 'credentials-file',
  maxLeaseMs: 'max-lease',
}

export interface ServeOptions {
  readonly listen: ListenOptions
  /** Whether clients of the socket may open sessions. Those of `listen.address` always may. */
  readonly hasSessions: boolean
  readonly socket: string | undefined
  /** The permissions of the socket. */
  readonly mode: number
  /** The group of the socket. */
  readonly gid: number | undefined
  /** The state directory. An empty string keeps the state in memory only. */
  readonly stateDir: string | undefined
  readonly handOverMs: number | undefined
  readonly quotaBytes: number | undefined
  readonly memoryBytes: number | undefined
}

/** `usage` follows the message of a syntax error. */
export function parseServeOptions(args: readonly string[], usage: string): ServeOptions | 'help' {
  const commandLine = getopt(SERVICES_PROGRAM, args, {
    short: 'h',
    long: { help: 'h', 'memory-only': 'memory-only', sessions: 'sessions' },
    longWithArgument: [
      ...Object.values(LISTEN_FLAGS),
      'mode',
      'group',
      'state-dir',
      'hand-over',
      'quota',
      'total-memory',
    ],
  })
  const options = new Map<string, string>()
  for (const { name, value } of commandLine.options) {
    if (name === '?') throw new Failure(`${value}\n${usage}`)
    if (name === 'h') return 'help'
    options.set(name, value)
  }
  const [extra] = commandLine.operands
  if (extra !== undefined) throw servicesFailure(`unexpected argument: '${extra}'\n${usage}`)
  const mode = options.get('mode') ?? SOCKET_MODE
  if (!/^[0-7]{3,4}$/.test(mode))
    throw servicesFailure(`--mode must be an octal mode such as ${SOCKET_MODE}, not '${mode}'`)
  const stateDir = options.get('state-dir')
  if (stateDir === '') throw servicesFailure('--state-dir must not be empty')
  if (stateDir !== undefined && options.has('memory-only'))
    throw servicesFailure(`--state-dir cannot be combined with --memory-only\n${usage}`)
  if (options.has('max-lease') && !options.has('listen') && !options.has('sessions'))
    throw servicesFailure('--max-lease needs --listen or --sessions')
  return {
    listen: listenOptionsOf(options),
    hasSessions: options.has('sessions'),
    socket: options.get('socket'),
    mode: Number.parseInt(mode, 8),
    gid: groupIdOf(options.get('group')),
    stateDir: options.has('memory-only') ? '' : stateDir,
    handOverMs: durationOption(options, 'hand-over'),
    quotaBytes: sizeOption(options, 'quota'),
    memoryBytes: sizeOption(options, 'total-memory'),
  }
}

export function listenOptionsOf(options: OptionValues): ListenOptions {
  const given = Object.entries(LISTEN_FLAGS).filter(([, flag]) => options.has(flag))
  for (const [, flag] of given) if (options.get(flag) === '') throw servicesFailure(`--${flag} must not be empty`)
  const seconds = integerOption(options, 'max-lease', LEASE_CAP_MS.least / 1000, LEASE_CAP_MS.most / 1000)
  const listen = {
    ...Object.fromEntries(given.map(([option, flag]) => [option, options.get(flag)])),
    maxLeaseMs: seconds && seconds * 1000,
  }
  try {
    networkSettingsOf(listen, option => `--${LISTEN_FLAGS[option]}`)
  } catch (error) {
    throw servicesFailure((error as Error).message)
  }
  return listen
}

/** As in GNU tools, M and MiB are powers of 1024, and MB is a power of 1000. 1.500 is refused as ambiguous. */
export function sizeOption(options: OptionValues, option: keyof typeof SIZE_OPTIONS): number | undefined {
  const { variable, least, hint } = SIZE_OPTIONS[option]
  const text = options.get(option) ?? (process.env[variable] || undefined)
  if (text === undefined) return undefined
  const [, amount, prefix = ' ', unit] =
    /^(\d+(?:\.\d\d?)?)\s*(?:([KMGT])(I?B?)|B)?$/.exec(text.trim().toUpperCase()) ?? []
  const bytes = Math.floor(Number(amount) * (unit === 'B' ? 1000 : 1024) ** ' KMGT'.indexOf(prefix))
  if (Number.isSafeInteger(bytes) && bytes >= least) return bytes
  const name = options.has(option) ? `--${option}` : variable
  throw servicesFailure(`${name} must be a size of at least ${hint}, not '${escapeControls(text)}'`)
}

/** Returns why no server would start with these arguments, or undefined if they are valid. */
export function serveOptionsProblem(args: readonly string[]): string | undefined {
  try {
    return parseServeOptions(args, `See ${SERVICES_PROGRAM}(8).`) === 'help' ? '--help starts no server' : undefined
  } catch (error) {
    if (error instanceof Failure) return error.message
    throw error
  }
}

function groupIdOf(group: string | undefined): number | undefined {
  if (group === undefined) return undefined
  const gid = /^\d+$/.test(group) ? wholeNumber(group, 0, GID_MAX) : userOrGroup('group', group)
  if (gid !== undefined) return gid
  throw servicesFailure(`--group: there is no group '${escapeControls(group)}' on this host`)
}
