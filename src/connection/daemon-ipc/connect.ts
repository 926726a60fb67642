// Connects a cluster handle to the daemon of this host, which may be corosync-ts or C corosync. In: the daemon's
// address, and the class of the handle. Out: the handle, once the daemon is ready.

import { CPG_SAFETY_KEY } from '../../base/wire/cpg-safety-ipc.js'
import { CPG_SLOTS_KEY } from '../../base/wire/cpg-slots-ipc.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { ConfigurationMap } from '../core/cmap.js'
import { checkHandOver, HAND_OVER_MS } from '../core/departure.js'
import type { AttachEngine, ClusterHandle } from '../core/handle.js'
import { Reconnector } from '../core/reconnect/reconnector.js'
import type { ServiceAccess } from '../core/service-client.js'
import { checkAmount, checkBoolean, checkFunction, checkText } from '../core/validation/arguments.js'
import { strictnessOf } from '../core/validation/ignored-input.js'
import { checkOptions } from '../core/validation/options.js'
import { type DaemonAddress, daemonAccess, daemonOptions } from './daemon-access.js'
import { DaemonConnection } from './daemon-connection.js'
import { shakeHands } from './handshake.js'
import { SharedConnections } from './shared-connection.js'

/** The options of `connect`: how to find the daemon, and whether the handle survives its restart. */
export interface ConnectOptions extends DaemonAddress {
  // Figures: MAX_QUEUED_BYTES
  /** Maximum size of a group's unread events (default: 64 MiB). Beyond it, the process is removed from the group. */
  readonly maxQueuedBytes?: number
  // Figures: HAND_OVER_MS
  /** How long `close` may take to hand the replicas of this process over to other nodes (default: 8000 ms). */
  readonly handOverMs?: number
  /** Receives the library's log messages. The daemon has a log of its own. */
  readonly log?: (record: LogRecord) => void
  /** With false, unknown options and values that JSON would change cause a process warning, instead of a TypeError. */
  readonly strict?: boolean
  /**
   * The handle survives a restart of the daemon or the coordination server: it rejoins groups, and resumes trackings,
   * watches and replicas. Locks are lost. Calls wait for the reconnection for at most `timeoutMs`.
   *
   * The first `connect` still needs a daemon. The handle keeps the process running while it retries, and emits `end` if
   * the new daemon has another node id or cluster name, or refuses this user. A handle that runs an availability agent
   * must not set this option.
   *
   * During the outage, a group reports all members as left, and quorum trackings report no quorum. Afterwards, requests
   * for locks and jobs wait behind the others. Subscribe again to get retained events, and read tracked cmap keys
   * again.
   */
  readonly reconnect?: boolean
  /**
   * Accepts this handle's writes to maps, queues and retained events even while that state is only in memory, as when
   * a voter runs no coordination server. They are lost when the last process with a replica exits.
   */
  readonly memoryOnly?: boolean
}

const MAX_QUEUED_BYTES = 64 << 20

/** Overrides the socket of the coordination server. If it is empty, no server is used. */
const SOCKET_VARIABLE = 'COROSYNC_SERVICES_SOCKET'
const RUN_DIRECTORY = process.platform === 'linux' ? '/run' : '/var/run'

/** See `connect` in ../../node/startup/connect.ts. */
export async function connectHandle<Handle extends ClusterHandle>(
  HandleClass: new (attach: AttachEngine) => Handle,
  options: ConnectOptions = {},
): Promise<Handle> {
  checkOptions(
    options,
    {
      prefix: checkText,
      sockets: checkText,
      timeoutMs: checkAmount,
      maxQueuedBytes: checkAmount,
      handOverMs: checkHandOver,
      log: checkFunction,
      strict: checkBoolean,
      reconnect: checkBoolean,
      memoryOnly: checkBoolean,
    },
    'connect',
    strictnessOf(options),
  )
  const daemon = daemonOptions(options)
  const access = daemonAccess(daemon)
  const session = await shakeHands(access)
  const reconnector = options.reconnect === true ? new Reconnector(daemon.timeoutMs) : undefined
  const member = {
    ...daemon,
    nodeId: session.nodeId,
    maxQueuedBytes: options.maxQueuedBytes ?? MAX_QUEUED_BYTES,
    tellsSafety: () => hasExtension(access, CPG_SAFETY_KEY),
    channelConnections: new SharedConnections({ ...daemon, reconnector }, () => hasExtension(access, CPG_SLOTS_KEY)),
    reconnector,
  }
  let connection: DaemonConnection | undefined
  const cluster: Handle = new HandleClass(listener => {
    connection = new DaemonConnection(member, session, {
      ...listener,
      ringChanged: (ring, members) => {
        // A restarted daemon may have another configuration.
        cluster.context.hasNodelist = connection?.hasNodelist === true
        listener.ringChanged(ring, members)
      },
    })
    return connection
  })
  const { context } = cluster
  context.isStrict = options.strict !== false
  context.isMemoryOnly = options.memoryOnly === true
  context.logger = options.log ?? undefined
  context.departure.handOverMs = options.handOverMs ?? HAND_OVER_MS
  context.sharesHostWithDaemon = true
  context.mayHaveOpenRing = true
  context.loopHold = daemon.hold
  context.serverSocket = serverSocket(daemon.prefix ?? '')
  connection?.start()
  return cluster
}

/** The socket of the coordination server beside the daemon whose sockets have this prefix. */
export function serverSocket(prefix: string): string | undefined {
  // The prefix may contain characters that are special in a path.
  const name = prefix === '' ? '' : `-${encodeURIComponent(prefix)}`
  return (process.env[SOCKET_VARIABLE] ?? `${RUN_DIRECTORY}/corosync-services${name}.sock`) || undefined
}

/** Whether the daemon has the extension with this key. C corosync has none. */
async function hasExtension(access: ServiceAccess, key: string): Promise<boolean> {
  const stats = new ConfigurationMap('stats', access)
  try {
    return (await stats.get(key)) !== undefined
  } finally {
    stats.close()
  }
}
