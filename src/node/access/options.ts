// The `listen` option of embedded nodes, which the flags of the coordination server also become. In: the user's
// values. Out: an address and the paths of the secrets, or a TypeError that names the option. Reads no file.

import { isIP } from 'node:net'
import { join, resolve } from 'node:path'
import { CALLS_PORT, loopbackAddressOf } from '../../connection/call-protocol/network.js'
import { ArgumentError, checkObject, checkWhole, wrongArgument } from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, unchecked } from '../../connection/core/validation/options.js'

/** The `listen` option of `startNode`: where the node accepts clients of `corosync-ts/client`, and tools. */
export interface ListenOptions {
  /** The path of a Unix socket. Only this process's user and root can connect, and they need no credential. */
  readonly socket?: string | undefined
  // Figures: CALLS_PORT
  /** `host` or `host:port` (default port: 5410). Needs credentials and, unless it is loopback, a certificate. */
  readonly address?: string | undefined
  /**
   * `host` or `host:port` under which clients learn of this server, or `none`. Defaults to the host of `address` or of
   * the ring, whichever the certificate covers, and to the port of `address`. A listener without TLS advertises
   * nothing, and only clients on loopback learn loopback addresses.
   */
  readonly advertise?: string | undefined
  /**
   * The folder `node` of `corosync-services init`. It has the defaults of the next three options. It does not encrypt
   * the ring.
   */
  readonly secretsDir?: string | undefined
  /** The server's certificate chain, as PEM. Like the other two files, it is read again when it changes. */
  readonly certFile?: string | undefined
  /** The private key of the certificate, as PEM. */
  readonly keyFile?: string | undefined
  /**
   * The hashes of the first credentials. The file is the same on all nodes:
   * `{"credentials": [{"id", "name", "role", "prefix", "sha256"}]}`, with the hexadecimal hash of a random token.
   */
  readonly credentialsFile?: string | undefined
  // Figures: LEASE_CAP_MS.least, LEASE_CAP_MS.most, LEASE_CAP_MS.usual
  /** The longest lease of a session, from 1000 to 600 000 ms (default: 30 000). */
  readonly maxLeaseMs?: number | undefined
}

export interface TcpEndpoint {
  readonly host: string
  readonly port: number
}

export interface NetworkSettings extends TcpEndpoint {
  readonly credentialsFile: string
  /** Undefined if the listener chooses. Without a host, it advertises nothing. */
  readonly advertised: Partial<TcpEndpoint> | undefined
  readonly tls: { readonly certFile: string; readonly keyFile: string } | undefined
}

export const LEASE_CAP_MS = { least: 1000, usual: 30_000, most: 600_000 } as const
/** The limit of DNS. */
export const HOST_LENGTH_MAX = 253
export const SECRET_FILES = { certFile: 'server.crt', keyFile: 'server.key', credentialsFile: 'credentials.json' }
const NETWORK_OPTIONS = ['advertise', 'secretsDir', 'certFile', 'keyFile', 'credentialsFile'] as const
const TEXT_OPTIONS = ['socket', 'address', ...NETWORK_OPTIONS] as const

/** Undefined unless the text is `host`, `host:port`, an IPv6 address, or `[address]:port`. */
export function parseEndpoint(text: string): TcpEndpoint | undefined {
  // The pattern of Node.js for IPv6 takes milliseconds to compile.
  if (/:.*:/.test(text) && isIP(text) === 6) return { host: text, port: CALLS_PORT }
  const [, bracketed, name, port = CALLS_PORT] = /^(?:\[(.+)\]|(\w[\w.-]*))(?::(\d+))?\/?$/.exec(text.trim()) ?? []
  const host = bracketed ?? name
  if (host === undefined || Number(port) > 0xffff) return undefined
  // The resolver would take a bare port number for an IPv4 address.
  const mustBeIp = bracketed !== undefined || /^[\d.]+$/.test(host)
  return mustBeIp && isIP(host) === 0 ? undefined : { host, port: Number(port) }
}

export function endpointText({ host, port }: TcpEndpoint): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

export function checkListen(name: string, value: unknown): void {
  checkObject(name, value)
  const options = value as ListenOptions
  const checkFilled = (option: string, text: unknown): void => {
    if (typeof text !== 'string' || !/^[^\0]+$/.test(text))
      throw wrongArgument(`${name}.${option}`, 'non-empty text', text)
  }
  const checks = { ...Object.fromEntries(TEXT_OPTIONS.map(option => [option, checkFilled])), maxLeaseMs: unchecked }
  checkOptions<object>(options, checks, name, STRICT)
  checkWhole(`${name}.maxLeaseMs`, options.maxLeaseMs ?? LEASE_CAP_MS.usual, LEASE_CAP_MS.least, LEASE_CAP_MS.most)
  if (networkSettingsOf(options) === undefined && !options.socket) {
    throw new ArgumentError(`${name} needs a socket, an address, or both`)
  }
}

/** Undefined without an address. `nameOf` gives the name of an option in errors. */
export function networkSettingsOf(
  options: ListenOptions,
  nameOf = (option: keyof ListenOptions): string => `listen.${option}`,
): NetworkSettings | undefined {
  const { address, secretsDir } = options
  const needs = (option: keyof ListenOptions, what: string): Error =>
    new ArgumentError(`${nameOf(option)} needs ${what}`)
  if (!address) {
    const unused = NETWORK_OPTIONS.find(option => options[option])
    if (unused !== undefined) throw needs(unused, nameOf('address'))
    return undefined
  }
  const endpoint = parseEndpoint(address)
  if (endpoint === undefined) throw wrongArgument(nameOf('address'), "host:port, such as '0.0.0.0:5410'", address)
  const advertised = options.advertise ? advertisedOf(nameOf('advertise'), options.advertise) : undefined
  if (options.certFile && !options.keyFile) throw needs('certFile', nameOf('keyFile'))
  if (options.keyFile && !options.certFile) throw needs('keyFile', nameOf('certFile'))
  const [credentialsFile, certFile, keyFile] = (['credentialsFile', 'certFile', 'keyFile'] as const).map(option => {
    const path = options[option] ?? (secretsDir && join(secretsDir, SECRET_FILES[option]))
    return path && resolve(path)
  })
  const advice = `set ${nameOf('secretsDir')} to the folder 'node' of corosync-services init, or set`
  if (!credentialsFile) throw needs('address', `credentials: ${advice} ${nameOf('credentialsFile')}`)
  if (certFile && keyFile) return { ...endpoint, advertised, credentialsFile, tls: { certFile, keyFile } }
  const host = loopbackAddressOf(endpoint.host)
  if (host !== undefined) return { host, port: endpoint.port, advertised, credentialsFile, tls: undefined }
  throw needs('address', `TLS beyond loopback: ${advice} ${nameOf('certFile')} and ${nameOf('keyFile')}`)
}

function advertisedOf(name: string, text: string): Partial<TcpEndpoint> {
  if (text === 'none') return {}
  const { host = '', port = 0 } = parseEndpoint(text) ?? {}
  if (port === 0 || host.length > HOST_LENGTH_MAX || /^[0.:]*$|%/.test(host))
    throw wrongArgument(name, "the host or host:port to which clients connect, or 'none'", text)
  const hasPort = isIP(text) === 0 && /:\d+\/?$/.test(text.trim())
  return hasPort ? { host, port } : { host }
}
