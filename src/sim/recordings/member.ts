// Checks the recordings of one group's members by comparing what each received between two ring configurations. Members
// see messages, not packets. A message whose fragments span a configuration change belongs to the ring on which it was
// completed. Members that joined its sender meanwhile may miss it, along with the messages packed after it (see
// withoutStraddlers). Messages not sent by a recorder have no counter, so they are counted but not checked.

import { ringText } from '../../engine/totem/types.js'
import { isCutOff, type MemberLife } from '../../runtime/recorder/reader.js'
import { TraceError, type TraceViolation, type Verdict, verdictOn } from './verdict.js'

interface Message {
  readonly sender: string
  readonly counter: number
  readonly hash: number
  readonly bytes: number
  readonly t: number
}

/** The messages that one member received between two ring configurations. */
interface Epoch {
  /** The ring id as text, or empty before the first configuration. */
  readonly ring: string
  readonly ringSeq: number
  readonly members: readonly number[]
  readonly delivered: Message[]
  /** The members whose nodes were reported as down before the next configuration. */
  readonly down: Set<string>
  readonly t: number
}

interface Sent {
  readonly hash: number
  readonly bytes: number
  /** The number of configurations that the sender had received when it sent the message. */
  readonly epochs: number
}

class Member {
  readonly name: string
  readonly node: number
  readonly life: MemberLife
  readonly epochs: Epoch[] = []
  readonly sent = new Map<number, Sent>()
  readonly end: 'left' | 'settled' | 'failed' | 'cut off'
  unmarked = 0

  constructor(life: MemberLife) {
    const { header, events } = life
    this.name = `${header.node}:${header.pid}`
    this.node = header.node
    this.life = life
    const last = events.at(-1)
    this.end = last?.event === 'end' ? last.how : 'cut off'
    let epoch: Epoch = { ring: '', ringSeq: -1, members: [], delivered: [], down: new Set(), t: 0 }
    for (const event of events) {
      if (event.event === 'sent') {
        const { hash, bytes } = event
        this.sent.set(event.counter, { hash, bytes, epochs: this.epochs.length })
      }
      // A client that joins a group after the ring has formed receives the same configuration again.
      else if (event.event === 'ring' && ringText(event.ring) !== epoch.ring) {
        epoch = {
          ring: ringText(event.ring),
          ringSeq: event.ring.seq,
          members: event.members,
          delivered: [],
          down: new Set(),
          t: event.t,
        }
        this.epochs.push(epoch)
      } else if (event.event === 'membership') {
        for (const { member, reason } of event.left) if (reason === 'nodedown') epoch.down.add(member)
      } else if (event.event === 'message') {
        if (this.epochs.length === 0) this.epochs.push(epoch)
        if (event.counter === null) this.unmarked++
        else epoch.delivered.push({ ...event, counter: event.counter })
      }
    }
  }

  /** The index of the epoch on this ring, or -1 if the member was never on it. */
  epochOn(ring: string): number {
    return ring === '' ? -1 : this.epochs.findIndex(epoch => epoch.ring === ring)
  }

  ringBefore(ring: string): string | undefined {
    return this.epochs[this.epochOn(ring) - 1]?.ring
  }

  /** Clients get no configuration for a ring that never synchronised, so only a membership event shows the split. */
  partedFrom(other: Member, ring: string): boolean {
    const lost = (one: Member, name: string): boolean => one.epochs[one.epochOn(ring)]?.down.has(name) === true
    return lost(this, other.name) || lost(other, this.name)
  }

  /** Whether the member finished cleanly, rather than failing or leaving a truncated recording. */
  get orderly(): boolean {
    return this.end === 'left' || this.end === 'settled'
  }
}

/** Checks the recordings of the members of one group. */
export function checkMembers(group: string, lives: readonly MemberLife[]): Verdict {
  return new GroupChecker(group, lives).verify()
}

