// Decides which clients of the coordination server may use the availability manager, which starts programs as root on
// every node. The rule is the daemon's: user 0, group 0, and the users and groups in `uidgid`. The server's own user is
// admitted too. In: a client's socket, the daemon's configuration map. Out: an error for any other client, and a log
// line. Administrative calls have the same rule. For all other services, socket-admission.ts decides.

import type { Server, Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { RateLimitedLog } from '../../base/log-rate-limit.js'
import { type PeerCredentials, peerCredentials } from '../../base/sys/unix-socket.js'
import { uidgidKeysOf } from '../../base/uidgid-keys.js'
import type { ConfigurationMap } from '../../connection/core/cmap.js'
import { ClusterError } from '../../connection/core/errors.js'

const RESTRICTED = new Map([
  ['amf', 'the availability manager'],
  ['credentials', 'the credentials'],
  ['administration', 'administrative calls'],
])
/** While refusals continue, the interval between log lines grows to this length. */
const LOG_INTERVAL_MAX_MS = 60_000

export interface AdministratorCheckOptions {
  readonly cmap: Pick<ConfigurationMap, 'get'>
  readonly log: (line: string) => void
  /** Returns a client's credentials. Defaults to querying the kernel. */
  readonly credentialsOf?: (socket: Socket) => PeerCredentials
}

export class AdministratorCheck {
  readonly #options: AdministratorCheckOptions
  readonly #refusals: RateLimitedLog
  /** Like the daemon, the server decides once for each connection. */
  readonly #reasons = new WeakMap<Socket, Promise<string | undefined>>()

  constructor(options: AdministratorCheckOptions) {
    this.#options = options
    this.#refusals = new RateLimitedLog((_level, _tag, line) => options.log(line), 'error', 'MAIN', LOG_INTERVAL_MAX_MS)
  }

  /** Rejects with CS_ERR_ACCESS if the client may not use the service, or if that cannot be determined. */
  async authorize(socket: Socket, service: string): Promise<void> {
    const what = RESTRICTED.get(service)
    if (what === undefined) return
    if (!this.#reasons.has(socket)) {
      const unknown = ({ message }: Error): string => `the client's permissions cannot be checked: ${message}`
      this.#reasons.set(socket, this.#reasonToRefuse(socket).catch(unknown))
    }
    const reason = await this.#reasons.get(socket)
    if (reason === undefined) return
    const now = performance.now()
    if (this.#refusals.ready(now)) this.#refusals.write(now, `Denied access to ${what}: ${reason}.`)
    throw new ClusterError(CsError.ACCESS, `the coordination server denied access to ${what}: ${reason}`)
  }

  async #reasonToRefuse(socket: Socket): Promise<string | undefined> {
    const { cmap, credentialsOf = credentialsOfSocket } = this.#options
    const { uid, gid } = credentialsOf(socket)
    if (uid === 0 || gid === 0 || uid === process.geteuid?.()) return undefined
    for (const key of uidgidKeysOf(uid, gid)) {
      const entry = await cmap.get(key)
      if (entry?.type === 'u8' && entry.value === 1) return undefined
    }
    return `user ${uid} with group ${gid} is not root, and no uidgid section of corosync.conf names either`
  }
}

export function credentialsOfSocket(socket: Socket): PeerCredentials {
  return peerCredentials(descriptorOf(socket))
}

/** Node.js has no public API for the descriptor of a socket. */
export function descriptorOf(socket: Socket | Server): number {
  const fd = (socket as { _handle?: { fd?: number } | null })._handle?.fd
  if (fd === undefined) throw new Error('the connection is closed')
  return fd
}
