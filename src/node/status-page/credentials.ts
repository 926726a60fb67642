// The credentials of the status server: a token, a server certificate, an authority for client certificates. In: their
// files, a request. Out: TLS settings, and whether the request may be served. Messages never contain a secret.

import { createHash, timingSafeEqual, X509Certificate } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { createSecureContext, type SecureContextOptions, type TLSSocket } from 'node:tls'
import { readLimitedFile, readLimitedFileSync } from '../../base/sys/limited-file.js'
import { decodeText } from '../../base/wire/decode-text.js'
import { parseServerIdentity } from '../../connection/core/validation/pem.js'
import type { StatusListen } from '../../engine/config/status.js'
import type { HttpReply } from '../health/routes.js'

/** Requests are not rate-limited, so the token must be too long to guess. */
export const TOKEN_LENGTH_MIN = 16
/** The upper bound leaves room in a request's headers, which node:http limits to 16 KiB. */
export const TOKEN_LENGTH_MAX = 4096

type ReadText = (path: string) => string

export interface StatusCredentials {
  /** The SHA-256 digests of the tokens. They have equal lengths, so they can be compared in constant time. */
  readonly tokenDigests: readonly Buffer[] | undefined
  readonly tls: Pick<SecureContextOptions, 'cert' | 'key' | 'ca'> | undefined
}

/** Rejects with the cause if a file is unreadable or invalid. */
export async function loadStatusCredentials(listen: StatusListen): Promise<StatusCredentials> {
  const texts = new Map<string, string>()
  for (const path of [listen.tokenFile, ...Object.values(listen.tls ?? {})]) {
    if (path !== undefined) texts.set(path, decodeText(await readLimitedFile(path), { file: path, fatal: false }))
  }
  return parseCredentials(listen, path => texts.get(path)!)
}

/** For `corosync -t`: why the files are invalid. The configuration's own checks report unreadable ones. */
export function whyCredentialsInvalid(listen: StatusListen): string | undefined {
  try {
    parseCredentials(listen, path => decodeText(readLimitedFileSync(path), { file: path, fatal: false }))
    return undefined
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException
    return syscall === undefined ? message : undefined
  }
}

function parseCredentials({ tokenFile, tls }: StatusListen, read: ReadText): StatusCredentials {
  return {
    tokenDigests: tokenFile === undefined ? undefined : readTokens(tokenFile, read).map(digestOf),
    tls: tls && readTls(tls, read),
  }
}

export function requiresCredentials({ tokenDigests, tls }: StatusCredentials): boolean {
  return tokenDigests !== undefined || tls?.ca !== undefined
}

/** Undefined if the request has every credential that is configured. */
export function credentialsRefusal(
  { tokenDigests, tls }: StatusCredentials,
  request: IncomingMessage,
): HttpReply | undefined {
  if (tls?.ca !== undefined && !hasClientCertificate(request.socket as TLSSocket)) {
    return { status: 403, body: 'A valid client certificate is required.\n' }
  }
  const given = digestOf(tokenOf(request))
  if (tokenDigests === undefined || tokenDigests.some(digest => timingSafeEqual(digest, given))) return undefined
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

/** The file has the old and the new token during a rotation. */
function readTokens(path: string, read: ReadText): readonly string[] {
  const tokens = read(path)
    .trim()
    .split(/\s*\n\s*/)
  const isValid = (token: string): boolean =>
    token.length >= TOKEN_LENGTH_MIN && token.length <= TOKEN_LENGTH_MAX && /^[!-~]+$/.test(token)
  if (tokens.every(isValid)) return tokens
  throw new Error(
    `${path} must contain one token of ${TOKEN_LENGTH_MIN} to ${TOKEN_LENGTH_MAX} printable ASCII characters on each line, without spaces`,
  )
}

function readTls(
  { certFile, keyFile, clientCaFile }: NonNullable<StatusListen['tls']>,
  read: ReadText,
): StatusCredentials['tls'] {
  const chainText = readCertificates(certFile, read)
  const keyText = read(keyFile)
  const authority = clientCaFile === undefined ? {} : { ca: readCertificates(clientCaFile, read) }
  try {
    const { cert, key } = parseServerIdentity(chainText, keyText)
    createSecureContext({ cert, key })
    return { cert, key, ...authority }
  } catch (error) {
    throw new Error(`${keyFile} is not an unencrypted private key for ${certFile}: ${(error as Error).message}`)
  }
}

/** Node.js would silently replace an empty list of authorities with the public ones. */
function readCertificates(path: string, read: ReadText): string {
  const text = read(path)
  try {
    new X509Certificate(text)
  } catch {
    throw new Error(`${path} contains no certificate in PEM format`)
  }
  return text
}