class GroupChecker {
  readonly #group: string
  readonly #members: readonly Member[]
  readonly #byName: Map<string, Member>
  readonly #violations: TraceViolation[] = []
  readonly #counts = {
    messages: 0,
    unmarked: 0,
    unknownSenders: 0,
    configurations: 0,
    memberships: 0,
    own: 0,
    ownUnchecked: 0,
    together: 0,
    apart: 0,
    common: 0,
  }

  constructor(group: string, lives: readonly MemberLife[]) {
    this.#group = group
    this.#members = lives.map(life => new Member(life))
    this.#byName = new Map(this.#members.map(member => [member.name, member]))
    for (const member of this.#members) {
      const other = this.#byName.get(member.name)!
      if (other === member) continue
      throw new TraceError(
        `${member.life.place} and ${other.life.place} are recordings of the same member ${member.name}`,
      )
    }
  }

  verify(): Verdict {
    for (const member of this.#members) this.#checkAlone(member)
    this.#compareConfigurations()
    for (const [i, one] of this.#members.entries()) {
      for (const other of this.#members.slice(i + 1)) this.#checkPair(one, other)
    }
    return {
      subject: `members of group ${this.#group}: ${this.#members.map(({ name }) => name).join(', ')}`,
      remarks: this.#remarks(),
      properties: this.#properties(),
      violations: this.#violations,
    }
  }

  #fail(property: string, member: Member, t: number, text: string): void {
    this.#violations.push({ property, where: `member ${member.name}`, t, text })
  }

  // ---- one recording by itself -------------------------------------------------------------------------------------

  #checkAlone(member: Member): void {
    this.#counts.unmarked += member.unmarked
    this.#checkMemberships(member)
    /** For each sender, the counters delivered so far and the next expected counter. */
    const seen = new Map<string, { readonly counters: Set<number>; next: number }>()
    /** The senders that have moved with this node through every configuration since their last delivered message. */
    let together = new Set<string>()
    let previous: Epoch | undefined
    let highest = -1
    for (const epoch of member.epochs) {
      if (epoch.ring !== '') {
        this.#counts.configurations++
        if (epoch.ringSeq <= highest)
          this.#fail('C3', member, epoch.t, `ring ${epoch.ring} after ring sequence ${highest.toString(16)}`)
        highest = Math.max(highest, epoch.ringSeq)
        if (!epoch.members.includes(member.node))
          this.#fail('C1', member, epoch.t, `is not in its own ring ${epoch.ring}`)
      }
      const from = previous
      together = new Set(
        [...together].filter(sender => from && this.#movedTogether(sender, from.ring, epoch.ring, member)),
      )
      for (const message of epoch.delivered) {
        this.#counts.messages++
        this.#checkOrigin(member, message)
        let known = seen.get(message.sender)
        if (known === undefined) {
          known = { counters: new Set(), next: message.counter }
          seen.set(message.sender, known)
        }
        const what = `message ${message.counter} of ${message.sender}, in ring ${epoch.ring}`
        if (known.counters.has(message.counter)) this.#fail('B2', member, message.t, `delivered twice: ${what}`)
        else if (message.counter < known.next)
          this.#fail('B6', member, message.t, `after message ${known.next - 1}: ${what}`)
        else if (message.counter > known.next && together.has(message.sender)) {
          const missing = `messages ${known.next} to ${message.counter - 1} of ${message.sender} are missing`
          this.#fail('D2', member, message.t, `${missing}, in ring ${epoch.ring}`)
        }
        known.counters.add(message.counter)
        known.next = Math.max(known.next, message.counter + 1)
        together.add(message.sender)
      }
      previous = epoch
    }
    this.#checkOwn(member, seen.get(member.name)?.counters ?? new Set())
  }

  /** Checks B1 and B5 against the sender's own recording. */
  #checkOrigin(member: Member, message: Message): void {
    const sender = this.#byName.get(message.sender)
    const what = `message ${message.counter} of ${message.sender}`
    const sent = sender?.sent.get(message.counter)
    if (sent !== undefined) {
      if (sent.hash !== message.hash || sent.bytes !== message.bytes)
        this.#fail('B5', member, message.t, `${what} differs from what was sent`)
    } else if (sender === undefined || isCutOff(sender.life)) this.#counts.unknownSenders++
    else this.#fail('B1', member, message.t, `${what} was never sent`)
  }

  #checkOwn(member: Member, delivered: ReadonlySet<number>): void {
    if (!member.orderly) {
      this.#counts.ownUnchecked += member.sent.size
      return
    }
    this.#counts.own += member.sent.size
    const missing = [...member.sent.keys()].filter(counter => !delivered.has(counter))
    if (missing.length > 0) {
      const few = missing.slice(0, 5).join(', ')
      this.#fail(
        'D1',
        member,
        0,
        `${missing.length} of its own messages did not come back: ${few}${missing.length > 5 ? ', ...' : ''}`,
      )
    }
  }

  /** Checks S2: each member list equals the previous one with the joins and leaves applied. */
  #checkMemberships(member: Member): void {
    let known: Set<string> | undefined
    for (const event of member.life.events) {
      if (event.event !== 'membership') continue
      this.#counts.memberships++
      const before = known
      known = new Set(event.members)
      // The first event has no previous list to compare with.
      if (before === undefined) continue
      const expected = new Set(before)
      for (const { member: left } of event.left) expected.delete(left)
      for (const { member: joined } of event.joined) expected.add(joined)
      if (expected.size === known.size && [...expected].every(name => event.members.includes(name))) continue
      const list = `{${event.members.join(' ')}}`
      this.#fail('S2', member, event.t, `the members are ${list}, it should be {${[...expected].join(' ')}}`)
    }
  }

  /** Whether the sender's own recording shows that it also moved directly from ring `from` to ring `to`. */
  #movedTogether(sender: string, from: string, to: string, member: Member): boolean {
    if (sender === member.name) return true
    const other = this.#byName.get(sender)
    if (other === undefined || member.partedFrom(other, from)) return false
    return other.epochs.some((epoch, i) => epoch.ring === from && other.epochs[i + 1]?.ring === to)
  }

  // ---- recordings against each other -------------------------------------------------------------------------------

  #compareConfigurations(): void {
    const known = new Map<string, string>()
    for (const member of this.#members) {
      for (const epoch of member.epochs) {
        if (epoch.ring === '') continue
        const list = [...epoch.members].sort((a, b) => a - b).join(' ')
        const first = known.get(epoch.ring)
        if (first === undefined) known.set(epoch.ring, list)
        else if (first !== list)
          this.#fail('C2', member, epoch.t, `ring ${epoch.ring} is {${list}}, elsewhere {${first}}`)
      }
    }
  }

  #checkPair(one: Member, other: Member): void {
    for (const [i, epoch] of one.epochs.entries()) {
      const j = other.epochOn(epoch.ring)
      const match = other.epochs[j]
      if (match === undefined) continue
      const place = `and ${other.name} in ring ${epoch.ring}`
      this.#checkCommon(one, epoch.delivered, match.delivered, place)
      const next = one.epochs[i + 1]?.ring
      const otherNext = other.epochs[j + 1]?.ring
      const wentOnTogether = next !== undefined && next === otherNext && !one.partedFrom(other, epoch.ring)
      const bothEnded = next === undefined && otherNext === undefined && one.orderly && other.orderly
      if (!wentOnTogether && !bothEnded) {
        this.#counts.apart++
        continue
      }
      this.#counts.together++
      const difference = firstDifference(
        this.#withoutStraddlers(one, epoch, other),
        this.#withoutStraddlers(other, match, one),
        // A member may have joined its first ring late, and then saw only the end of that ring's messages.
        i > 0 && j > 0,
        wentOnTogether || (one.end === 'settled' && other.end === 'settled'),
      )
      if (difference !== undefined) this.#fail('D2', one, epoch.t, `${place}: ${difference}`)
    }
  }

  /** Checks D4 on the messages that both members received, and B5 in case the sender's recording is missing. */
  #checkCommon(one: Member, mine: readonly Message[], theirs: readonly Message[], place: string): void {
    const places = new Map(theirs.map((message, i) => [key(message), i]))
    let last = -1
    let ordered = true
    for (const message of mine) {
      const at = places.get(key(message))
      if (at === undefined) continue
      this.#counts.common++
      const twin = theirs[at]!
      if (twin.hash !== message.hash || twin.bytes !== message.bytes) {
        this.#fail('B5', one, message.t, `${place}: message ${key(message)} has other bytes at each`)
      }
      if (at < last && ordered) {
        this.#fail('D4', one, message.t, `${place}: different order around ${key(message)}`)
        ordered = false
      }
      last = at
    }
  }

  /**
   * Returns the messages that `member` delivered on a ring, minus those that `other` could not receive after it came
   * from a different ring. These are the first messages of a sender that moved together with `member`: the first may
   * have started before the merge, and the rest were packed after it. Joining nodes discard packets until one ends with
   * a complete message, which happens once the sender's queue is empty. So all these messages were submitted before the
   * sender learned of the merge. If the merged ring is short-lived, they complete on a later one.
   */
  #withoutStraddlers(member: Member, epoch: Epoch, other: Member): readonly Message[] {
    let merged = epoch.ring
    let from = member.ringBefore(merged)
    while (from !== undefined && from === other.ringBefore(merged) && !member.partedFrom(other, from)) {
      merged = from
      from = member.ringBefore(merged)
    }
    if (from === undefined) return epoch.delivered
    const first = new Map<string, number>()
    for (const { delivered } of other.epochs.slice(other.epochOn(merged), other.epochOn(epoch.ring) + 1))
      for (const message of delivered) if (!first.has(message.sender)) first.set(message.sender, message.counter)
    return epoch.delivered.filter(message => {
      const begins = first.get(message.sender)
      if (begins !== undefined && message.counter >= begins) return true
      const sender = this.#byName.get(message.sender)
      if (sender?.ringBefore(merged) !== from) return true
      const sent = sender.sent.get(message.counter)
      return sent === undefined || sent.epochs > sender.epochOn(merged)
    })
  }

  // ---- the verdict -------------------------------------------------------------------------------------------------

  #remarks(): string[] {
    const remarks: string[] = []
    for (const { life, end, name } of this.#members) {
      const half = life.halfLine ? ' in the middle of a line' : ''
      if (end === 'cut off') remarks.push(`${life.place}: truncated${half}; member ${name} is checked up to that point`)
      if (end !== 'failed') continue
      const last = life.events.at(-1)
      remarks.push(
        `${life.place}: member ${name} could not continue${last?.event === 'end' && last.reason ? `: ${last.reason}` : ''}`,
      )
    }
    if (this.#counts.unmarked > 0) {
      remarks.push(`${this.#counts.unmarked} deliveries of messages without a recorder's counter, not judged`)
    }
    return remarks
  }

  #properties() {
    const counts = this.#counts
    const known = counts.messages - counts.unknownSenders
    const unknownSenders = [[counts.unknownSenders, 'messages, whose sender has no recording of them']] as const
    const lonely = this.#members.length < 2
    return [
      verdictOn('B1', known, 'messages', unknownSenders),
      verdictOn('B2', counts.messages, 'messages'),
      verdictOn('B5', lonely ? known : counts.messages, 'messages', lonely ? unknownSenders : []),
      verdictOn('B6', counts.messages, 'messages'),
      verdictOn('C1', counts.configurations, 'configurations'),
      verdictOn('C2', lonely ? 0 : counts.configurations, 'configurations'),
      verdictOn('C3', counts.configurations, 'configurations'),
      verdictOn('D1', counts.own, 'own messages', [
        [counts.ownUnchecked, 'own messages of members whose recording is truncated'],
      ]),
      verdictOn('D2', counts.together, 'pairs of members in a ring', [
        [counts.apart, 'pairs that were separated in a ring'],
      ]),
      verdictOn('D4', counts.common, 'pairs of deliveries'),
      verdictOn('S2', counts.memberships, 'membership events'),
    ]
  }
}

