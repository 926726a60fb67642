// One process with the shipped replica and a model of its disk. It is a deterministic function of its inputs. Its state
// machine records the commands that it has applied. Out: messages, and facts for the checker.

import type { Member, MemberChange } from '../../../../src/library/core/events.js'
import { includesMember } from '../../../../src/library/core/members.js'
import type { ConsensusCore } from '../../../../src/library/replication/consensus/core.js'
import { FIRST_WITNESS } from '../../../../src/library/replication/consensus/replica-id.js'
import type { MajorityReplica, StateDirectory } from '../../../../src/library/replication/majority/replica.js'
import type { SimDirectory } from '../../../../src/sim/replicas/disk.js'
import type { ReplicaCode } from './code.js'
import { hashObject } from './hash.js'
import { type Input, type Message, messageOf, termText, typeOf } from './inputs.js'
import { isWitness, type Mode } from './modes.js'

/** The place of a replica in the cluster. It is the same for all processes that run there one after the other. */
export interface Slot {
  readonly index: number
  readonly self: Member
  readonly mode: Mode
  /** The releases that a process may run. */
  readonly releases: readonly ReplicaCode[]
}

export type Fact =
  | { readonly kind: 'committed' | 'opened'; readonly position: string; readonly entry: string }
  | { readonly kind: 'acknowledged' | 'read'; readonly applied: string }
  | { readonly kind: 'refused'; readonly command: string }
  | { readonly kind: 'differed' }
  | { readonly kind: 'failed'; readonly reason: string }

/** What the scheduler and the checker may know of a running process. */
export interface Summary {
  /** The applied commands, and the recoveries after a possible loss, which start with '!'. Each ends with a space. */
  readonly applied: string
  readonly voters: readonly number[]
  /** It remembers a state, and is not closing. */
  readonly keepsState: boolean
  readonly isDurable: boolean
  /** It holds the log of a term that commits. */
  readonly isServing: boolean
  /** So do all voters. */
  readonly isReady: boolean
  readonly hasCalls: boolean
  readonly hasWrites: boolean
  readonly awaitsReplies: boolean
  readonly mayDepart: boolean
  readonly hasDeparted: boolean
  /** Why it is not ready. */
  readonly reason: string
}

/** What a process leaves to the next one. */
export interface Remains {
  readonly starts: number
  readonly disk: object | undefined
  /** The commit index, after a clean shutdown. */
  readonly committed?: number
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()
const ignore = () => {}
const DIFFERED: Fact = { kind: 'differed' }

function privateMember<Value>(object: object, name: string): Value {
  return object[`#${name}` as keyof object]
}

export class ReplicaProcess {
  readonly #slot: Slot
  readonly #starts: number
  readonly #release: number
  readonly #disk: SimDirectory | undefined
  readonly #replica: MajorityReplica<string>
  readonly #core: ConsensusCore
  #facts: Fact[] = []
  #applied = ''
  #calls = 0
  #isDeparting = false
  #hasFailed = false
  #members: readonly Member[] | undefined
  #survivors: readonly number[] = []

