// The addresses of servers. In: their text. Out: sockets, on which a server beyond loopback is always verified.

import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { CALLS_PORT, loopbackAddressOf } from '../call-protocol/network.js'
import { ArgumentError, describeValue } from '../core/validation/arguments.js'

export type ServerAddress = { readonly text: string } & (
  | { readonly kind: 'socket' }
  | { readonly kind: 'tls' | 'tcp'; readonly host: string; readonly port: number }
)

export function parseServerAddress(text: string): ServerAddress {
  if (!text.includes('://') && /[/\\]|\.sock$/.test(text)) return { kind: 'socket', text }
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

/** Calls `onReady` when the server is verified. Nothing may be written earlier. */
export function dialServer(address: ServerAddress, ca: string | Uint8Array | undefined, onReady: () => void): Socket {
  if (address.kind === 'socket') return connect({ path: address.text }, onReady)
  const { host, port } = address
  if (address.kind === 'tcp') return connect({ host, port }, onReady).setNoDelay()
  const options = {
    host,
    port,
    // Overrides NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
    ...(ca === undefined ? {} : { ca: Buffer.from(ca as string).toString() }),
    ...(isIP(host) === 0 ? { servername: host } : {}),
  }
  const socket = connectTls(options, () => {
    socket.setNoDelay()
    onReady()
  })
  return socket
}
