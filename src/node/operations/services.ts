// The table of coordination services, and the operations that find a service by its name. All services start together
// on every voter, because a first start needs all voters. In: names of services. Out: their replicas.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { CsError } from '../../base/cs-errors.js'
import { type ReplicatedService, traitsOf } from '../../base/service-traits.js'
import { lazyModule } from '../../base/sys/lazy-module.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { channelsOf } from '../../coordination/channels/replica.js'
import { locksOf } from '../../coordination/locks/replica.js'
import { mapsOf } from '../../coordination/maps/replica.js'
import { queuesOf } from '../../coordination/queues/replica.js'
import { type AnyServiceReplica, loadedReplicas } from '../../coordination/service/service-replica.js'
import { storageOf } from '../../coordination/storage/service-storage.js'
import { type ForcedRecovery, forceApplicationQuorum, ProbeWrite } from '../../coordination/voters/force-quorum.js'
import { isServiceConfigured } from '../../coordination/voters/service-voters.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { AmfManager } from '../../failover/manager/manager.js'

interface Loading {
  done: Promise<void>
  /** The services that are starting. A promise resolves when its service has joined its group, or has failed to. */
  readonly starting: Map<string, Promise<unknown>>
  failure?: Error
}

const SERVICES_LOADING = new FeatureKey<Loading>()

/** A start waits this long for the services to join their groups. Reading a large directory may take longer. */
const JOIN_MS = 1000
/** The same with nothing to read. The next node to be replaced hands over only to replicas that have joined. */
const FIRST_JOIN_MS = 15_000
/** A forced recovery waits this long for the services that are still reading their directories. */
const RECOVERY_JOIN_MS = 60_000
/** How long a service that a forced recovery has omitted may take to confirm a write. */
const OMITTED_WRITE_MS = 5000

interface Service {
  readonly replica: AnyServiceReplica
}

/** Returns the cluster's instance of a service without starting it. */
type LoadService = (cluster: ClusterHandle) => Service | Promise<Service>

/** The lazily loaded service modules, which a client of a daemon imports only if it uses them. */
const MODULES = {
  amf: lazyModule(() => import('../../failover/agent/manager-service.js')),
  ckpt: lazyModule(() => import('../../saforum/ckpt/replica.js')),
  evt: lazyModule(() => import('../../saforum/evt/replica.js')),
  lck: lazyModule(() => import('../../saforum/lck/replica.js')),
  msg: lazyModule(() => import('../../saforum/msg/replica.js')),
}

const SERVICES: ReadonlyMap<string, LoadService> = new Map<ReplicatedService, LoadService>([
  ['locks', locksOf],
  ['maps', mapsOf],
  ['queues', queuesOf],
  ['events', channelsOf],
  ['amf', async cluster => (await MODULES.amf()).amfServiceOf(cluster)],
  ['sa checkpoints', async cluster => (await MODULES.ckpt()).ckptStateOf(cluster)],
  ['sa events', async cluster => (await MODULES.evt()).evtStateOf(cluster)],
  ['sa locks', async cluster => (await MODULES.lck()).lckStateOf(cluster)],
  ['sa messages', async cluster => (await MODULES.msg()).msgStateOf(cluster)],
])

export const SERVICE_NAMES: readonly string[] = [...SERVICES.keys()]

/**
 * Loads the code of all services while the node is starting, each in its own turn of the event loop. A load error is
 * reported later, when the service starts.
 */
export async function preloadServices(): Promise<void> {
  for (const load of Object.values(MODULES)) {
    await nextTurn()
    await load().catch(() => {})
  }
}

/** The replica of a service, which may not have started yet. Undefined for an unknown name. */
export async function serviceReplica(cluster: ClusterHandle, name: string): Promise<AnyServiceReplica | undefined> {
  return (await SERVICES.get(name)?.(cluster))?.replica
}

/** Like `serviceReplica`, and keeps the replica running until the cluster closes. */
export async function keepReplica(cluster: ClusterHandle, name: string): Promise<AnyServiceReplica | undefined> {
  const replica = await serviceReplica(cluster, name)
  replica?.keepRunning()
  return replica
}

/** The names of the services that have a member on any node. */
export async function runningServices(cluster: ClusterHandle): Promise<readonly string[]> {
  const groups = await cluster.cpg.groups()
  const isOwn = (name: string): boolean => loadedReplicas(cluster).get(name)?.driver !== undefined
  return SERVICE_NAMES.filter(name => isOwn(name) || groups.includes(`${SHARED_GROUP_PREFIX}${name}`))
}

