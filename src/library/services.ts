// What programs share beyond messages: locks, elections, maps, queues, channels. Each service starts when it is first
// used, on all nodes that have the engine inside a program: a majority of them has to keep its state. In: a cluster,
// names of groups that somebody uses. Out: the handles of programs.

import { readGroupEvent } from '../base/wire/cpg-groups.js'
import { readText } from '../base/wire/text.js'
import { GROUP_WATCH, SHARED_GROUP_PREFIX } from '../engine/services/cpg/group-watch.js'
import type { Cluster } from './cluster.js'
import { usedService } from './coordination/backend/service-replica.js'
import { ChannelService, EventChannel } from './coordination/channels/api.js'
import { LockService } from './coordination/locks/api.js'
import { MapService, SharedMap } from './coordination/maps/api.js'
import { createJobs, JobQueue, type Jobs } from './coordination/queues/api.js'
import { checkBoolean, checkOptions } from './core/arguments.js'
import { ConfiguredNodes } from './core/configured-nodes.js'
import { onePerCluster } from './core/per-cluster.js'
import type { ServiceAccess } from './core/service-client.js'
import { BYTE_VALUES, checkName, JSON_VALUES, type ValueFormat } from './core/values.js'
import { type HostedService, saServiceOf } from './lazy-services.js'

export interface JsonOptions {
  readonly bytes?: false
}

/** Values are bytes, and come back as a Uint8Array. */
export interface ByteOptions {
  readonly bytes: true
}

export type ValueOptions = JsonOptions | ByteOptions

export class Applications {
  readonly #cluster: Cluster
  #locks: LockService | undefined
  #maps: MapService | undefined
  #jobs: Jobs | undefined
  #channels: ChannelService | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Takes part in the services that others use, if it votes on them. For a node inside this program. */
  async follow(services: ServiceAccess): Promise<void> {
    const event = async (buf: Uint8Array, off: number, len: number) => {
      const name = readGroupEvent(buf, off, len)
      const service = readText(name, SHARED_GROUP_PREFIX.length, name.length - SHARED_GROUP_PREFIX.length)
      const configured = await ConfiguredNodes.of(this.#cluster)
      configured.whenVoting(service, () => this.host(service))
    }
    await services.connect(GROUP_WATCH, { event, lost: () => {} })
  }

  /** Keeps the state of that service for others. */
  async host(service: string): Promise<void> {
    const known = await this.service(service)
    known?.host()
  }

  /** Does not begin it: `usedService` has its replica from now on. Undefined for a service that does not exist. */
  async service(name: string): Promise<HostedService | undefined> {
    if (name === 'locks') return this.locks
    if (name === 'maps') return this.maps
    if (name === 'queues') return this.jobs.replica
    if (name === 'events') return this.channels.retained
    return saServiceOf(this.#cluster, name)
  }

  /**
   * An administrator's order: services that wait for missing nodes continue without them. Returns the names of those
   * that had to.
   */
  async begin(): Promise<readonly string[]> {
    const groups = await this.#cluster.cpg.groups()
    const names = groups.filter(group => group.startsWith(SHARED_GROUP_PREFIX))
    const begun = await Promise.all(names.map(name => this.#begin(name.slice(SHARED_GROUP_PREFIX.length))))
    return begun.flat().sort()
  }

  async #begin(service: string): Promise<readonly string[]> {
    if ((await this.service(service)) === undefined) return []
    return (await usedService(this.#cluster, service)!.begin()) ? [service] : []
  }

  get locks(): LockService {
    this.#locks ??= new LockService(this.#cluster)
    return this.#locks
  }

  get maps(): MapService {
    this.#maps ??= new MapService(this.#cluster, 'maps')
    return this.#maps
  }

  get jobs(): Jobs {
    this.#jobs ??= createJobs(this.#cluster)
    return this.#jobs
  }

  get channels(): ChannelService {
    this.#channels ??= new ChannelService(this.#cluster)
    return this.#channels
  }

  map<Value>(name: string, options: ValueOptions = {}): SharedMap<Value> {
    return new SharedMap(this.maps, name, formatOf<Value>(name, options))
  }

  queue<Value>(name: string, options: ValueOptions = {}): JobQueue<Value> {
    return new JobQueue(this.jobs, name, formatOf<Value>(name, options))
  }

  async channel<Value>(name: string, options: ValueOptions = {}): Promise<EventChannel<Value>> {
    const format = formatOf<Value>(name, options)
    return new EventChannel(this.channels, name, format, await this.channels.open(name))
  }
}

/** Those that the cluster handle uses itself: a program takes part in each service once. */
export function applicationsOf(cluster: Cluster): Applications {
  return onePerCluster(cluster, 'applications', () => new Applications(cluster))
}

function formatOf<Value>(name: string, options: ValueOptions): ValueFormat<Value> {
  checkName('name', name)
  checkOptions(options, { bytes: checkBoolean })
  return (options.bytes === true ? BYTE_VALUES : JSON_VALUES) as ValueFormat<Value>
}
