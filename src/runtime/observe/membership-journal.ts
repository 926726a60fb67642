// Collects what happens around membership changes, and writes one record for each. In: the events of the ring, the
// state of the links, rejected datagrams. Out: records, of which the latest are kept. It changes nothing, and costs
// nothing while the ring is operational.

import type { TotemEvent } from '../../engine/totem/events.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import { pausedTooLong } from './departure.js'
import {
  type CutWay,
  type FormingRing,
  type Ground,
  type LinkFacts,
  MEMBERSHIP_SCHEMA,
  type MembershipRecord,
  type Order,
  type Refusal,
  type RingMembers,
} from './membership-record.js'

/** Number of records kept. */
export const RECORDS_MAX = 16
/** Maximum number of steps recorded for one change; a ring that cannot form would add steps for ever. */
const GROUNDS_MAX = 24
/** The higher limit on recorded steps that applies to those which show why a node was lost. */
const EVIDENCE_MAX = 2 * GROUNDS_MAX
/** A record includes the pauses, retransmissions and administrative actions from this long before the change. */
const WINDOW_MS = 60_000
/** Maximum number of recent pauses kept. */
const STALLS_MAX = 16

/** Counters of a link at one moment; the difference of two readings shows the traffic between them. */
export interface LinkReading {
  readonly nodeId: number
  readonly link: number
  readonly connected: boolean
  readonly pings: number
  readonly pongs: number
  readonly down?: LinkFacts['down'] | undefined
  readonly loss: number
  readonly latency: number
  /** Data bytes in one fragment. */
  readonly mtu: number
}

export interface JournalOptions {
  readonly nodeId: number
  /** The time of day, in ms since 1970. */
  readonly timeOfDay: () => number
  /** The state of the ring at the time of an event. */
  readonly ring: () => {
    readonly members: readonly number[]
    readonly tokenTimeoutMs: number
    readonly lastTokenAt: number
  }
  /** Empty if the transport does not measure links. */
  readonly links: () => readonly LinkReading[]
  readonly refusals: () => readonly Refusal[]
  /** Called once for each change. Returns the nodes that are in a crash loop. */
  readonly countFailures?: (now: number, record: MembershipRecord) => readonly number[]
  readonly recorded: (record: MembershipRecord) => void
}

interface Change {
  /** When the ring stopped working: if the token was lost, the time of the last token. */
  readonly since: number
  readonly noticedAt: number
  readonly tokenAgeMs: number
  readonly links: readonly LinkReading[]
  readonly grounds: Ground[]
  brokenWays: readonly CutWay[]
  attempts: number
  state: FormingRing['state']
}

const EVIDENCE_GROUNDS = {
  exited: 'deathNotice',
  refused: 'hostRefuses',
  silent: 'hostUnanswering',
  slow: 'stallsRing',
} as const

/** The steps that show that the nodes they name have stopped. */
const NOT_RUNNING: readonly Ground['kind'][] = ['leaves', 'deathNotice', 'restarted']

export class MembershipJournal {
  /** The kept records, newest first. */
  readonly records: MembershipRecord[] = []
  readonly #options: JournalOptions
  #change: Change | undefined
  #ring: RingMembers | undefined
  #count = 0
  /** End and length of each pause. */
  readonly #stalls: { readonly at: number; readonly ms: number }[] = []
  #asked = { at: Number.NEGATIVE_INFINITY, count: 0 }
  /** Administrative commands that concern nodes that have not left yet. */
  #orders: { readonly at: number; readonly order: Order }[] = []
  /** When a reload did not find this host in the nodelist of its file. */
  #unlistedAt = Number.NEGATIVE_INFINITY

  constructor(options: JournalOptions) {
    this.#options = options
  }

