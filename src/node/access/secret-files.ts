// The certificate and the credentials file of a listener. In: paths. Out: their last valid content, and log lines.
// The files are polled and compared by content: change notifications miss swapped symbolic links and network mounts.

import { constants, type X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import { CsError } from '../../base/cs-errors.js'
import { readLimitedFile } from '../../base/sys/limited-file.js'
import { type DecodeOptions, decodeText } from '../../base/wire/decode-text.js'
import type { ClusterContext } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { Timer } from '../../connection/core/timers.js'
import { parseServerIdentity } from '../../connection/core/validation/pem.js'
import { covers } from './advertised-address.js'
import { type HashedCredential, parseCredentialsFile } from './credentials.js'
import type { NetworkSettings } from './options.js'

const POLL_MS = 2000
const DAY_MS = 86_400_000
/** Warnings start this long before the expiry, or in the last sixth of a short validity. */
const WARNING_MS = 30 * DAY_MS
/** The extended key usage that TLS clients require, if a certificate has any. */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1'

interface ServerCertificate {
  readonly context: SecureContext
  readonly content: X509Certificate
  readonly expiresAt: number
  readonly warnsFrom: number
}

function parseCertificate(chainText: string, keyText: string): ServerCertificate {
  const { certificate, cert, key } = parseServerIdentity(chainText, keyText)
  const expiresAt = Date.parse(certificate.validTo)
  if (expiresAt <= Date.now()) throw new Error(`it expired at ${new Date(expiresAt).toISOString()}`)
  const startsAt = Date.parse(certificate.validFrom)
  if (startsAt > Date.now()) throw new Error(`it is not valid before ${new Date(startsAt).toISOString()}`)
  if (certificate.keyUsage?.includes(SERVER_AUTH) === false) throw new Error('its extended key usage lacks serverAuth')
  return {
    context: createSecureContext({
      cert,
      key,
      minVersion: 'TLSv1.2',
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
    }),
    content: certificate,
    expiresAt,
    warnsFrom: expiresAt - Math.min(WARNING_MS, (expiresAt - startsAt) / 6),
  }
}

/** The hosts that a client can verify with `previous`, but not with `next`. */
function lostHosts(previous: X509Certificate, next: X509Certificate): readonly string[] {
  const names = `${previous.subjectAltName ?? ''}\n${previous.subject}`.matchAll(/(?:DNS:|IP Address:|CN=)([\w.:*-]+)/g)
  const hosts = new Set(Array.from(names, ([, host = '']) => host))
  return [...hosts].filter(host => covers(previous, host) && !covers(next, host))
}

/** Files that are valid only together. */
class FileSet<Value> {
  value: Value | undefined
  readonly #title: string
  readonly #paths: readonly string[]
  readonly #decoding: DecodeOptions
  readonly #parse: (...texts: string[]) => Value
  #texts: readonly string[] = []
  #problem = ''

  constructor(
    what: string,
    paths: readonly string[],
    parse: (...texts: string[]) => Value,
    decoding: DecodeOptions = {},
  ) {
    this.#title = `${what} in ${paths.join(' and ')}`
    this.#paths = paths
    this.#parse = parse
    this.#decoding = decoding
  }

  /** True if the content has changed. */
  async load(): Promise<boolean> {
    try {
      const texts: string[] = []
      // One at a time, so that a hung mount occupies one thread of the pool.
      for (const path of this.#paths) texts.push(decodeText(await readLimitedFile(path), this.#decoding))
      if (texts.every((text, index) => text === this.#texts[index])) return false
      this.value = this.#parse(...texts)
      this.#texts = texts
      return true
    } catch (cause) {
      throw new ClusterError(CsError.INVALID_PARAM, `cannot use ${this.#title}: ${(cause as Error).message}`, { cause })
    }
  }

  async reload(context: ClusterContext): Promise<boolean> {
    try {
      const hasChanged = await this.load()
      this.#problem = ''
      if (hasChanged) context.log('notice', `Reloaded ${this.#title}.`)
      return hasChanged
    } catch (error) {
      const { message } = error as Error
      if (message !== this.#problem) context.alert('warning', `The previous content stays in use: ${message}.`)
      this.#problem = message
      return false
    }
  }
}

function credentialsIn(path: string): FileSet<readonly HashedCredential[]> {
  return new FileSet('the credentials', [path], parseCredentialsFile)
}

/** Rejects with an error that names the file. */
export async function readCredentialsFile(path: string): Promise<readonly HashedCredential[]> {
  const file = credentialsIn(path)
  await file.load()
  return file.value!
}

export class SecretFiles {
  readonly #credentials: FileSet<readonly HashedCredential[]>
  readonly #certificate: FileSet<ServerCertificate> | undefined
  #timer: Timer | undefined
  #isClosed = false
  #nextWarningAt = 0

  /** Rejects with an error that names the file. */
  static async read(settings: NetworkSettings): Promise<SecretFiles> {
    const files = new SecretFiles(settings)
    await files.#credentials.load()
    await files.#certificate?.load()
    return files
  }

  private constructor({ credentialsFile, tls }: NetworkSettings) {
    this.#credentials = credentialsIn(credentialsFile)
    this.#certificate =
      tls && new FileSet('the certificate', [tls.certFile, tls.keyFile], parseCertificate, { fatal: false })
  }

  get certificate(): ServerCertificate | undefined {
    return this.#certificate?.value
  }

  /** Calls `use` now, and after each change of the credentials. */
  follow(context: ClusterContext, use: (credentials: readonly HashedCredential[]) => void): void {
    const schedule = (): void => {
      if (this.#isClosed) return
      this.#warnOfExpiry(context)
      this.#timer = context.timers.after(POLL_MS, poll).unref()
    }
    const poll = async (): Promise<void> => {
      if (await this.#credentials.reload(context)) use(this.#credentials.value!)
      await this.#reloadCertificate(context)
      schedule()
    }
    use(this.#credentials.value!)
    schedule()
  }

  /** A certificate with fewer hosts is used anyway: a host may be retired, and the previous certificate will expire. */
  async #reloadCertificate(context: ClusterContext): Promise<void> {
    const previous = this.certificate
    if (!(await this.#certificate?.reload(context))) return
    this.#nextWarningAt = 0
    const lost = lostHosts(previous!.content, this.certificate!.content).join(', ')
    if (lost === '') return
    context.alert(
      'warning',
      `The new server certificate no longer covers ${lost}. Clients that use such a name cannot connect.`,
    )
  }

  #warnOfExpiry(context: ClusterContext): void {
    const { certificate } = this
    const now = Date.now()
    if (certificate === undefined || now < Math.max(certificate.warnsFrom, this.#nextWarningAt)) return
    const { expiresAt } = certificate
    const isValid = now < expiresAt
    this.#nextWarningAt = isValid ? Math.min(now + DAY_MS, expiresAt) : now + DAY_MS
    const fact = `The server certificate ${isValid ? 'expires' : 'expired'} at ${new Date(expiresAt).toISOString()}`
    const advice = 'Replace its file, for example with corosync-services init --renew'
    context.alert(isValid ? 'warning' : 'error', `${fact}; after that, no client can connect. ${advice}.`)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }
}
