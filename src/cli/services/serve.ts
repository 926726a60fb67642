// `corosync-services serve`: runs the coordination server until a signal arrives or the daemon exits. In: a connection
// to the daemon, options. Out: a socket, metrics in the configuration map, and a notification of systemd.

import { setTimeout as pause } from 'node:timers/promises'
import { escapeControls } from '../../base/printable.js'
import { availableMemory } from '../../base/sys/available-memory.js'
import { optimiseSooner, preferQuickCompiler } from '../../base/sys/jit.js'
import { tuneForMemory } from '../../base/sys/memory-tuning.js'
import { hasNativeBinding } from '../../base/sys/native.js'
import { SHARED_COUNTS, SHARED_TIME_KEY, sharedCountKey } from '../../base/wire/shared-counts.js'
import type { ConfigurationMap } from '../../connection/core/cmap.js'
import { memoryOf } from '../../connection/core/node-memory.js'
import { unlessAborted } from '../../connection/core/validation/wait-options.js'
import { batchMulticasts, daemonStreamSocket } from '../../connection/daemon-ipc/daemon-access.js'
import { spaceOf } from '../../coordination/quota/service-space.js'
import { directoryAdmission, type SocketAccess } from '../../coordination/server/directory-admission.js'
import { AdministratorCheck } from '../../coordination/server/server-access.js'
import { SocketAdmission } from '../../coordination/server/socket-admission.js'
import { commandLimitOf } from '../../coordination/service/local-replica.js'
import { loadedReplicas } from '../../coordination/service/service-replica.js'
import { storageOf } from '../../coordination/storage/service-storage.js'
import { awaitFolder } from '../../coordination/storage/storage-wait.js'
import { LevelHold } from '../../coordination/upgrade/level-hold.js'
import { ServiceManager } from '../../daemon/service-manager.js'
import type { MapValue } from '../../engine/config/map.js'
import type { Cluster } from '../../node/cluster/cluster.js'
import { holdServices } from '../../node/operations/services.js'
import { countsOf } from '../../node/operations/usage/counts.js'
import { Failure, type Terminal } from '../tool.js'
import type { ServeOptions } from './serve-options.js'
import type { ServerLog } from './server-log.js'
import { hasDaemonAgent, nodeFolderOf, useNodeFolder } from './state-directory.js'

const PROGRAM = 'corosync-services'
/** How often the metrics are updated. */
const PUBLISH_MS = 2000
/** Frequent notifications let a stall last for nearly the whole `WatchdogSec`. */
const WATCHDOG_MS = 2000
/** How long a start may continue after a signal. It may be waiting for a hung disk. */
const LATE_START_MS = 4000

async function laterCopyOf(cluster: Cluster, folder: string): Promise<Error | undefined> {
  const { host } = storageOf(cluster)
  return host && awaitFolder(cluster, folder, host.laterCopy(folder))
}

/** The watchdog depends on the event loop alone: a restart would not help while the ring or the disk hangs. */
function notifySystemd(isMemoryOnly: boolean, log: (line: string) => void): void {
  const manager = new ServiceManager(process.env, process.pid)
  manager.ready()
  if (manager.aliveIntervalMs === undefined) return
  setInterval(() => manager.alive(), Math.min(manager.aliveIntervalMs, WATCHDOG_MS)).unref()
  if (!isMemoryOnly) return
  manager.disableWatchdog()
  log("systemd's watchdog is off, because a restart could lose state that is only in memory")
}

async function socketAccess(
  { cmap }: Cluster,
  { mode, gid }: ServeOptions,
  signal: AbortSignal,
  log: (line: string) => void,
): Promise<SocketAccess> {
  if (!hasNativeBinding()) {
    try {
      return directoryAdmission({ mode, gid }, daemonStreamSocket()?.gid, { cmap, log })
    } catch (error) {
      throw new Failure(`${PROGRAM}: ${(error as Error).message}`)
    }
  }
  const admission = new SocketAdmission(log)
  await followKeys(cmap, 'uidgid.', admission, { signal, log })
  const check = new AdministratorCheck({ cmap, log })
  return { mode, gid, admission, authorize: check.authorize.bind(check) }
}

