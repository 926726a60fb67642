// Connections to the services of a daemon on this host. In: its location. Out: connections. While the daemon is
// starting, connecting is retried for some time.

import { Errno } from '../../base/sys/errno.js'
import { IpcClient } from '../../runtime/ipc/client.js'
import { type ConnectServiceOptions, connectService } from '../../runtime/ipc/connect.js'
import { IpcError } from '../../runtime/ipc/errors.js'
import { LoopHold } from '../../runtime/ipc/loop-hold.js'
import { hostSocketDirectory } from '../../runtime/ipc/names.js'
import { findStreamSocket, type SocketLocation } from '../../runtime/ipc/stream/location.js'
import { ConnectionError } from '../core/errors.js'
import type { Reconnector } from '../core/reconnect/reconnector.js'
import {
  lostError,
  pause,
  RETRY_MAX_MS,
  RETRY_MIN_MS,
  type ServiceAccess,
  type ServiceListener,
} from '../core/service-client.js'

export interface DaemonAccessOptions extends ConnectServiceOptions {
  /** How long calls are retried while the daemon is starting or busy, in milliseconds. */
  readonly timeoutMs: number
  /** Set with the `reconnect` option. It learns of every lost connection first. */
  readonly reconnector?: Reconnector | undefined
}

/** The location of a daemon. */
const NOT_RUNNING = 'cannot connect to the corosync daemon: it is not running'

export interface DaemonAddress {
  /** Prefix of the names of the daemon's sockets; the default is COROSYNC_IPC_PREFIX, or no prefix. */
  readonly prefix?: string
  /**
   * Directory of the daemon's sockets, or 'abstract' for sockets without a file. The default is that of libqb:
   * abstract, unless /etc/libqb/force-filesystem-sockets exists. With this option, the stream socket is not used.
   */
  readonly sockets?: string
  // Figures: TIMEOUT_MS
  /** How long calls are retried while the daemon is starting or busy (default: 10 000 ms). */
  readonly timeoutMs?: number
}

const TIMEOUT_MS = 10_000

export function daemonOptions({ prefix, sockets, timeoutMs }: DaemonAddress = {}): DaemonAccessOptions {
  return {
    prefix: prefix ?? process.env.COROSYNC_IPC_PREFIX ?? '',
    directory: sockets === 'abstract' ? undefined : (sockets ?? hostSocketDirectory()),
    isLibqbOnly: sockets !== undefined,
    timeoutMs: timeoutMs ?? TIMEOUT_MS,
    hold: new LoopHold(),
  }
}

/** The stream socket of the default daemon, if it has one. */
export function daemonStreamSocket(): SocketLocation | undefined {
  return findStreamSocket(daemonOptions().prefix ?? '')
}

/** Connects; retries while the daemon is not ready. Rejects with ConnectionError. */
export async function openConnection(
  service: string,
  options: DaemonAccessOptions,
  listener: ServiceListener,
): Promise<IpcClient> {
  const until = performance.now() + options.timeoutMs
  for (let wait = RETRY_MIN_MS; ; wait = Math.min(wait * 2, RETRY_MAX_MS)) {
    try {
      return await connectService(service, options, {
        event: (buf, off, len) => listener.event(buf, off, len),
        lost: cause => {
          const error = lostError(service, cause)
          options.reconnector?.lost(error)
          listener.lost(error)
        },
      })
    } catch (error) {
      if (!(error instanceof IpcError)) throw error
      if (error.errno !== Errno.EAGAIN || performance.now() >= until) {
        // Every daemon has cfg, and any since version 2 has cmap. It may lack another service.
        const isDown = isDaemonAbsent(error.errno) && (service === 'cfg' || service === 'cmap')
        const message = isDown
          ? `${NOT_RUNNING} (${error.message.replace('cannot connect to', 'service')})`
          : error.message
        throw new ConnectionError(error.errno, message, { cause: error })
      }
    }
    await pause(wait)
  }
}

/** Connects once to a service that every daemon has. Returns the errno of a failure. */
export async function connectErrno(handshakeTimeoutMs: number): Promise<number | undefined> {
  const options = { ...daemonOptions(), handshakeTimeoutMs }
  try {
    const client = await connectService('cfg', options, { event: () => {}, lost: () => {} })
    client.close()
    return undefined
  } catch (error) {
    return error instanceof IpcError ? error.errno : undefined
  }
}

export function daemonAccess(options: DaemonAccessOptions): ServiceAccess {
  return {
    timeoutMs: options.timeoutMs,
    reconnector: options.reconnector,
    connect: (service, listener) => openConnection(service, options, listener),
  }
}

/** Saves system calls in bursts, in the whole process. Only for one that runs no application code. */
export function batchMulticasts(): void {
  IpcClient.batchesPosts = true
}

/** True for the error of connecting to a socket on which no process listens. */
export function isDaemonAbsent(errno: number | undefined): boolean {
  return errno === Errno.ECONNREFUSED || errno === Errno.ENOENT
}
