// One process with the shipped replica and a model of its disk. It is a deterministic function of its inputs. Its state
// machine records the commands that it has applied. Out: messages, and facts for the checker.

import type { Member, MemberChange } from '../../../../src/library/core/events.js'
import { includesMember } from '../../../../src/library/core/members.js'
import type { ConsensusCore } from '../../../../src/library/replication/consensus/core.js'
import { FIRST_WITNESS } from '../../../../src/library/replication/consensus/replica-id.js'
import { decodeHistory } from '../../../../src/library/replication/consensus/stored-history.js'
import { NO_TERM, type Term } from '../../../../src/library/replication/consensus/term.js'
import type { MajorityReplica, StateDirectory } from '../../../../src/library/replication/majority/replica.js'
import type { SimDirectory } from '../../../../src/sim/replicas/disk.js'
import type { ReplicaCode } from './code.js'
import type { Fact } from './facts.js'
import { hashObject } from './hash.js'
import { type Input, type Message, messageOf, termText, typeOf } from './inputs.js'
import { kernelOf, observeEntries } from './kernel-access.js'
import { isAgreed, isWitness, type Mode, votersOf } from './modes.js'

/** The place of a replica in the cluster. It is the same for all processes that run there one after the other. */
export interface Slot {
  readonly index: number
  readonly self: Member
  readonly mode: Mode
  /** The releases that a process may run. */
  readonly releases: readonly ReplicaCode[]
}

/** What the scheduler and the checker may know of a running process. */
export interface Summary {
  /** The applied commands, and the recoveries after a possible loss, which start with '!'. Each ends with a space. */
  readonly applied: string
  readonly voters: readonly number[]
  /** It remembers a state, and is not closing. */
  readonly keepsState: boolean
  readonly isDurable: boolean
  /** Its log is durable, and nothing in it is known to be committed. */
  readonly isUnstarted: boolean
  /** It holds the log of a term that commits. */
  readonly isServing: boolean
  /** So do all voters. */
  readonly isReady: boolean
  readonly hasCalls: boolean
  readonly hasPromises: boolean
  readonly hasWrites: boolean
  readonly awaitsReplies: boolean
  /** Its timer for lost direct reports runs. */
  readonly awaitsReports: boolean
  readonly mayDepart: boolean
  readonly isDeparting: boolean
  readonly hasDeparted: boolean
  /** It reports a reason for blocking for which the manual advises a forced recovery. */
  readonly asksForRecovery: boolean
  /** Why it is not ready. */
  readonly reason: string
}

/** What a process leaves to the next one. */
export interface Remains {
  readonly starts: number
  readonly disk: object | undefined
  /** The commit index, after a clean shutdown. */
  readonly committed?: number
  /** The directory that is not in use. Undefined stands for an empty one. */
  readonly spare?: object | undefined
}

