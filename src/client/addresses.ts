// The addresses of servers. In: their text. Out: sockets, on which a server beyond loopback is always verified.

import { X509Certificate } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { connect, isIP, type Socket } from 'node:net'
import tls, { connect as connectTls, createSecureContext, type PeerCertificate, type SecureContext } from 'node:tls'
import { isNodeJs } from '../base/sys/runtime.js'
import { decodeText } from '../base/wire/decode-text.js'
import { CALLS_PORT, loopbackAddressOf } from '../connection/call-protocol/network.js'
import { ConnectionLostError } from '../connection/core/errors.js'
import { ArgumentError, describeValue } from '../connection/core/validation/arguments.js'

export type ServerAddress = {
  readonly text: string
  /** One address of a host name. The certificate is still verified against that name. */
  readonly ip?: string
} & ({ readonly kind: 'socket' } | { readonly kind: 'tls' | 'tcp'; readonly host: string; readonly port: number })

/** A client that has made no call sends no heartbeats. It must still leave a dead host, to hear of new servers. */
const KEEP_ALIVE_MS = 30_000

/** Text that has a slash, but is not meant as a path. */
const URL_LIKE = /:\/\/|^unix:\/|^[^/]*:\d+\/(?!.*\.sock$)/

export function parseServerAddress(written: string): ServerAddress {
  // The path of a socket never ends with a slash.
  const text = written.replace(/(?<=[\w\]])\/$/, '').replace(/^\w+:\/\//, scheme => scheme.toLowerCase())
  if (!URL_LIKE.test(text) && /[/\\]|\.sock$/.test(text)) return { kind: 'socket', text }
  const [, kind = 'tls', name, ipv6, digits] = /^(?:(tls|tcp):\/\/)?(?:([\w.-]+)|\[(.+)\])(?::(\d+))?$/.exec(text) ?? []
  const host = name ?? (ipv6 !== undefined && isIP(ipv6) === 6 ? ipv6 : undefined)
  const port = Number(digits ?? CALLS_PORT)
  if (host === undefined || /^\d+$/.test(host) || port < 1 || port > 0xffff) {
    const forms = 'HOST:PORT, [IPV6]:PORT, tcp://127.0.0.1:PORT or the path of a socket'
    throw new ArgumentError(`a server must be ${forms}, not ${describeValue(text.replace(/[^/]*@/, '...@'))}`)
  }
  if (kind === 'tls') return { kind, text, host, port }
  const address = loopbackAddressOf(host)
  if (address !== undefined) return { kind: 'tcp', text, host: address, port }
  throw new ArgumentError(`${text} would send the credential unencrypted: tcp:// is only for loopback addresses`)
}

export type HostLookup = (host: string) => Promise<readonly string[]>

export async function lookUpHost(host: string): Promise<readonly string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address)
}

export function hasHostName(address: ServerAddress): address is ServerAddress & { readonly host: string } {
  return address.kind === 'tls' && address.ip === undefined && isIP(address.host) === 0
}

/** Returns one server for each address of a host name. Rejects with ConnectionLostError. */
export async function resolveServer(
  address: ServerAddress,
  lookUp: HostLookup = lookUpHost,
): Promise<readonly ServerAddress[]> {
  if (!hasHostName(address)) return [address]
  const found = await lookUp(address.host).catch((cause: NodeJS.ErrnoException) => {
    throw new ConnectionLostError(`${address.text}: ${cause.code ?? cause.message}`, { cause })
  })
  const ips = [...new Set(found)]
  if (ips.length > 1) return ips.map(ip => ({ ...address, ip, text: `${address.text} (${ip})` }))
  // Deno may have the permission for the name only.
  return [ips[0] !== undefined && isNodeJs() ? { ...address, ip: ips[0] } : address]
}

/** Splits the servers of one name by IP version. Its hosts may listen on only one, as is usual for `localhost`. */
export function byIpVersion<Item extends { readonly address: ServerAddress }>(
  servers: readonly Item[],
): readonly (readonly Item[])[] {
  const ipv6 = servers.filter(({ address }) => address.ip?.includes(':'))
  return [servers.filter(server => !ipv6.includes(server)), ipv6].filter(({ length }) => length > 0)
}

/** Files that were concatenated may each have a byte order mark, which OpenSSL refuses. */
export function caText(ca: string | Uint8Array): string {
  return decodeText(Buffer.from(ca as string), { file: 'ca', fatal: false }).replaceAll('\ufeff', '')
}

let lastTrusted: { readonly ca: string; readonly context: SecureContext } | undefined

/** Parsing the CA takes a sixth of a handshake, and more of an attempt that is given up. */
function contextFor(ca: string): SecureContext {
  if (lastTrusted?.ca !== ca) lastTrusted = { ca, context: createContext(ca) }
  return lastTrusted.context
}

/** Node.js may add a spare key share of P-384, which doubles the cost of a handshake. OpenSSL's own is of X25519. */
function createContext(ca: string): SecureContext {
  try {
    if (isNodeJs() && tls.DEFAULT_ECDH_CURVE === 'auto') return createSecureContext({ ca, ecdhCurve: 'DEFAULT' })
  } catch {
    // OpenSSL knows that name from 3.5 on.
  }
  return createSecureContext({ ca })
}

/** Node.js 22.23.1 takes an IPv6 address for a host name, so OpenSSL has the last word. */
function checkIpv6Identity(host: string, certificate: PeerCertificate): Error | undefined {
  const error = tls.checkServerIdentity(host, certificate)
  return error && new X509Certificate(certificate.raw).checkIP(host.replace(/%.*/, '')) ? undefined : error
}

/** Calls `onReady` when the server is verified. Nothing may be written earlier. */
export function dialServer(address: ServerAddress, ca: string | Uint8Array | undefined, onReady: () => void): Socket {
  if (address.kind === 'socket') return connect({ path: address.text }, onReady)
  const { host, port } = address
  if (address.kind === 'tcp') return connect({ host, port }, onReady).setNoDelay()
  const options = {
    host: address.ip ?? host,
    port,
    // Overrides NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
    ...(ca === undefined ? {} : { secureContext: contextFor(caText(ca)) }),
    ...(isIP(host) === 0 ? { servername: host } : {}),
    ...(isIP(host) === 6
      ? { checkServerIdentity: (_: string, peer: PeerCertificate) => checkIpv6Identity(host, peer) }
      : {}),
  }
  const socket = connectTls(options, () => {
    socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_MS)
    onReady()
  })
  return socket
}

/** The same for all spellings of the port and the scheme. */
export function endpointOf(address: ServerAddress): string {
  return address.kind === 'tls' ? `${address.host.toLowerCase()}:${address.port}` : address.text
}
