// Decides which numeric address each peer has, and when to look up its name (docs/reference/network.md). In: the node
// list, the ring's members, answers of the resolver, and packets from unexpected addresses. Out: lookups, addresses and
// log lines. Pure: it never waits for a lookup.
//
// Answers may be stale, missing or contradictory, so they rank below packets. Example: node 2 restarts at the address
// that node 3 had. While a cache still gives that address for 3, node 2 keeps it, because its packets come from there.

import type { LogSink } from '../../base/log-types.js'
import { numericAddress } from '../../engine/config/addresses.js'
import type { AddressFamily } from '../../engine/config/types.js'
import type { TransportMember } from './transport.js'

/** The name of an absent peer is looked up at intervals that double between these limits. */
export const BACKOFF_MIN_MS = 250
export const BACKOFF_MAX_MS = 5000
/** The same limits for lookups that packets trigger. They bound the cost of a flood. */
export const TRIGGER_MIN_MS = 100
export const TRIGGER_MAX_MS = 1000
/** How long a packet or a hint proves an address. A node that has returned joins the ring within this time. */
export const PROOF_MS = 2000
const NEVER = Number.POSITIVE_INFINITY
const LONG_AGO = Number.NEGATIVE_INFINITY

export interface NamedMember extends TransportMember {
  /** The configured address or name on each link; '' where the node has none. */
  readonly texts: readonly string[]
}

export interface LiveNamesOptions {
  readonly nodeId: number
  /** If false, a name is looked up only until it has an address. */
  readonly isLive: boolean
  readonly log: LogSink
  /** Starts a lookup. Its result, even an empty one, must come back through `answered`. */
  readonly lookUp: (name: string) => void
  /** Called when `members` or `unresolved` may have changed. */
  readonly changed: () => void
}

/** One link of one node. */
class Place {
  readonly nodeId: number
  readonly link: number
  readonly text: string
  readonly isName: boolean
  /** The address family of the local end of the link. */
  readonly family: AddressFamily
  /** The address in use, or ''. */
  address = ''
  /** The last answer that had addresses. */
  answer: readonly string[] = []
  /** True from a change of the answer until it is applied or a hint replaces it. */
  hasNews = false
  isUnresolved = false
  hinted = ''
  provenUntil = LONG_AGO
  /** The source of the last packet that had this node's id, but not its address. */
  heardFrom = ''
  heardAt = LONG_AGO
  isAsking = false
  askedAt = LONG_AGO
  dueAt = NEVER
  backoffMs = BACKOFF_MIN_MS
  triggerMs = TRIGGER_MIN_MS

  constructor(nodeId: number, link: number, text: string, family: AddressFamily) {
    this.nodeId = nodeId
    this.link = link
    this.text = text
    this.isName = numericAddress(text) === undefined
    this.family = family
  }
}

export class LiveNames {
  readonly #options: LiveNamesOptions
  #own: readonly string[] = []
  #nodeIds: readonly number[] = []
  #places: readonly Place[] = []
  #ringMembers: readonly number[] = []
  #deadline = NEVER
  #hasChanged = false

  constructor(options: LiveNamesOptions) {
    this.#options = options
  }

  /** All nodes of the list, the local one included. An address is '' while it is unknown. */
  get members(): TransportMember[] {
    return this.#nodeIds.map(nodeId => ({ nodeId, addresses: this.addressesOf(nodeId) }))
  }

