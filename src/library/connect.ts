// Connects to a daemon on this host, of corosync-ts or C corosync. In: its location, unless it is the default one. Out:
// a cluster handle like that of an embedded node, and the daemon's services.

import { CPG_SAFETY_KEY } from '../base/wire/cpg-safety-ipc.js'
import type { LogRecord } from '../runtime/log/record.js'
import { Cluster } from './cluster.js'
import { keepHostSocket, usualHostSocket } from './coordination/backend/service-backend.js'
import { checkAmount, checkFunction, checkOptions, checkText } from './core/arguments.js'
import { ClusterConfiguration } from './core/cfg.js'
import { ConfigurationMap } from './core/cmap.js'
import { ClosedError } from './core/errors.js'
import { keepLog } from './core/log.js'
import { Quorum } from './core/quorum.js'
import type { ServiceAccess } from './core/service-client.js'
import { type DaemonAddress, daemonAccess, daemonOptions, keepLoopHold } from './remote/daemon-access.js'
import { DaemonLink, type RingWatch } from './remote/daemon-connection.js'
import { keepUnlisted } from './replication/arguments.js'

export interface ConnectOptions extends DaemonAddress {
  /** Maximum size of a group's unread events. Beyond it, the membership is ended (64 MiB). */
  readonly maxQueuedBytes?: number
  /** Receives remarks of the library. The daemon has a log of its own. */
  readonly log?: (record: LogRecord) => void
}

const MAX_QUEUED_BYTES = 64 << 20

/**
 * Connects to the daemon of this host; resolves when it is ready. Rejects with ConnectionError: LIBRARY or NOT_EXIST if
 * no daemon is running, ACCESS if this user may not connect, TRY_AGAIN if the daemon was not ready in time.
 */
export async function connect(options: ConnectOptions = {}): Promise<Cluster> {
  checkOptions(options, {
    prefix: checkText,
    sockets: checkText,
    timeoutMs: checkAmount,
    maxQueuedBytes: checkAmount,
    log: checkFunction,
  })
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
  let link: DaemonLink | undefined
  const cluster = new Cluster(listener => {
    link = new DaemonLink(member, listed.length > 0 ? listed : [nodeId], watch, listener)
    return link
  })
  if (listed.length === 0) keepUnlisted(cluster)
  keepLog(cluster, options.log ?? undefined)
  keepLoopHold(cluster, daemon.hold)
  keepHostSocket(cluster, usualHostSocket(daemon.prefix ?? ''))
  link?.start()
  return cluster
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

/** Whether the daemon tells what every node has. A daemon of C corosync lacks the key. */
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
