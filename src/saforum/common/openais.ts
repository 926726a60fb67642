// Refuses the calls of a service while a node runs openais' own version of it, because the two share no state (spec:
// legacy 8.4). In: the node's list of such nodes. Out: TRY_AGAIN, and the reason in the log. A process that uses these
// services on several clusters is refused on all of them.

import {
  OPENAIS_NODES_KEY,
  OPENAIS_SYNCHRONISING_KEY,
  type OpenaisNodes,
  OpenaisService,
  type OpenaisServiceName,
  openaisForgetCommand,
  parseOpenaisNodes,
} from '../../base/wire/openais-nodes.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { isMapUnsupported } from '../../connection/core/nodelist/node-keys.js'
import { SA_AIS_ERR_TRY_AGAIN } from './ais.js'
import { SaError, within } from './session.js'
import { warn } from './warnings.js'

const WATCH = new FeatureKey<OpenaisWatch>()
/** Each service logs its refusal at most once in this interval. */
const REPEAT_MS = 60_000
const RETRY_MS = 1000
/** How long a grant waits for the list of a new ring, and how often it asks. */
const CONFIRM_MS = 5000
const CONFIRM_POLL_MS = 10
const STATEFUL = /^sa(Ckpt|Evt|Lck|Msg)[A-Z]/
/** The functions that give something up, or use no cluster-wide state. */
const ALLOWED = [
  /(Finalize|Close|Unlock|UnlockAsync|Unsubscribe|TrackStop|Cancel|Free)$/,
  /^sa(Ckpt|Evt|Lck|Msg)(Initialize|SelectionObjectGet|Dispatch|LimitGet|OptionCheck|MetadataSizeGet)/,
  /^saEvtEvent(Allocate|Attributes|DataGet)/,
]

/** Contains only clusters that openais can join, so that all others pay nothing. */
const watches = new Set<OpenaisWatch>()

class OpenaisWatch {
  readonly #cluster: ClusterHandle
  readonly #loggedAt = new Map<OpenaisServiceName, number>()
  #nodes: OpenaisNodes = new Map()
  /** Why the list is unknown. All services are then refused. */
  #failure: string | undefined
  #isTracking = false
  readonly #started: Promise<void>

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
    cluster.on('reconnect', () => this.#refresh())
    cluster.once('end', () => watches.delete(this))
    this.#started = this.#refresh()
  }

  async ready(): Promise<void> {
    await this.#started
    if (this.#failure === undefined) return
    warn(`The SA Forum services return TRY_AGAIN: ${this.#failure}`)
    throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }

  refuses(service: OpenaisServiceName): boolean {
    if (this.#nodes.size === 0 && this.#failure === undefined) return false
    const ids = [...this.#nodes].filter(([, services]) => services & OpenaisService[service]).map(([id]) => id)
    if (ids.length === 0) return this.#failure !== undefined && this.#refuse(service, this.#failure)
    const advice = `If a node is permanently stopped, run: ${openaisForgetCommand('NODEID')}`
    return this.#refuse(service, `it shares no state with openais on node ${ids.join(', ')}. ${advice}`)
  }

  /** Asks the node, because a tracked change can arrive later than a grant of the same ring. */
  async refusesGrant(): Promise<boolean> {
    try {
      await within(this.#cluster.context.timers, CONFIRM_MS, this.#readSynchronised())
      return this.refuses('lck')
    } catch {
      return this.#refuse('lck', 'the node has not confirmed that no member runs openais')
    }
  }

  async #readSynchronised(): Promise<void> {
    const { cmap, context } = this.#cluster
    for (let waitedMs = 0; (await cmap.get(OPENAIS_SYNCHRONISING_KEY))?.value === 1; waitedMs += CONFIRM_POLL_MS) {
      if (waitedMs >= CONFIRM_MS) throw new Error('the synchronisation is stalled')
      await context.timers.pause(CONFIRM_POLL_MS)
    }
    await this.#read()
  }

  #refuse(service: OpenaisServiceName, reason: string): true {
    const { context } = this.#cluster
    const now = context.timers.now()
    if (now - (this.#loggedAt.get(service) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return true
    this.#loggedAt.set(service, now)
    context.alert('warning', `The SA Forum service ${service} returns TRY_AGAIN: ${reason}`)
    return true
  }

  async #read(): Promise<void> {
    const found = await this.#cluster.cmap.get(OPENAIS_NODES_KEY)
    this.#nodes = found?.type === 'str' ? parseOpenaisNodes(found.value) : new Map()
    if (found?.type !== 'str' || this.#cluster.context.departure.isClosed) watches.delete(this)
    else watches.add(this)
  }

  async #refresh(): Promise<void> {
    try {
      await this.#read()
      if (watches.has(this) && !this.#isTracking) {
        this.#follow(await this.#cluster.cmap.trackInternally(OPENAIS_NODES_KEY))
        await this.#read()
      }
      this.#failure = undefined
    } catch (error) {
      this.#failed(error)
    }
  }

  async #follow(changes: AsyncIterable<unknown>): Promise<void> {
    this.#isTracking = true
    try {
      for await (const _ of changes) await this.#read()
    } catch (error) {
      this.#failed(error)
    }
    this.#isTracking = false
  }

  #failed(error: unknown): void {
    const { departure, timers } = this.#cluster.context
    if (isMapUnsupported(error) || departure.isClosed) return
    this.#failure = `cannot read ${OPENAIS_NODES_KEY}. ${error}`
    timers.after(RETRY_MS, () => this.#refresh()).unref()
  }
}

/** Resolves when the refusals of this cluster are in force. Rejects with TRY_AGAIN while they are unknown. */
export function watchOpenais(cluster: ClusterHandle): Promise<void> {
  return cluster.context.feature(WATCH, () => new OpenaisWatch(cluster)).ready()
}

/** Whether a lock that was just granted must be released again. Undefined if openais cannot be a member. */
export function openaisRefusesGrant(): Promise<boolean> | undefined {
  if (watches.size === 0) return undefined
  return Promise.all([...watches].map(watch => watch.refusesGrant())).then(refusals => refusals.includes(true))
}

export function isRefusedBesideOpenais(service: OpenaisServiceName): boolean {
  for (const watch of watches) if (watch.refuses(service)) return true
  return false
}

/** Adds the refusal to a table of SA Forum functions. */
export function refusedBesideOpenais(api: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const guarded = { ...api }
  for (const [name, call] of Object.entries(api)) {
    const service = STATEFUL.exec(name)?.[1]?.toLowerCase() as OpenaisServiceName | undefined
    if (service === undefined || typeof call !== 'function' || ALLOWED.some(names => names.test(name))) continue
    guarded[name] = (...args: unknown[]): unknown => {
      if (isRefusedBesideOpenais(service)) return Promise.resolve({ rc: SA_AIS_ERR_TRY_AGAIN })
      return call(...args)
    }
  }
  return guarded
}
