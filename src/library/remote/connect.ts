// Connects a cluster handle to the daemon of this host, which may be corosync-ts or C corosync. In: the daemon's
// address, and the class of the handle. Out: the handle, once the daemon is ready.

import { CPG_SAFETY_KEY } from '../../base/wire/cpg-safety-ipc.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { checkAmount, checkBoolean, checkFunction, checkText } from '../core/arguments.js'
import { ClusterConfiguration } from '../core/cfg.js'
import { ConfigurationMap } from '../core/cmap.js'
import { checkHandOver, HAND_OVER_MS } from '../core/departure.js'
import { ClosedError } from '../core/errors.js'
import type { AttachEngine, ClusterHandle } from '../core/handle.js'
import { checkOptions } from '../core/options.js'
import { Quorum } from '../core/quorum.js'
import type { ServiceAccess } from '../core/service-client.js'
import { type DaemonAddress, daemonAccess, daemonOptions } from './daemon-access.js'
import { DaemonConnection, type RingWatch } from './daemon-connection.js'

export interface ConnectOptions extends DaemonAddress {
  /** Maximum size of a group's unread events. Beyond it, the membership is ended (64 MiB). */
  readonly maxQueuedBytes?: number
  /** How long `close` may take to hand the replicas of this process over to other nodes (8000 ms). */
  readonly handOverMs?: number
  /** Receives the library's log messages. The daemon has a log of its own. */
  readonly log?: (record: LogRecord) => void
  /** Unknown options and values that JSON would change throw a TypeError, instead of causing a process warning. */
  readonly strict?: boolean
}

const MAX_QUEUED_BYTES = 64 << 20

/** Overrides the socket of the coordination server. If it is empty, no server is used. */
const SOCKET_VARIABLE = 'COROSYNC_SERVICES_SOCKET'

/** See `connect` in ../connect.ts. */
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
    },
    'connect',
    { isStrict: options?.strict === true },
  )
  const daemon = daemonOptions(options)
  const access = daemonAccess(daemon)
  const nodeId = await localNodeId(access)
  const listed = await configuredNodes(access)
  const watch = await watchRing(access)
  const member = {
    ...daemon,
    nodeId,
    maxQueuedBytes: options.maxQueuedBytes ?? MAX_QUEUED_BYTES,
    tellsSafety: () => tellsSafety(access),
  }
  let connection: DaemonConnection | undefined
  const cluster = new HandleClass(listener => {
    connection = new DaemonConnection(member, listed.length > 0 ? listed : [nodeId], watch, listener)
    return connection
  })
  const { context } = cluster
  context.hasNodelist = listed.length > 0
  context.isStrict = options.strict === true
  context.logger = options.log ?? undefined
  context.departure.handOverMs = options.handOverMs ?? HAND_OVER_MS
  context.loopHold = daemon.hold
  context.serverSocket = serverSocket(daemon.prefix ?? '')
  connection?.start()
  return cluster
}

/** The socket of the coordination server beside the daemon whose sockets have this prefix. */
function serverSocket(prefix: string): string | undefined {
  // The prefix may contain characters that are special in a path.
  const name = prefix === '' ? '' : `-${encodeURIComponent(prefix)}`
  return (process.env[SOCKET_VARIABLE] ?? `/run/corosync-services${name}.sock`) || undefined
}

async function localNodeId(access: ServiceAccess): Promise<number> {
  const cfg = new ClusterConfiguration(access)
  try {
    return await cfg.localNodeId()
  } finally {
    cfg.close()
  }
}

/** Node ids in the daemon's nodelist. */
async function configuredNodes(access: ServiceAccess): Promise<number[]> {
  const map = new ConfigurationMap('default', access)
  try {
    const found: number[] = []
    for await (const [key, value] of map.entries('nodelist.node.')) {
      if (/^nodelist\.node\.\d+\.nodeid$/.test(key) && value.type === 'u32') found.push(value.value)
    }
    return found
  } finally {
    map.close()
  }
}

/** Whether the daemon supports safe delivery. C corosync lacks the key. */
async function tellsSafety(access: ServiceAccess): Promise<boolean> {
  const stats = new ConfigurationMap('stats', access)
  try {
    return (await stats.get(CPG_SAFETY_KEY)) !== undefined
  } finally {
    stats.close()
  }
}

async function watchRing(access: ServiceAccess): Promise<RingWatch> {
  const quorum = new Quorum(access)
  const events = await quorum.track()
  for await (const event of events) if (event.type === 'nodes') return { first: event, events }
  throw new ClosedError('the daemon')
}