/**
 * Describes the first difference between two slices of one total order. The slices may share their start (`sameStart`),
 * their end (`sameEnd`), or only overlap.
 */
function firstDifference(
  one: readonly Message[],
  other: readonly Message[],
  sameStart: boolean,
  sameEnd: boolean,
): string | undefined {
  if (sameStart && sameEnd && one.length !== other.length) {
    const [longer, shorter] = one.length > other.length ? [one, other] : [other, one]
    const held = new Set(shorter.map(key))
    const lost = longer.filter(message => !held.has(key(message)))
    return `${one.length} and ${other.length} messages; only one has ${lost.slice(0, 5).map(key).join(', ')}`
  }
  const [mine, theirs] = overlap(one, other, sameStart, sameEnd)
  const length = Math.min(one.length - mine, other.length - theirs)
  for (let i = 0; i < length; i++) {
    const a = key(one[mine + i]!)
    const b = key(other[theirs + i]!)
    if (a !== b) return `${a} where the other has ${b}`
  }
  return undefined
}

/** Returns the offset in each list at which the common part starts. */
function overlap(
  one: readonly Message[],
  other: readonly Message[],
  sameStart: boolean,
  sameEnd: boolean,
): [number, number] {
  if (sameStart) return [0, 0]
  if (sameEnd) return [Math.max(0, one.length - other.length), Math.max(0, other.length - one.length)]
  const inOther = one[0] === undefined ? -1 : other.findIndex(message => key(message) === key(one[0]!))
  if (inOther >= 0) return [0, inOther]
  const inOne = other[0] === undefined ? -1 : one.findIndex(message => key(message) === key(other[0]!))
  return inOne >= 0 ? [inOne, 0] : [one.length, other.length]
}

function key(message: Message): string {
  return `${message.sender}/${message.counter}`
}
