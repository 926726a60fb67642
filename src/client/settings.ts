// The options of `connect`. In: options, the environment and a credential file. Out: checked settings, or a TypeError
// that names the cause.

import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { readLimitedFile } from '../base/sys/limited-file.js'
import { decodeText } from '../base/wire/decode-text.js'
import type { ClusterContext } from '../connection/core/context.js'
import {
  ArgumentError,
  checkBoolean,
  checkFunction,
  checkText,
  checkWhole,
  wrongArgument,
} from '../connection/core/validation/arguments.js'
import { CALL_CHECKS } from '../connection/core/validation/call-options.js'
import { STRICT } from '../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks } from '../connection/core/validation/options.js'
import { checkLabel, LABEL_LENGTH_MAX, SESSION_LEASE_MIN_MS } from '../coordination/sessions/protocol.js'
import { caText, parseServerAddress, type ServerAddress } from './addresses.js'
import { localSocketPath } from './local-socket.js'

const TIMEOUT_MS = 30_000
const TIME_MAX_MS = 2 ** 31 - 1

/** The options of `connect` of `corosync-ts/client`. Usually `credentialFile` is enough. */
export interface ClientOptions {
  /**
   * The servers: `host:port` for TLS, `tcp://127.0.0.1:port` without TLS, or the path of a Unix socket. Defaults to
   * COROSYNC_SERVERS, then to the servers in the credential file, then to this user's standalone node. Each address of
   * a host name counts as a server, and names are looked up again for each connection.
   */
  readonly servers?: string | readonly string[] | undefined
  /** A JSON file with `token`, `ca` and `servers`. Defaults to COROSYNC_CREDENTIAL_FILE. */
  readonly credentialFile?: string | undefined
  /**
   * The credential, which is required except on a Unix socket. Defaults to the token in the credential file, then to
   * COROSYNC_TOKEN.
   */
  readonly token?: string | undefined
  /** PEM certificates that verify the servers. Defaults to those in the credential file, then to the system's. */
  readonly ca?: string | Uint8Array | undefined
  /**
   * With false, the client uses only `servers`. By default it also tries those that the cluster reports, after them.
   * Defaults to COROSYNC_LEARN_SERVERS, then to `learnServers` in the credential file.
   */
  readonly learnServers?: boolean | undefined
  // Figures: client-connection.ts: LEASE_MS, SESSION_LEASE_MIN_MS
  /**
   * How long the cluster keeps this client's locks, jobs and ephemeral entries without a renewal, which the client
   * sends automatically. The default is 20 s, or the servers' maximum if that is lower, and the minimum is 1 s. The
   * cluster releases them shortly after the lease expires. A shorter lease replaces a dead client sooner, but
   * survives only shorter outages.
   */
  readonly leaseMs?: number | undefined
  // Figures: client-connection.ts: MAX_BLOCKED_MS
  /**
   * While synchronous code blocks the event loop, a thread renews the lease, for at most this long. The default is
   * 10 minutes, and the thread starts with the first lock, leadership or job. If you set the option, it starts in
   * `connect`. With 0 there is no thread, and code that blocks for two thirds of the lease can lose its lock.
   */
  readonly maxBlockedMs?: number | undefined
  // Figures: TIMEOUT_MS
  /**
   * How long `connect` and each call wait for a server with a majority. It does not limit the wait for a held lock or
   * for a job. The default is 30 s, and it may be `Infinity`.
   */
  readonly timeoutMs?: number | undefined
  /** Ends the wait of `connect`, which then rejects with its reason. It has no effect on a connected client. */
  readonly signal?: AbortSignal | undefined
  /**
   * Names this client in listings. Defaults to the host name and the process id. A client whose services use different
   * servers is listed at each.
   */
  readonly label?: string | undefined
  /** Receives log lines, such as the reason for each change of server. */
  readonly log?: ClusterContext['logger']
  /** With false, unknown options and values that JSON would change cause a process warning, instead of a TypeError. */
  readonly strict?: boolean | undefined
}

export interface ClientSettings
  extends Pick<ClientOptions, 'token' | 'ca' | 'learnServers' | 'leaseMs' | 'maxBlockedMs' | 'log' | 'strict'> {
  readonly servers: readonly ServerAddress[]
  readonly timeoutMs: number
  readonly label: string
  /** The credential file, and the options that win over it. The token stays, because a session is bound to it. */
  readonly source?: { readonly path: string; readonly given: CredentialFile } | undefined
}

/** The settings that choose and verify servers. They are plain data, so they can be sent to a thread. */
export type ContactSettings = Pick<ClientSettings, 'servers' | 'token' | 'ca' | 'learnServers' | 'source'>

type CredentialFile = Pick<ClientOptions, 'servers' | 'token' | 'ca' | 'learnServers'>

function checkServers(name: string, value: unknown): void {
  if ([value].flat().some(each => typeof each !== 'string')) throw wrongArgument(name, 'a list of addresses', value)
}

/** The errors of these checks do not show the value. */
function checkToken(name: string, value: unknown): void {
  if (typeof value !== 'string' || !/^\S{1,1024}$/.test(value.trim()))
    throw new ArgumentError(`${name} must be the text of a token`)
}