  take(now: number, event: TotemEvent): void {
    switch (event.kind) {
      case 'gatherEntered':
        {
          // Do not add a second step if the token loss that caused this gather is already recorded.
          const told = event.reason === 'tokenLostInOperational' && this.#change?.grounds.at(-1)?.kind === 'tokenLost'
          const change = told ? this.#change! : this.#add(now, { kind: event.reason })
          change.attempts++
          change.state = 'gather'
        }
        break
      case 'commitEntered':
      case 'recoveryEntered':
        if (this.#change !== undefined) this.#change.state = event.kind === 'commitEntered' ? 'commit' : 'recovery'
        break
      case 'tokenLost':
        this.#change ??= this.#begin(now, this.#options.ring().lastTokenAt || now)
        this.#add(now, { kind: 'tokenLost', ms: event.heartbeatMs ?? event.tokenTimeoutMs })
        break
      case 'silentProcessors':
        this.#add(now, { kind: 'silent', nodes: event.nodeIds })
        break
      case 'heldForFailed':
        if (event.because === 'leaves') this.#add(now, { kind: 'leaves', nodes: event.nodeIds })
        else this.#add(now, { kind: 'heldForFailed', nodes: event.nodeIds, by: event.by })
        break
      case 'deathNoticeAccepted':
        this.#add(now, { kind: 'deathNotice', nodes: [event.nodeId] }, EVIDENCE_MAX)
        break
      case 'failedByEvidence': {
        const kind = EVIDENCE_GROUNDS[event.evidence]
        const noticed = this.#change?.grounds.flatMap(ground => (ground.kind === 'deathNotice' && ground.nodes) || [])
        const nodes = event.nodeIds.filter(nodeId => !noticed?.includes(nodeId))
        if (nodes.length > 0) this.#add(now, { kind, nodes, by: event.by }, EVIDENCE_MAX)
        break
      }
      case 'memberRestarted':
        this.#add(now, { kind: 'restarted', nodes: [event.nodeId] }, EVIDENCE_MAX)
        break
      case 'slowNodeRemoved':
        this.#backdate(now - event.stallMs)
        break
      case 'removedAsSlow':
        this.#add(now, { kind: 'removedAsSlow', by: event.by }, EVIDENCE_MAX)
        break
      case 'doubtsItself':
        this.#add(now, {
          kind: event.cause === 'paused' ? 'waitedAfterPause' : 'waitedAfterOverflow',
          ms: event.waitMs,
        })
        break
      case 'yields':
        this.#add(now, { kind: 'yielded', nodes: event.nodeIds }, EVIDENCE_MAX)
        break
      case 'waysBroken':
        if (this.#change !== undefined) this.#change.brokenWays = event.ways
        break
      case 'pauseDetected':
        this.stoodStill(now, event.gapMs)
        // A pause may have no consequences, so it is recorded only if a membership change is already in progress.
        if (this.#change !== undefined) this.#add(now, { kind: 'pause', ms: Math.round(event.gapMs) })
        break
      case 'retransmitList':
        if (now - this.#asked.at > WINDOW_MS) this.#asked = { at: now, count: 0 }
        this.#asked.count += event.seqs.length
        break
      case 'membershipFormed':
        this.#formed(now, event)
        break
    }
  }

  /** Describes the ring being formed; undefined while the ring is operational. */
  forming(now: number): FormingRing | undefined {
    if (this.#change === undefined) return undefined
    const { since, grounds, attempts, state } = this.#change
    return { members: this.#ring?.members ?? [], lastingMs: Math.round(now - since), state, attempts, grounds }
  }

  /** This node was not scheduled for `ms`. */
  stoodStill(now: number, ms: number): void {
    this.#stalls.push({ at: now, ms })
    if (this.#stalls.length > STALLS_MAX) this.#stalls.shift()
  }

  /** The longest pause that ended between these times. */
  #longestStall(from: number, to: number): number {
    return this.#stalls.reduce((most, { at, ms }) => (at >= from && at < to ? Math.max(most, ms) : most), 0)
  }

  /** A reload has found, or not found, this host in the nodelist of its file. */
  listed(now: number, listed: boolean): void {
    this.#unlistedAt = listed ? Number.NEGATIVE_INFINITY : now
  }

  ordered(now: number, order: Order): void {
    this.#orders = this.#orders.filter(({ at, order: { nodeId } }) => now - at <= WINDOW_MS && nodeId !== order.nodeId)
    this.#orders.push({ at: now, order })
  }

  /**
   * Returns the administrative commands that concern departed nodes, and drops those about nodes that joined or left.
   */
  #takeOrders(now: number, left: readonly number[], joined: readonly number[]): Order[] {
    const about = ({ at, order }: { at: number; order: Order }) => now - at <= WINDOW_MS && left.includes(order.nodeId)
    const orders = this.#orders.filter(about).map(({ order }) => order)
    this.#orders = this.#orders.filter(({ order: { nodeId } }) => !left.includes(nodeId) && !joined.includes(nodeId))
    return orders
  }

  /** Adds to a record which hosts of lost nodes answer. This is known only after the ring has formed. */
  hostsAnswered(number: number, answering: readonly number[]): MembershipRecord | undefined {
    const place = this.records.findIndex(record => record.number === number)
    const record = this.records[place]
    if (record === undefined) return undefined
    this.records[place] = { ...record, hostsAnswering: answering }
    return this.records[place]
  }

  #add(now: number, ground: Omit<Ground, 'afterMs'>, most = GROUNDS_MAX): Change {
    const change = this.#change ?? this.#begin(now)
    if (change.grounds.length < most) {
      change.grounds.push({ afterMs: Math.round(now - change.since), ...ground })
    }
    return change
  }

  /** Moves the start of the current change back to when the ring stalled. */
  #backdate(since: number): void {
    const change = this.#change
    if (change === undefined || since >= change.since) return
    const earlierMs = Math.round(change.since - since)
    const grounds = change.grounds.map(ground => ({ ...ground, afterMs: ground.afterMs + earlierMs }))
    this.#change = { ...change, since, grounds }
  }

  #begin(now: number, since = now): Change {
    const { ring, links } = this.#options
    const { lastTokenAt } = ring()
    const change: Change = {
      since,
      noticedAt: now,
      tokenAgeMs: lastTokenAt === 0 ? 0 : Math.max(0, Math.round(now - lastTokenAt)),
      links: links(),
      grounds: [],
      brokenWays: [],
      attempts: 0,
      state: 'gather',
    }
    this.#change = change
    return change
  }

