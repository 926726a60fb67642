// The credentials of the status server: a token, a server certificate, an authority for client certificates. In: their
// files, a request. Out: TLS settings, and whether the request may be served. Messages never contain a secret.

import { createHash, createPrivateKey, timingSafeEqual, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { createSecureContext, type SecureContextOptions, type TLSSocket } from 'node:tls'
import type { StatusListen } from '../../engine/config/status.js'
import type { HttpReply } from './routes.js'

/** Requests are not rate-limited, so the token must be too long to guess. */
export const TOKEN_LENGTH_MIN = 16
/** The upper bound leaves room in a request's headers, which node:http limits to 16 KiB. */
export const TOKEN_LENGTH_MAX = 4096

export interface StatusCredentials {
  /** The SHA-256 digest of the token. Digests have equal lengths, so they can be compared in constant time. */
  readonly tokenDigest: Buffer | undefined
  readonly tls: Pick<SecureContextOptions, 'cert' | 'key' | 'ca'> | undefined
}

/** Rejects with the cause if a file is unreadable or invalid. */
export async function loadStatusCredentials({ tokenFile, tls }: StatusListen): Promise<StatusCredentials> {
  return {
    tokenDigest: tokenFile === undefined ? undefined : digestOf(await readToken(tokenFile)),
    tls: tls && (await readTls(tls)),
  }
}

export function requiresCredentials({ tokenDigest, tls }: StatusCredentials): boolean {
  return tokenDigest !== undefined || tls?.ca !== undefined
}

/** Undefined if the request has every credential that is configured. */
export function credentialsRefusal(
  { tokenDigest, tls }: StatusCredentials,
  request: IncomingMessage,
): HttpReply | undefined {
  if (tls?.ca !== undefined && !hasClientCertificate(request.socket as TLSSocket)) {
    return { status: 403, body: 'A valid client certificate is required.\n' }
  }
  if (tokenDigest === undefined || timingSafeEqual(tokenDigest, digestOf(tokenOf(request)))) return undefined
  const headers = { 'www-authenticate': 'Basic realm="corosync", Bearer realm="corosync"' }
  return { status: 401, body: 'A valid token is required.\n', headers }
}

/** `authorized` alone is not enough: it is also true for a resumed TLS 1.3 session that never had a certificate. */
function hasClientCertificate(socket: TLSSocket): boolean {
  return socket.authorized && socket.getPeerX509Certificate() !== undefined
}

/** The bearer token or, for browsers, the password of basic authentication. Empty if there is neither. */
function tokenOf({ headers }: IncomingMessage): string {
  const [, scheme = '', value = ''] = /^(bearer|basic) +(\S+)$/i.exec(headers.authorization ?? '') ?? []
  if (scheme.toLowerCase() === 'bearer') return value
  const pair = Buffer.from(value, 'base64').toString()
  return pair.slice(pair.indexOf(':') + 1)
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest()
}

async function readToken(path: string): Promise<string> {
  const token = (await readFile(path, 'utf8')).trim()
  if (token.length >= TOKEN_LENGTH_MIN && token.length <= TOKEN_LENGTH_MAX && /^[!-~]+$/.test(token)) return token
  throw new Error(
    `${path} must contain one token of ${TOKEN_LENGTH_MIN} to ${TOKEN_LENGTH_MAX} printable ASCII characters, without spaces`,
  )
}

async function readTls({
  certFile,
  keyFile,
  clientCaFile,
}: NonNullable<StatusListen['tls']>): Promise<StatusCredentials['tls']> {
  const cert = await readCertificates(certFile)
  const key = await readFile(keyFile, 'utf8')
  try {
    createSecureContext({ cert, key })
    // An empty key is accepted above, and so is a key of another algorithm.
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) throw new Error('they do not match')
  } catch (error) {
    throw new Error(`${keyFile} is not an unencrypted private key for ${certFile}: ${(error as Error).message}`)
  }
  return { cert, key, ...(clientCaFile === undefined ? {} : { ca: await readCertificates(clientCaFile) }) }
}

/** Node.js would silently replace an empty list of authorities with the public ones. */
async function readCertificates(path: string): Promise<string> {
  const text = await readFile(path, 'utf8')
  try {
    new X509Certificate(text)
  } catch {
    throw new Error(`${path} contains no certificate in PEM format`)
  }
  return text
}