  constructor(slot: Slot, release: number, { starts, disk, committed = 0 }: Remains) {
    const { index, self, mode, releases } = slot
    const code = releases[release]!
    this.#slot = slot
    this.#starts = starts + 1
    this.#release = release
    if (mode.hasDisks)
      this.#disk = Object.assign(new code.SimDirectory({ ...self, incarnation: 1 }), structuredClone(disk))
    const nodes = [...new Set(mode.nodes)]
    const heldLevel = Math.min(...releases.map(({ FEATURE_LEVEL }) => FEATURE_LEVEL))
    const fail = (error: unknown) => {
      this.#hasFailed = true
      this.#facts.push({ kind: 'failed', reason: String(error) })
    }
    const replica = new code.MajorityReplica<string>({
      self,
      incarnation: 10 * this.#starts + index + 1 + (isWitness(mode, index) ? FIRST_WITNESS : 0),
      configured: nodes,
      configuration: mode.service && (() => ({ nodes, voters: nodes })),
      directory: this.#disk && directoryOn(this.#disk, committed),
      service: mode.service && {
        level: code.FEATURE_LEVEL,
        maxLevel: () => heldLevel,
        version: '1',
        running: () => this.#members,
        ...mode.service,
      },
      machine: {
        apply: command => (this.#applied += `${decoder.decode(command)} `),
        recovered: term => (this.#applied += `!${termText(term)} `),
        snapshot: () => encoder.encode(this.#applied),
        restore: snapshot => (this.#applied = decoder.decode(snapshot)),
      },
      output: {
        wake: ignore,
        changed: ignore,
        discarded: ignore,
        failed: fail,
        differed: () => this.#facts.push(DIFFERED),
      },
    })
    this.#replica = replica
    this.#core = privateMember(replica, 'core')
    if (mode.isAgreed) replica.confirmByMessage()
    this.#observeLog()
    // This applies the entries from the disk.
    replica.hostsChanged()
  }

  #observeLog(): void {
    const replica = this.#replica
    const { memory } = this.#core
    const [committed, follow] = [replica.committed.bind(replica), memory.follow.bind(memory)]
    replica.committed = each => {
      const { kind, term, from, number } = each.entry
      const position = `entry ${each.index} of state ${memory.log.stateId[0]}`
      const entry = `kind ${kind}, number ${number} of ${from.incarnation}, term ${termText(term)}`
      this.#facts.push({ kind: 'committed', position, entry })
      committed(each)
    }
    memory.follow = (opening, nodes) => {
      const { length, fingerprint } = memory.log.point
      const { from, term } = opening
      const entry = `era ${term.era}, opened by ${from.incarnation} after entry ${length}, checksum ${fingerprint[0]}`
      // A C daemon does not report a gap at the end of a ring, and nothing is committed after one.
      if (nodes !== undefined || !this.#slot.mode.isAgreed)
        this.#facts.push({ kind: 'opened', position: `round ${termText({ ...term, era: 0 }).slice(2)}`, entry })
      follow(opening, nodes)
    }
  }

  /** Handles an input. With `sends`, it then takes all messages from the replica. */
  handle(input: Input, sends: boolean): { readonly sent: readonly Message[]; readonly facts: readonly Fact[] } {
    const sent: Message[] = []
    try {
      this.#dispatch(input)
      for (let bytes = sends && this.#replica.take(); bytes; bytes = this.#replica.take())
        sent.push(messageOf(this.#slot.self, bytes))
      // Each call toggles whether a chunk or a command goes first. A second empty call undoes that, which saves states.
      const another = sends && this.#replica.take()
      if (another) sent.push(messageOf(this.#slot.self, another))
    } catch (error) {
      this.#facts.push({ kind: 'failed', reason: (error as Error).stack ?? String(error) })
    }
    if (sent.some(message => typeOf(message) === 'CONFLICT')) this.#facts.push(DIFFERED)
    const facts = this.#facts
    this.#facts = []
    return { sent, facts }
  }

  #dispatch(input: Input): unknown {
    const replica = this.#replica
    const { isAgreed } = this.#slot.mode
    switch (input.kind) {
      case 'message':
        return replica.messageDelivered(input.from, input.bytes.slice())
      case 'members':
        return this.#changeMembers(input.members, false)
      case 'ring':
        this.#enterRing(input.members)
        return replica.ringChanged(input.ring, input.nodes)
      case 'uncertain':
        if (isAgreed) this.#survivors = input.nodes
        else replica.uncertain(input.nodes, false)
        return undefined
      case 'torn':
        return isAgreed ? undefined : replica.uncertain([], true)
      case 'quorum':
        return replica.quorumChanged(input.ringSeq, input.isQuorate)
      case 'disk':
        return this.#disk!.write(Number.POSITIVE_INFINITY)
      case 'timeout':
        return replica.repliesTimedOut()
      case 'tick':
        return replica.confirmationsTimedOut()
      case 'write': {
        const { command } = input
        const acknowledged = (applied: string) => this.#finish({ kind: 'acknowledged', applied })
        const failed = (error: unknown) =>
          this.#finish((error as { applied?: string }).applied === 'no' ? { kind: 'refused', command } : undefined)
        this.#calls++
        return replica.submit(encoder.encode(command), acknowledged, failed)
      }
      case 'read':
        this.#calls++
        return replica.read(() => this.#finish({ kind: 'read', applied: this.#applied }), this.#finishCall)
      case 'voter':
        this.#calls++
        return replica.setVoter(input.nodeId, input.isVoter, this.#finishCall, this.#finishCall)
      case 'depart':
        this.#isDeparting = true
        return replica.depart()
      case 'recover':
        return replica.forceRecovery()
      case 'overflow':
        this.#members = undefined
        return replica.missedEvents()
      default:
        return undefined
    }
  }

  #finish(fact: Fact | undefined): void {
    this.#calls--
    if (fact !== undefined) this.#facts.push(fact)
  }

  readonly #finishCall = () => this.#finish(undefined)

  /** A C daemon reports departures and arrivals separately, and only if there are any. */
  #enterRing(members: readonly Member[]): void {
    const before = this.#members
    if (before !== undefined && this.#slot.mode.isAgreed) {
      const stayed = before.filter(each => includesMember(members, each) && this.#survivors.includes(each.nodeId))
      this.#survivors = []
      if (stayed.length < before.length) this.#changeMembers(stayed, true)
      if (stayed.length === members.length) return
    }
    this.#changeMembers(members, before !== undefined)
  }

  #changeMembers(members: readonly Member[], isOfRing: boolean): void {
    const before = this.#members ?? []
    const changes = (list: readonly Member[], other: readonly Member[], reason: MemberChange['reason']) =>
      list.filter(member => !includesMember(other, member)).map(member => ({ ...member, reason }))
    this.#members = members
    const left = changes(before, members, isOfRing ? 'nodedown' : 'procdown')
    this.#replica.membershipChanged(members, left, changes(members, before, isOfRing ? 'nodeup' : 'join'))
  }

  /** Ends the process. Writes that have not completed are lost, unless it has departed or halted. */
  kill(): Remains {
    const isClean = this.#disk !== undefined && (this.#hasFailed || (this.#isDeparting && this.#replica.hasDeparted))
    if (isClean) this.#disk.write(Number.POSITIVE_INFINITY)
    this.#disk?.close()
    const committed = isClean ? this.#core.memory.log.committed : 0
    return { starts: this.#starts, disk: this.#disk && structuredClone({ ...this.#disk }), committed }
  }

  /** Equal for processes that behave alike from here on. Undefined during a transfer, whose state is in closures. */
  get hash(): string | undefined {
    if (this.#replica.activity !== undefined) return undefined
    const own = [this.#release, this.#applied, this.#calls, this.#members, this.#survivors]
    return hashObject([own, this.#disk, this.#replica])
  }

  get summary(): Summary {
    const replica = this.#replica
    const { log, remembers } = this.#core.memory
    const { isReady, isDurable, missingVoters } = replica.status
    const disk = this.#disk
    return {
      applied: this.#applied,
      voters: log.voters,
      keepsState: remembers && !this.#isDeparting,
      isDurable,
      isServing: isReady,
      isReady: isReady && missingVoters.length === 0,
      hasCalls: this.#calls > 0,
      hasWrites: disk !== undefined && disk.waiting + privateMember<unknown[]>(disk, 'promises').length > 0,
      awaitsReplies: replica.awaitsReplies,
      mayDepart: !this.#isDeparting && replica.handover === 'done',
      hasDeparted: this.#isDeparting && replica.hasDeparted,
      reason: `${replica.state}; waits for ${this.#core.blockingReason?.kind ?? `the voters [${missingVoters}]`}`,
    }
  }
}

function directoryOn(disk: SimDirectory, committed: number): StateDirectory {
  let core: Parameters<SimDirectory['open']>[0]
  return {
    directoryId: disk.directoryId,
    isSynced: true,
    attach: attached => {
      core = attached
    },
    takeFound: () => ({ saved: { ...disk.open(core), committed } }),
    promise: term => disk.promise(term),
    markDiverged: hasDiverged => disk.markDiverged(hasDiverged),
    append: stored => disk.append(stored),
    startImage: (log, length) => disk.startImage(log, length),
  }
}