/** Starts replicas of the named services, if they are configured. Resolves when they have joined their groups. */
export function holdServices(cluster: ClusterHandle, names = SERVICE_NAMES): Promise<void> {
  const isNew = names.some(name => !storageOf(cluster).hasDirectory(name))
  const joins = new Map<string, Promise<void>>()
  const hold = async (name: string): Promise<void> => {
    const replica = await serviceReplica(cluster, name)
    // If the configuration cannot be read, the replica reports that and retries.
    if (replica !== undefined && (await isServiceConfigured(cluster, name).catch(() => true)))
      joins.set(name, replica.hold())
  }
  const state = loadingOf(cluster)
  const loading = Promise.all(names.map(hold)).catch((cause: Error) => {
    state.failure = new ClusterError(CsError.LIBRARY, `Cannot load a built-in service: ${cause.message}`, { cause })
    cluster.context.alert('error', state.failure.message)
  })
  state.done = Promise.all([state.done, loading]).then(() => {})
  const starts = names.map(name => {
    const start = Promise.allSettled([loading.then(() => joins.get(name))]).then(() => {
      if (state.starting.get(name) === start) state.starting.delete(name)
    })
    state.starting.set(name, start)
    return start
  })
  return settledWithin(isNew ? FIRST_JOIN_MS : JOIN_MS, Promise.all(starts))
}

/** Like `holdServices`, but only on a voter. A node that becomes a voter later starts the replicas then. */
export async function holdServicesOnVoter(cluster: ClusterHandle, names = SERVICE_NAMES): Promise<void> {
  let joined: Promise<void> | undefined
  const configured = await ConfiguredNodes.of(cluster)
  configured.whenVoting('services', () => {
    joined = holdServices(cluster, names)
  })
  await joined
}

/** Resolves when every service that `holdServices` was asked for has a status. Rejects if one could not be loaded. */
export async function servicesLoaded(cluster: ClusterHandle): Promise<void> {
  const state = loadingOf(cluster)
  await state.done
  if (state.failure !== undefined) throw state.failure
}

function loadingOf(cluster: ClusterHandle): Loading {
  return cluster.context.feature(SERVICES_LOADING, () => ({ done: Promise.resolve(), starting: new Map() }))
}

/** Forced recovery of the services and of the applications' replicas. Neither part is cut short if the other fails. */
export async function forceRecovery(cluster: ClusterHandle, omitted: readonly string[] = []): Promise<ForcedRecovery> {
  const parts = [forceQuorum(cluster, omitted), forceApplicationQuorum(cluster)] as const
  await Promise.allSettled(parts)
  const [services, applications] = await Promise.all(parts)
  return { ...applications, services: [...services, ...applications.services] }
}

/**
 * Forced recovery of all services that wait for missing nodes. Returns the names of those that needed it. If some do
 * not finish starting, it recovers the others, and then rejects.
 */
export async function forceQuorum(cluster: ClusterHandle, omitted: readonly string[] = []): Promise<readonly string[]> {
  const { starting } = loadingOf(cluster)
  const stillStarting = (): string[] => [...starting.keys()].filter(name => !omitted.includes(name))
  await settledWithin(RECOVERY_JOIN_MS, Promise.all(stillStarting().map(name => starting.get(name))))
  const late = stillStarting()
  const force = async (name: string): Promise<readonly string[]> =>
    !omitted.includes(name) && !late.includes(name) && (await (await serviceReplica(cluster, name))?.forceQuorum())
      ? [name]
      : []
  const running = await runningServices(cluster)
  // A replica that a call has started is in no group while the ring forms.
  const names = SERVICE_NAMES.filter(name => running.includes(name) || loadedReplicas(cluster).get(name)?.isOpening)
  const forced = (await Promise.all(names.map(force))).flat().sort()
  if (late.length === 0) return forced
  throw new ClusterError(
    CsError.TRY_AGAIN,
    `The forced recovery is incomplete. Still starting after ${RECOVERY_JOIN_MS / 1000} s: ${late.join(', ')}. ` +
      `Recovered: ${forced.join(', ') || 'none'}. Repeat it when these services have started`,
  )
}

/** Returns the named services that run in this process, and of which no majority confirms a write. */
export async function blockedServices(cluster: ClusterHandle, names: readonly string[]): Promise<readonly string[]> {
  const probe = async (name: string): Promise<readonly string[]> => {
    const driver = loadedReplicas(cluster).get(name)?.driver
    return driver === undefined || (await new ProbeWrite(driver).isConfirmedWithin(OMITTED_WRITE_MS)) ? [] : [name]
  }
  return (await Promise.all(names.map(probe))).flat()
}

/** True if this process has the state of the service, and that state is known to be empty. */
export function isServiceUnused(cluster: ClusterHandle, name: string): boolean {
  const replica = loadedReplicas(cluster).get(name)
  if (replica?.identity === undefined) return false
  if (!replica.identity.isUsed) return true
  // A restored state counts as used, even if it is empty.
  const isManager = traitsOf(name).kind === 'availability' && replica.driver !== undefined
  return isManager && (replica.machine as AmfManager).state === undefined
}