function checkCertificates(name: string, value: unknown): void {
  const isText = typeof value === 'string' || value instanceof Uint8Array
  if (!isText || !caText(value).includes(' CERTIFICATE-----'))
    throw new ArgumentError(`${name} must contain certificates in PEM format; read the file first`)
}

const CHECKS: OptionChecks<ClientOptions> = {
  servers: checkServers,
  credentialFile: checkText,
  token: checkToken,
  ca: checkCertificates,
  learnServers: checkBoolean,
  leaseMs: (name, ms) => checkWhole(name, ms, SESSION_LEASE_MIN_MS, TIME_MAX_MS),
  maxBlockedMs: (name, ms) => checkWhole(name, ms, 0, TIME_MAX_MS),
  timeoutMs: (name, ms) => ms === Number.POSITIVE_INFINITY || checkWhole(name, ms, 1, TIME_MAX_MS),
  ...CALL_CHECKS,
  label: checkLabel,
  log: checkFunction,
  strict: checkBoolean,
}

/** The names of missing options in an error. */
interface ContactNames {
  readonly servers: string
  readonly credential: string
}
const CONTACT_NAMES: ContactNames = { servers: 'servers', credential: 'credentialFile or token' }

export async function clientSettingsOf(
  options: ClientOptions,
  names: ContactNames = CONTACT_NAMES,
): Promise<ClientSettings> {
  checkOptions(options, CHECKS, 'connect', STRICT)
  const path = options.credentialFile ?? variable('COROSYNC_CREDENTIAL_FILE')
  const servers = options.servers ?? variable('COROSYNC_SERVERS')
  const given = {
    // A proxy, as some configuration libraries return, could not be sent to a thread.
    servers: typeof servers === 'object' ? [...servers] : servers,
    token: options.token,
    ca: options.ca,
    learnServers: options.learnServers ?? switchVariable('COROSYNC_LEARN_SERVERS'),
  }
  const contact = contactWith(given, path === undefined ? {} : await readCredentialFile(path), names)
  const absolute = path && (ifPermitted(() => resolve(path)) ?? path)
  return {
    ...options,
    ...contact,
    source: absolute === undefined ? undefined : { path: absolute, given: { ...given, token: contact.token } },
    leaseMs: options.leaseMs ?? undefined,
    timeoutMs: options.timeoutMs ?? TIMEOUT_MS,
    label: options.label ?? `${ifPermitted(hostname) ?? 'unknown'}:${process.pid}`.slice(-LABEL_LENGTH_MAX),
  }
}

/** Reads the credential file again. Rejects while it is invalid. */
export async function reloadContact(source: NonNullable<ClientSettings['source']>): Promise<ContactSettings> {
  return { ...contactWith(source.given, await readCredentialFile(source.path), CONTACT_NAMES), source }
}

function contactWith(options: CredentialFile, file: CredentialFile, names: ContactNames): ContactSettings {
  const token = (options.token ?? file.token ?? variable('COROSYNC_TOKEN'))?.trim()
  const listed = options.servers ?? file.servers ?? (token ? [] : localSocketPath())
  const texts = (typeof listed === 'string' ? listed.split(',') : listed).map(text => text.trim())
  if (texts.length === 0) throw new ArgumentError(`there is no server: pass ${names.servers}, or set COROSYNC_SERVERS`)
  const servers = [...new Map(texts.map(parseServerAddress).map(server => [server.text, server])).values()]
  const remote = servers.find(({ kind }) => kind !== 'socket')
  if (remote !== undefined && servers.some(({ kind }) => kind === 'socket'))
    throw new ArgumentError('servers cannot mix sockets and network addresses: a session is bound to its credential')
  if (remote !== undefined && token === undefined) {
    const advice = `pass ${names.credential}, or set COROSYNC_CREDENTIAL_FILE`
    throw new ArgumentError(`the server ${remote.text} needs a credential: ${advice}`)
  }
  const learnServers = options.learnServers ?? file.learnServers ?? true
  return { servers, token, ca: options.ca ?? file.ca ?? undefined, learnServers }
}

export async function readCredentialFile(path: string): Promise<CredentialFile> {
  try {
    const file: CredentialFile = JSON.parse(decodeText(await readLimitedFile(path))) ?? {}
    checkToken('token', file.token)
    if (file.ca) checkCertificates('ca', file.ca)
    if (file.servers) checkServers('servers', file.servers)
    checkBoolean('learnServers', file.learnServers ?? true)
    return file
  } catch (error) {
    // A syntax error would quote the token.
    const reason = error instanceof SyntaxError ? 'it is not JSON' : (error as Error).message
    if (path.trimStart().startsWith('{')) throw new ArgumentError('the credential file must be a path, not its content')
    if (/cst_[\w-]{43}/.test(path)) throw new ArgumentError('the credential file must be a path, not a token')
    throw new ArgumentError(`cannot use the credential file ${path}: ${reason}`)
  }
}

function variable(name: string): string | undefined {
  return ifPermitted(() => process.env[name]) || undefined
}

function switchVariable(name: string): boolean | undefined {
  const text = variable(name)
  if (text === undefined) return undefined
  if (!/^(true|yes|on|1|false|no|off|0)$/i.test(text)) throw wrongArgument(name, 'true or false', text)
  return /^(true|yes|on|1)$/i.test(text)
}

/** Deno throws unless the user has allowed the access. */
function ifPermitted(read: () => string | undefined): string | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
