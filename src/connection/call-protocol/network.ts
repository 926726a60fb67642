// The rules for connections over TCP that servers and clients share (spec: calls 5).

import { isIP } from 'node:net'

export const CALLS_PORT = 5410
/** How long clients have to move to another server before a planned stop. */
export const CLIENT_LEAVE_MS = 1000

/** Undefined beyond loopback. It resolves no name: a resolver must not decide whether tokens travel unencrypted. */
export function loopbackAddressOf(host: string): string | undefined {
  if (host === 'localhost') return '127.0.0.1'
  return host === '::1' || (isIP(host) === 4 && host.startsWith('127.')) ? host : undefined
}