/** Runs the coordination server until it is stopped. The caller then closes the cluster, which hands over the state. */
export async function serve(
  cluster: Cluster,
  options: ServeOptions,
  terminal: Terminal,
  serverLog: ServerLog,
): Promise<void> {
  const path = options.socket ?? cluster.context.serverSocket
  if (path === undefined) throw new Failure(`${PROGRAM}: --socket is missing`)
  // This process is the server, so it holds the replicas itself.
  cluster.context.serverSocket = undefined
  memoryOf(cluster).set(options.memoryBytes ?? availableMemory())
  spaceOf(cluster).quotaBytes = options.quotaBytes
  tuneForMemory(memoryOf(cluster).bytes, true)
  batchMulticasts()
  const stopped = new AbortController()
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => stopped.abort())
  const late = new AbortController()
  stopped.signal.addEventListener('abort', () => {
    setTimeout(() => late.abort(new Failure(`${PROGRAM}: stopped before the state was opened`)), LATE_START_MS).unref()
  })
  let lost: Error | undefined
  cluster.once('end', error => {
    lost = error
    stopped.abort()
  })
  const log = (line: string): void => terminal.err(`${PROGRAM}: ${escapeControls(line)}`)
  const update: KeyFollower['update'] = keys => {
    serverLog.update(keys)
    cluster.context.logSaCall = serverLog.logsCalls ? serverLog.call : undefined
  }
  await followKeys(cluster.cmap, 'logging.', { update }, { signal: stopped.signal, log })
  // Exit for an invalid hold, with which no replica would start.
  await LevelHold.of(cluster)
  const folder = await nodeFolderOf(cluster, options.stateDir)
  const except = (await hasDaemonAgent(cluster)) ? ['amf'] : []
  const problem =
    (await unlessAborted(late.signal, useNodeFolder(cluster, folder, { chosen: options.stateDir, except }))) ??
    (folder && (await unlessAborted(late.signal, laterCopyOf(cluster, folder))))
  if (problem) throw new Failure(`${PROGRAM}: ${problem.message}`)
  const access = await socketAccess(cluster, options, stopped.signal, log)
  // This process has no application, and each client has its own limit.
  commandLimitOf(cluster).max = Number.POSITIVE_INFINITY
  const sharedSocket = { ...access, hasSessions: options.hasSessions, log }
  const { ClientListener } = await import('../../node/access/listener.js')
  const server = await ClientListener.start(cluster, { ...options.listen, socket: path }, { sharedSocket }).catch(
    error => {
      throw new Failure(`${PROGRAM}: ${(error as Error).message}`)
    },
  )
  try {
    await unlessAborted(late.signal, holdServices(cluster))
    terminal.out(`serves programs at ${path}`)
    optimiseSooner()
    preferQuickCompiler('services')
    // A server that cannot use its default folder also runs in memory, and does not mark the host.
    notifySystemd(folder === undefined || !storageOf(cluster).marksHost, log)
    while (!stopped.signal.aborted) {
      for (const { driver } of loadedReplicas(cluster).values()) storageOf(cluster).noteDurability(driver)
      // A failure to publish metrics must not stop the server.
      await publishSharedCounts(cluster).catch(() => {})
      await pause(PUBLISH_MS, undefined, { signal: stopped.signal }).catch(() => {})
    }
  } finally {
    await server.close()
  }
  if (lost !== undefined) throw new Failure(`${PROGRAM}: ${lost.message}`)
  await deleteSharedCounts(cluster).catch(() => {})
}

// Keeps a copy of some keys of the daemon's configuration map. In: a prefix. Out: all its keys, after each change.

const RETRY_MS = 1000

interface KeyFollower {
  /** Gets no keys while they are unknown. */
  update(keys: ReadonlyMap<string, MapValue>): void
}

/** Resolves after the first update, or rejects. After a later failure, it starts again until `signal` aborts. */
async function followKeys(
  cmap: ConfigurationMap,
  prefix: string,
  follower: KeyFollower,
  { signal, log }: { readonly signal: AbortSignal; readonly log: (line: string) => void },
): Promise<void> {
  const changes = await cmap.trackInternally(prefix, { prefix: true })
  const keys = new Map<string, MapValue>()
  try {
    for await (const [key, value] of cmap.entries(prefix)) keys.set(key, value)
  } catch (error) {
    await changes.stop()
    throw error
  }
  follower.update(keys)
  const follow = async (): Promise<void> => {
    for await (const { key, after } of changes) {
      if (after === undefined) keys.delete(key)
      else keys.set(key, after)
      follower.update(keys)
    }
  }
  const restart = async ({ message }: Error): Promise<void> => {
    follower.update(new Map())
    await pause(RETRY_MS, undefined, { ref: false })
    if (signal.aborted) return
    log(`The keys ${prefix}* are ignored until they can be read again: ${message}.`)
    followKeys(cmap, prefix, follower, { signal, log }).catch(restart)
  }
  follow().catch(restart)
}

// Publishes counts of locks, jobs and other objects for the local daemon's metrics and status page. In: the replicas of
// the coordination services. Out: keys in the configuration map.

const MS_PER_S = 1000

export async function publishSharedCounts(cluster: Cluster): Promise<void> {
  const counts = countsOf(cluster)
  for (const name of SHARED_COUNTS)
    await cluster.cmap.set(sharedCountKey(name), { type: 'u32', value: counts[name] ?? 0 })
  await cluster.cmap.set(SHARED_TIME_KEY, { type: 'u32', value: Math.floor(Date.now() / MS_PER_S) >>> 0 })
}

/** Marks the counts as no longer valid when the coordination server exits. */
async function deleteSharedCounts(cluster: Cluster): Promise<void> {
  await cluster.cmap.delete(SHARED_TIME_KEY)
}
