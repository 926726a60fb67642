// Tracks a daemon's maps: members in the configuration map, clients and links in the stats map (spec: tools 7.1). Out:
// an event for every change that the daemon reported before it stopped or before `close`.

import type { ClusterConfiguration } from '../../connection/core/cfg.js'
import type { ConfigurationMap, MapChange } from '../../connection/core/cmap.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { Tracking } from '../../connection/core/event-stream.js'
import type { Quorum } from '../../connection/core/quorum.js'
import type { ClusterEvent, NamedNode } from './events.js'

const MEMBERS = 'runtime.members.'
const PROGRAMS = 'stats.ipcs.'
const LINKS = 'stats.knet.'
const MEMBER_KEY = /^runtime\.members\.(\d+)\.(ip|status)$/
const PROGRAM_KEY = /^stats\.ipcs\.service\d+\.(\d+)\.([^.]+)\.procname$/
const LINK_KEY = /^stats\.knet\.node(\d+)\.link(\d+)\.connected$/

/** A fatal startup error, with the message that corosync-notifyd prints. */
export class WatchError extends Error {}

export type FollowedMap = Pick<ConfigurationMap, 'connect' | 'entries' | 'keys' | 'track' | 'close'>

export interface WatchOptions {
  /** Connections to one daemon, used only by this watch. */
  readonly services: {
    readonly map: FollowedMap
    readonly stats: FollowedMap
    readonly quorum: Pick<Quorum, 'track' | 'close'>
    readonly cfg: Pick<ClusterConfiguration, 'localNodeId' | 'close'>
  }
  readonly hostName: string
  /** Resolves an address to a name, falling back to the address. Never rejects. */
  readonly nameOf: (address: string) => Promise<string>
  readonly tell: (event: ClusterEvent) => void
}

export class ClusterWatch {
  /** Rejects when the connection to the daemon is lost. */
  readonly lost: Promise<never>
  readonly #options: WatchOptions
  readonly #following: Promise<void>[] = []
  readonly #addresses = new Map<number, string>()
  readonly #links = new Map<string, Tracking<MapChange>>()
  /** For each node, a promise that resolves once its latest change has been reported. */
  readonly #members = new Map<number, Promise<void>>()
  #quorate = false
  #self: NamedNode = { id: 0, name: '' }
  #lose: (error: unknown) => void = () => {}

  constructor(options: WatchOptions) {
    this.#options = options
    this.lost = new Promise((_, reject) => {
      this.#lose = reject
    })
    // Avoid an unhandled rejection if no caller awaits `lost` yet.
    this.lost.catch(() => {})
  }

  /** Resolves once all tracking is in place, so that no later change is missed. Rejects with WatchError. */
  async start(): Promise<void> {
    const { map, stats, quorum, cfg } = this.#options.services
    const comeAndGo = { prefix: true, events: ['add', 'delete'] } as const
    await attempt('Failed to initialize the cmap API.', map.connect())
    await attempt('Failed to initialize the cmap stats API.', stats.connect())
    const members = await attempt(
      'Failed to track the members key.',
      map.track(MEMBERS, { prefix: true, events: ['add', 'modify'] }),
    )
    const programs = await attempt('Failed to track the connections key.', stats.track(PROGRAMS, comeAndGo))
    const links = await attempt('Failed to track the knet link status key.', stats.track(LINKS, comeAndGo))
    const decisions = await attempt('Could not connect to corosync(quorum).', quorum.track({ model: 0 }))
    const id = await attempt('Failed to initialize the cfg API.', cfg.localNodeId())
    cfg.close()
    this.#self = { id, name: this.#options.hostName }
    await attempt('Failed to read the members.', this.#readAddresses())
    await attempt('Failed to read the links.', this.#followLinks())

    this.#follow(decisions, event => {
      if (event.type === 'quorum') this.#decided(event.quorate)
    })
    this.#follow(members, change => this.#memberChanged(change))
    this.#follow(programs, change => this.#programChanged(change))
    this.#follow(links, change => this.#linkChanged(change))
  }

  /** Closes the connections and resolves when all pending events have been reported. */
  async close(): Promise<void> {
    for (const service of Object.values(this.#options.services)) service.close()
    await Promise.all(this.#following)
    await Promise.all(this.#members.values())
  }

  #follow<Event>(tracking: Tracking<Event>, take: (event: Event) => Promise<void> | void): void {
    const follow = async () => {
      for await (const event of tracking) await take(event)
    }
    this.#following.push(follow().catch(this.#lose))
  }

  #decided(quorate: boolean): void {
    if (quorate === this.#quorate) return
    this.#quorate = quorate
    this.#options.tell({ type: 'quorum', node: this.#self, state: quorate ? 'quorate' : 'not quorate' })
  }

  async #readAddresses(): Promise<void> {
    for await (const [key, value] of this.#options.services.map.entries(MEMBERS)) {
      const [, id, field] = MEMBER_KEY.exec(key) ?? []
      if (field === 'ip' && value.type === 'str') this.#addresses.set(Number(id), lastAddress(value.value))
    }
  }

  #memberChanged({ key, after }: MapChange): void {
    const [, digits, field] = MEMBER_KEY.exec(key) ?? []
    if (after?.type !== 'str') return
    const id = Number(digits)
    if (field === 'ip') this.#addresses.set(id, lastAddress(after.value))
    if (field !== 'status') return
    const address = this.#addresses.get(id) ?? ''
    // Keep each node's events in order, without making other nodes wait for its name lookup.
    const told = Promise.all([this.#options.nameOf(address), this.#members.get(id)]).then(([name]) =>
      this.#options.tell({ type: 'member', node: { id, name }, address, state: after.value }),
    )
    this.#members.set(id, told)
  }

  #programChanged({ key, event, after }: MapChange): void {
    const [, pid, connection] = PROGRAM_KEY.exec(key) ?? []
    if (pid === undefined || after?.type !== 'str') return
    this.#options.tell({
      type: 'program',
      node: this.#self,
      program: `${connection}.${pid}.${after.value}`,
      pid: Number(pid),
      state: event === 'add' ? 'connected' : 'disconnected',
    })
  }

  /** Starts tracking the links that already exist. */
  async #followLinks(): Promise<void> {
    for await (const key of this.#options.services.stats.keys(LINKS)) await this.#followLink(key)
  }

  async #linkChanged({ key, event }: MapChange): Promise<void> {
    if (event === 'add') return this.#followLink(key)
    // Stopping may fail, because the daemon may already have dropped the tracker of a deleted key.
    this.#links
      .get(key)
      ?.stop()
      .catch(() => {})
    this.#links.delete(key)
  }

  async #followLink(key: string): Promise<void> {
    const [, peerId, link] = LINK_KEY.exec(key) ?? []
    if (peerId === undefined || this.#links.has(key)) return
    const tracking = await this.#options.services.stats.track(key, { events: ['modify'] })
    this.#links.set(key, tracking)
    this.#follow(tracking, ({ after }) => {
      this.#options.tell({
        type: 'link',
        node: this.#self,
        peerId: Number(peerId),
        link: Number(link),
        state: after?.value === 0 ? 'disconnected' : 'operational',
      })
    })
  }
}

async function attempt<T>(problem: string, step: Promise<T>): Promise<T> {
  try {
    return await step
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error
    throw new WatchError(`${problem} Error ${error.number}`)
  }
}

/** Extracts the address of the highest link from text such as `r(0) ip(10.0.0.1) r(1) ip(10.0.1.1) `. */
function lastAddress(text: string): string {
  return /\(([^()]*)\)[^()]*$/.exec(text)?.[1] ?? ''
}