  addressesOf(nodeId: number): readonly string[] {
    if (nodeId === this.#options.nodeId) return this.#own
    if (!this.#nodeIds.includes(nodeId)) return []
    const places = this.#placesOf(nodeId)
    return this.#own.map((_, link) => places.find(place => place.link === link)?.address ?? '')
  }

  /** For each peer that has one, a name whose last lookup failed. */
  get unresolved(): ReadonlyMap<number, string> {
    return new Map(this.#places.flatMap(place => (place.isUnresolved ? [[place.nodeId, place.text] as const] : [])))
  }

  /**
   * Replaces the list, which must contain the local node. A link whose text is unchanged keeps its address. For the
   * others, `addresses` has the result of a lookup that the caller has made, or ''.
   */
  setList(now: number, list: readonly NamedMember[]): void {
    const peers = list.filter(({ nodeId }) => nodeId !== this.#options.nodeId)
    this.#own = list.find(member => !peers.includes(member))?.addresses ?? []
    this.#nodeIds = list.map(({ nodeId }) => nodeId)
    const added = new Map<Place, string>()
    this.#places = peers.flatMap(({ nodeId, texts, addresses }) =>
      texts.flatMap((text, link) => {
        const family = numericAddress(this.#own[link] ?? '')?.family
        if (text === '' || family === undefined) return []
        const kept = this.#placesOf(nodeId).find(place => place.link === link && place.text === text)
        const place = kept ?? new Place(nodeId, link, text, family)
        if (kept === undefined) added.set(place, numericAddress(text)?.address ?? addresses[link] ?? '')
        return [place]
      }),
    )
    for (const [place, address] of added) {
      if (address !== '') {
        place.answer = [address]
        if (this.#isAvailable(now, place, address, !place.isName)) this.#assign(now, place, address)
      }
      if (this.#needsLookups(place)) place.dueAt = address === '' ? now : now + BACKOFF_MIN_MS
    }
    this.#hasChanged = true
    this.work(now)
  }

  ringChanged(now: number, members: readonly number[]): void {
    const before = this.#ringMembers
    this.#ringMembers = members
    for (const place of this.#places) {
      if (before.includes(place.nodeId) === members.includes(place.nodeId)) continue
      place.backoffMs = BACKOFF_MIN_MS
      place.triggerMs = TRIGGER_MIN_MS
      place.provenUntil = LONG_AGO
      place.dueAt = this.#needsLookups(place) ? now + BACKOFF_MIN_MS : NEVER
    }
    this.work(now)
  }

  /**
   * A packet came from an address that its sender does not have. `nodeId` is 0 if the packet does not name its sender.
   * The effects wait for `work`, because the transport is still reading.
   */
  unknownSender(now: number, from: string, nodeId: number): void {
    if (!this.#options.isLive) return
    for (const place of this.#places) {
      if (nodeId === 0 ? this.#isMember(place) : place.nodeId !== nodeId) continue
      if (nodeId !== 0) {
        place.heardFrom = from
        place.heardAt = now
        if (this.#followPackets(now, place)) continue
      }
      this.#trigger(now, place)
    }
  }

  /** Uses `address` on link 0 at once. Only an answer that differs from the previous one replaces it. */
  hint(now: number, nodeId: number, address: string): void {
    const place = this.#placesOf(nodeId).find(({ link }) => link === 0)
    const hinted = numericAddress(address)
    if (place === undefined || hinted?.family !== place.family) return
    if (!this.#isAvailable(now, place, hinted.address, true)) return
    place.hinted = hinted.address
    place.provenUntil = now + PROOF_MS
    this.#move(now, place, hinted.address)
    this.work(now)
  }

  /**
   * A greeting from `source` counts as a packet, because a starting node sends no others. Example: a late hint takes
   * node 2 back to its old address after its name has changed. No later answer differs, so none would move it again.
   */
  lookUpNow(now: number, nodeId: number, source?: string): void {
    const places = this.#placesOf(nodeId)
    if (source !== undefined && places.some(({ isName, answer }) => isName && answer.includes(source)))
      this.unknownSender(now, source, nodeId)
    for (const place of places) this.#trigger(now, place)
    this.work(now)
  }

  /** `addresses` is empty if the name is unknown or the lookup has a `failure`. Neither takes an address away. */
  answered(now: number, name: string, addresses: readonly string[], failure?: string): void {
    for (const place of this.#places) {
      if (place.text !== name || !place.isAsking) continue
      place.isAsking = false
      const found = addresses.flatMap(text => numericAddress(text) ?? [])
      const usable = found.flatMap(({ address, family }) => (family === place.family ? [address] : []))
      this.#noteResolution(place, usable.length > 0, found.length > 0, failure)
      if (usable.length > 0) this.#takeAnswer(now, place, usable)
      if (!this.#needsLookups(place)) continue
      place.dueAt = Math.min(place.dueAt, now + place.backoffMs)
      place.backoffMs = Math.min(2 * place.backoffMs, BACKOFF_MAX_MS)
    }
    this.work(now)
  }

  nextDeadline(): number {
    return this.#hasChanged ? LONG_AGO : this.#deadline
  }

  /** Reports changes, and starts the lookups that are due. */
  work(now: number): void {
    const due = this.#places.filter(place => !place.isAsking && place.dueAt <= now)
    for (const place of due) {
      place.isAsking = true
      place.askedAt = now
      place.dueAt = NEVER
    }
    this.#deadline = this.#places.reduce((at, place) => (place.isAsking ? at : Math.min(at, place.dueAt)), NEVER)
    if (this.#hasChanged) {
      this.#hasChanged = false
      this.#options.changed()
    }
    for (const name of new Set(due.map(({ text }) => text))) this.#options.lookUp(name)
  }

  #takeAnswer(now: number, place: Place, answer: readonly string[]): void {
    // Name servers rotate the addresses of a name, so their order does not count.
    place.hasNews ||= String(answer.toSorted()) !== String(place.answer.toSorted())
    place.answer = answer
    if (this.#followPackets(now, place)) return
    if (answer.includes(place.address)) place.hasNews = false
    if (this.#isWorking(now, place) || (place.address !== '' && !place.hasNews)) return
    // Only a changed answer takes an address from another node. Otherwise two nodes would take it in turns.
    const address = answer.find(each =>
      place.hasNews ? this.#isAvailable(now, place, each, false) : this.#holderOf(place, each) === undefined,
    )
    if (address !== undefined && address !== this.#own[place.link]) this.#move(now, place, address)
  }

  /** Moves a node to the source of its packets, if its name or a hint confirms that address. Returns true if it did. */
  #followPackets(now: number, place: Place): boolean {
    const from = place.heardFrom
    if (now - place.heardAt > PROOF_MS || from === place.address) return false
    // A delayed or replayed packet must not bring a working node back to the address in a stale answer.
    const isConfirmed = this.#isWorking(now, place)
      ? place.hasNews && place.answer.includes(from)
      : from === place.hinted || place.answer.includes(from)
    if (!isConfirmed || !this.#isAvailable(now, place, from, true)) return false
    place.provenUntil = now + PROOF_MS
    this.#move(now, place, from)
    return true
  }

  /** Whether a node may have this address. Without proof, it cannot displace a working node or a numeric address. */
  #isAvailable(now: number, place: Place, address: string, isProven: boolean): boolean {
    if (address === this.#own[place.link]) return false
    const holder = this.#holderOf(place, address)
    return holder === undefined || isProven || (holder.isName && !this.#isWorking(now, holder))
  }

  #move(now: number, place: Place, address: string): void {
    place.hasNews = false
    if (address === place.address) return
    const facts = `name=${place.text} link=${place.link}${place.address === '' ? '' : ` previous=${place.address}`}`
    this.#options.log('notice', 'TOTEM', `Node ${place.nodeId} is now at ${address}. ${facts}`)
    this.#assign(now, place, address)
  }

  /** No two nodes share an address on a link, because udpu identifies a sender by its address. */
  #assign(now: number, place: Place, address: string): void {
    const holder = this.#holderOf(place, address)
    if (holder !== undefined) {
      const line = `Node ${holder.nodeId} has no address: ${address} now belongs to node ${place.nodeId}.`
      this.#options.log('notice', 'TOTEM', `${line} link=${place.link}`)
      holder.address = ''
      this.#trigger(now, holder)
    }
    place.address = address
    this.#hasChanged = true
  }

  #trigger(now: number, place: Place): void {
    const at = Math.max(now, place.askedAt + place.triggerMs)
    if (!place.isName || at >= place.dueAt || (!this.#options.isLive && place.address !== '')) return
    place.dueAt = at
    if (!place.isAsking) this.#deadline = Math.min(this.#deadline, at)
    const isRepeated = now - place.askedAt < 2 * TRIGGER_MAX_MS
    place.triggerMs = isRepeated ? Math.min(2 * place.triggerMs, TRIGGER_MAX_MS) : TRIGGER_MIN_MS
  }

  #noteResolution(place: Place, isResolved: boolean, hasOtherFamily: boolean, failure: string | undefined): void {
    if (place.isUnresolved !== isResolved) return
    place.isUnresolved = !isResolved
    this.#hasChanged = true
    if (isResolved) return
    const fault = hasOtherFamily ? `has no IPv${place.family} address, which this node needs` : 'does not resolve'
    const effect = place.address === '' ? 'The node counts as down' : `The node keeps the address ${place.address}`
    const cause = failure === undefined ? '' : `: ${failure}`
    const line = `The name '${place.text}' of node ${place.nodeId} ${fault}${cause}. ${effect}, and the lookup is repeated.`
    this.#options.log('warning', 'TOTEM', line)
  }

  #needsLookups(place: Place): boolean {
    return place.isName && (place.address === '' || (this.#options.isLive && !this.#isMember(place)))
  }

  #isWorking(now: number, place: Place): boolean {
    return place.address !== '' && (this.#isMember(place) || now < place.provenUntil)
  }

  #isMember(place: Place): boolean {
    return this.#ringMembers.includes(place.nodeId)
  }

  #holderOf(place: Place, address: string): Place | undefined {
    return this.#places.find(other => other !== place && other.link === place.link && other.address === address)
  }

  #placesOf(nodeId: number): Place[] {
    return this.#places.filter(place => place.nodeId === nodeId)
  }
}