export function swapDirectories({ starts, disk, spare }: Remains): Remains {
  return { starts, disk: spare, spare: disk }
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
  readonly #spare: object | undefined
  readonly #isAgreed: boolean
  readonly #replica: MajorityReplica<string>
  readonly #core: ConsensusCore
  #facts: Fact[] = []
  #applied = ''
  #calls = 0
  #isDeparting = false
  #hasFailed = false
  #members: readonly Member[] | undefined
  #survivors: readonly number[] = []
  #reportsTimedOut: (() => void) | undefined
  /** Only scripts fire this timer. It sends the same request as the other one. */
  #commitTimedOut: (() => void) | undefined

  constructor(slot: Slot, release: number, { starts, disk, committed = 0, spare }: Remains) {
    const { index, self, mode, releases } = slot
    const code = releases[release]!
    this.#slot = slot
    this.#starts = starts + 1
    this.#release = release
    this.#spare = spare
    this.#isAgreed = isAgreed(mode, index)
    if (mode.hasDisks && mode.diskless !== self.nodeId)
      this.#disk = Object.assign(new code.SimDirectory({ ...self, incarnation: this.#starts }), structuredClone(disk))
    const nodes = [...new Set(mode.nodes)]
    const lists = { nodes, voters: votersOf(mode) }
    const heldLevel = Math.min(...releases.map(({ FEATURE_LEVEL }) => FEATURE_LEVEL))
    const fail = (error: unknown) => {
      this.#hasFailed = true
      this.#facts.push({ kind: 'failed', reason: String(error) })
    }
    // Beside an older release, a replica may be unable to compare its log.
    const onKept = releases.length > 1 ? ignore : () => this.#facts.push({ kind: 'kept' })
    const replica = new code.MajorityReplica<string>({
      self,
      incarnation: 10 * this.#starts + index + 1 + (isWitness(mode, index) ? FIRST_WITNESS : 0),
      configured: nodes,
      configuration: mode.service && (() => lists),
      directory: this.#disk && directoryOn(this.#disk, committed, onKept),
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
        restore: snapshot => {
          const before = this.#applied
          this.#applied = decoder.decode(snapshot)
          this.#facts.push({ kind: 'restored', before, applied: this.#applied })
        },
      },
      output: {
        wake: ignore,
        reportTimer: {
          start: timedOut => {
            this.#reportsTimedOut = timedOut
          },
          stop: () => {
            this.#reportsTimedOut = undefined
          },
        },
        commitTimer: {
          start: timedOut => {
            this.#commitTimedOut = timedOut
          },
          stop: () => {
            this.#commitTimedOut = undefined
          },
        },
        changed: ignore,
        discarded: ignore,
        failed: fail,
        differed: () => this.#facts.push(DIFFERED),
      },
    })
    this.#replica = replica
    this.#core = privateMember(replica, 'core')
    if (this.#isAgreed) replica.confirmByMessage()
    // Older releases lack the method.
    else if (mode.usesDirectReports) replica.useDirectReceipts?.()
    this.#observeLog()
    // This applies the entries from the disk.
    replica.hostsChanged()
  }

  #observeLog(): void {
    const replica = this.#replica
    const core = this.#core
    const kernel = kernelOf(core)
    // A C daemon does not report a gap at the end of a ring, and nothing is committed after one.
    const isBeforeGap = () => core.isCertain || !this.#isAgreed
    const committed = replica.committed.bind(replica)
    replica.committed = each => {
      const { kind, term, from, number } = each.entry
      const position = `entry ${each.index} of state ${kernel.log.stateId[0]}`
      const entry = `kind ${kind}, number ${number} of ${from.incarnation}, term ${termText(term)}`
      this.#facts.push({ kind: 'committed', position, entry })
      const { log } = kernel
      if (core.follows && each.index === log.committed) {
        const needsDisks = log.isDurable && !this.#slot.mode.service?.commitsInMemory
        const decision = { state: log.stateId[0], term: log.point.term, voters: log.voters, needsDisks }
        this.#facts.push({ kind: 'advanced', ...decision, length: each.index })
      }
      committed(each)
    }
    const appended = () => {
      const { term, length, fingerprint } = kernel.log.point
      const position = `entry ${length} of term ${termText(term)}`
      if (isBeforeGap()) this.#facts.push({ kind: 'appended', position, entry: `checksum ${fingerprint[0]}` })
    }
    observeEntries(core, appended, opening => {
      const { length, fingerprint } = kernel.log.point
      const { from, term } = opening
      const entry = `era ${term.era}, opened by ${from.incarnation} after entry ${length}, checksum ${fingerprint[0]}`
      if (isBeforeGap())
        this.#facts.push({ kind: 'opened', position: `round ${termText({ ...term, era: 0 }).slice(2)}`, entry })
      const { stateId, voters, votersAt, isDurable, point } = kernel.log
      this.#facts.push({
        kind: 'elected',
        state: stateId[0],
        term,
        voters,
        needsDisks: isDurable,
        base: point,
        nodes: opening.members.map(({ nodeId }) => nodeId),
        keepsVoters: length > 0 && votersAt <= length,
      })
    })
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
    const isAgreed = this.#isAgreed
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
      case 'promise':
        return this.#completeWrites(0, true)
      case 'start':
        // The previous process may have completed its writes while it closed.
        return this.#disk && this.#completeWrites(0, false)
      case 'disk':
        return this.#completeWrites(Number.POSITIVE_INFINITY, false)
      case 'timeout':
        return replica.repliesTimedOut()
      case 'report timeout':
        this.#commitTimedOut?.()
        this.#reportsTimedOut?.()
        this.#reportsTimedOut = undefined
        return undefined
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
      case 'disk error':
        return this.#core.storageFailed()
      case 'disk stall':
        this.#core.group.sickDisks.isStalled = true
        return undefined
      case 'flush':
        return replica.watchStored()()
      case 'probe':
        return replica.nodesReaching(replica.logProgress.committed)
      case 'overflow':
        this.#members = undefined
        return replica.missedEvents()
      default:
        return undefined
    }
  }

  #completeWrites(count: number, withPromises: boolean): void {
    const disk = this.#disk!
    disk.write(count, withPromises)
    const { lastEntry: last, image } = disk
    const end = last ? { term: last.entry.term, length: last.index } : image && decodeHistory(image.history).point
    const promised = privateMember<Term>(disk, 'promised')
    this.#facts.push({
      kind: 'stored',
      node: this.#slot.self.nodeId,
      promised,
      end: end ?? { term: NO_TERM, length: 0 },
    })
  }

  #finish(fact: Fact | undefined): void {
    this.#calls--
    if (fact !== undefined) this.#facts.push(fact)
  }

  readonly #finishCall = () => this.#finish(undefined)

  /** A C daemon reports departures and arrivals separately, and only if there are any. */
  #enterRing(members: readonly Member[]): void {
    const before = this.#members
    if (before !== undefined && this.#isAgreed) {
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
    const committed = isClean ? kernelOf(this.#core).log.committed : 0
    return {
      starts: this.#starts,
      disk: this.#disk && structuredClone({ ...this.#disk }),
      committed,
      spare: this.#spare,
    }
  }

  /** Equal for processes that behave alike from here on. Undefined during a transfer, whose state is in closures. */
  get hash(): string | undefined {
    if (this.#replica.activity !== undefined) return undefined
    const own = [this.#release, this.#applied, this.#calls, this.#members, this.#survivors, this.#reportsTimedOut]
    return hashObject([own, this.#disk, this.#spare, this.#replica])
  }

  get summary(): Summary {
    const replica = this.#replica
    const { log, remembers } = kernelOf(this.#core)
    const { isReady, isDurable, missingVoters } = replica.status
    const disk = this.#disk
    const waitsFor = this.#core.blockingReason?.kind
    return {
      applied: this.#applied,
      voters: log.voters,
      keepsState: remembers && !this.#isDeparting,
      isDurable,
      isUnstarted: isDurable && log.committed === 0,
      isServing: isReady,
      isReady: isReady && missingVoters.length === 0,
      hasCalls: this.#calls > 0,
      hasPromises: disk !== undefined && privateMember<unknown[]>(disk, 'promises').length > 0,
      hasWrites: disk !== undefined && disk.waiting > 0,
      awaitsReplies: replica.awaitsReplies,
      awaitsReports: this.#reportsTimedOut !== undefined,
      mayDepart: !this.#isDeparting && replica.handover === 'done',
      isDeparting: this.#isDeparting,
      asksForRecovery: waitsFor === 'memory' || waitsFor === 'witness',
      hasDeparted: this.#isDeparting && replica.hasDeparted,
      reason: `${replica.state}; waits for ${waitsFor ?? `the voters [${missingVoters}]`}`,
    }
  }
}

function directoryOn(disk: SimDirectory, committed: number, onKept: () => void): StateDirectory {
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
    keepReplaced: onKept,
    append: stored => disk.append(stored),
    startImage: (log, length) => disk.startImage(log, length),
  }
}