  #formed(now: number, event: Extract<TotemEvent, { kind: 'membershipFormed' }>): void {
    const { nodeId, timeOfDay, ring, refusals, recorded } = this.#options
    const change = this.#change ?? this.#begin(now)
    const { members, tokenTimeoutMs } = ring()
    const after = ringOf(event.ring, members)
    const orders = this.#takeOrders(now, event.left, event.joined)
    // Only a pause that ended within one token timeout before the change was noticed can have caused the token loss.
    const near = change.noticedAt - tokenTimeoutMs
    const time = timeOfDay()
    const standstillMs = Math.round(this.#longestStall(near, Number.POSITIVE_INFINITY))
    const token = { timeoutMs: tokenTimeoutMs, ageMs: change.tokenAgeMs }
    // A node that was not running sent and read no joins, which says nothing about the network.
    const idle = change.grounds.flatMap(({ kind, nodes = [] }) => (NOT_RUNNING.includes(kind) ? nodes : []))
    if (pausedTooLong({ standstillMs, token })) idle.push(nodeId)
    const brokenWays = change.brokenWays.filter(({ from, to }) => !idle.includes(from) && !idle.includes(to))
    const facts: MembershipRecord = {
      schema: MEMBERSHIP_SCHEMA,
      number: ++this.#count,
      time: Math.round(time),
      localNodeId: nodeId,
      before: this.#ring,
      after,
      joined: event.joined,
      left: event.left,
      unannounced: event.unannounced,
      tookMs: Math.round(now - change.since),
      grounds: change.grounds,
      token,
      standstillMs,
      earlierStandstillMs: Math.round(this.#longestStall(now - WINDOW_MS, near)),
      retransmitsAsked: now - this.#asked.at <= WINDOW_MS ? this.#asked.count : 0,
      links: linkFacts(change.links, this.#options.links(), [...event.joined, ...event.left]),
      refusals: refusals().filter(refusal => refusal.last >= time - (now - near)),
      ...(brokenWays.length === 0 ? {} : { brokenWays }),
      ...(orders.length === 0 ? {} : { orders }),
      ...(now - this.#unlistedAt <= WINDOW_MS ? { unlisted: true as const } : {}),
    }
    const crashLooping = this.#options.countFailures?.(now, facts) ?? []
    const record = crashLooping.length === 0 ? facts : { ...facts, crashLooping }
    this.#ring = after
    this.#change = undefined
    this.records.unshift(record)
    if (this.records.length > RECORDS_MAX) this.records.pop()
    recorded(record)
  }
}

function ringOf({ nodeId, seq }: RingIdentity, members: readonly number[]): RingMembers {
  return { nodeId, seq, members: [...members] }
}

/** All links to nodes that joined or left, or that have a link that is down or loses pings. */
function linkFacts(
  before: readonly LinkReading[],
  after: readonly LinkReading[],
  changed: readonly number[],
): LinkFacts[] {
  const wanted = new Set(changed)
  for (const link of after) if (!link.connected || link.loss > 0) wanted.add(link.nodeId)
  return after
    .filter(link => wanted.has(link.nodeId))
    .map(({ nodeId, link, connected, pings, pongs, down, loss, latency }) => {
      const earlier = before.find(other => other.nodeId === nodeId && other.link === link)
      return {
        nodeId,
        link,
        connected,
        heard: pings > (earlier?.pings ?? 0),
        answered: pongs > (earlier?.pongs ?? 0),
        ...(down === undefined || connected ? {} : { down }),
        loss,
        latency,
      }
    })
}
