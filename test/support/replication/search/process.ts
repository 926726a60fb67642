// One process with the shipped replica and a model of its disk. It is a deterministic function of its inputs. Its state
// machine records the commands that it has applied. Out: messages, and facts for the checker.

import assert from 'node:assert/strict'
import type { Member, MemberChange } from '../../../../src/connection/core/events.js'
import { includesMember } from '../../../../src/connection/core/members.js'
import type { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import { hasRule } from '../../../../src/replication/consensus/feature-rules.js'
import { EntryKind } from '../../../../src/replication/consensus/log.js'
import { FIRST_WITNESS } from '../../../../src/replication/consensus/replica-id.js'
import type { MajorityReplica } from '../../../../src/replication/majority/replica.js'
import { privateMember, type ReplicaCode } from './code.js'
import { DaemonStats } from './daemon-stats.js'
import { ProcessDisk, type Remains } from './disk.js'
import type { Fact } from './facts.js'
import { hashObject } from './hash.js'
import { type Input, type Launch, type Message, messageOf, termText, typeOf } from './inputs.js'
import { kernelOf, observeEntries } from './kernel-access.js'
import { isAgreed, isWitness, type Mode, votersOf } from './modes.js'
import { type Progress, type Summary, summarize } from './summary.js'

/** The place of a replica in the cluster. It is the same for all processes that run there one after the other. */
export interface Slot {
  readonly index: number
  readonly self: Member
  readonly mode: Mode
  /** The releases that a process may run. */
  readonly releases: readonly ReplicaCode[]
}

/** A command that starts with this stores no data. */
export const BOOKKEEPING = '~'

const encoder = new TextEncoder()
const decoder = new TextDecoder()
const ignore = () => {}
const DIFFERED: Fact = { kind: 'differed' }

export class ReplicaProcess {
  readonly summary: Summary
  readonly #slot: Slot
  readonly #remains: Remains
  readonly #release: number
  readonly #disk: ProcessDisk | undefined
  readonly #stats: DaemonStats | undefined
  readonly #isAgreed: boolean
  readonly #replica: MajorityReplica<string>
  readonly #core: ConsensusCore
  #facts: Fact[] = []
  readonly #own: Progress = { applied: '', calls: 0, isDeparting: false, reportsTimedOut: undefined }
  #hasFailed = false
  #members: readonly Member[] | undefined
  #survivors: readonly number[] = []
  /** Only scripts fire this timer. It sends the same request as the one for lost reports. */
  #commitTimedOut: (() => void) | undefined
  #isFlushed: (() => boolean | undefined) | undefined
  /** The messages by the bytes that the replica has got, if a scenario observes its views. */
  #received: WeakMap<Uint8Array, Message> | undefined

  constructor(slot: Slot, remains: Remains, release: number, launch: Launch = {}) {
    const { index, self, mode, releases } = slot
    const code = releases[release]!
    this.#slot = slot
    const starts = remains.starts + 1
    this.#remains = { ...remains, starts }
    this.#release = release
    this.#isAgreed = isAgreed(mode, index)
    if (mode.hasDisks && mode.diskless !== self.nodeId && launch.directory !== 'none')
      this.#disk = new ProcessDisk(code, { ...self, incarnation: starts }, remains)
    this.#stats = mode.reads && new DaemonStats(mode.reads, launch.marker)
    const nodes = launch.nodes ?? [...new Set(mode.nodes)]
    const lists = { nodes, voters: launch.nodes ?? votersOf(mode) }
    const level = launch.level ?? code.FEATURE_LEVEL
    const heldLevel = launch.hold ?? Math.min(...releases.map(({ FEATURE_LEVEL }) => FEATURE_LEVEL))
    const fail = (error: unknown) => {
      this.#hasFailed = true
      this.#facts.push({ kind: 'failed', reason: String(error) })
    }
    // Beside an older release, a replica may be unable to compare its log.
    const onKept = releases.length > 1 ? ignore : () => this.#facts.push({ kind: 'kept' })
    const replica = new code.MajorityReplica<string>({
      self,
      incarnation: 10 * starts + index + 1 + (isWitness(mode, index) ? FIRST_WITNESS : 0),
      configured: nodes,
      configuration: mode.service && (() => lists),
      directory: this.#disk?.directory(launch.directory !== 'unsynced', hasRule(level, 'cleanStops'), onKept),
      service: mode.service && {
        level,
        maxLevel: () => heldLevel,
        version: '1',
        running: () => this.#members,
        ...this.#stats?.options,
        ...mode.service,
      },
      machine: {
        apply: command => (this.#own.applied += `${decoder.decode(command)} `),
        recovered: term => (this.#own.applied += `!${termText(term)} `),
        isBookkeeping: command => command[0] === BOOKKEEPING.charCodeAt(0),
        featureLevelChanged: level => this.#facts.push({ kind: 'level', level }),
        snapshot: () => encoder.encode(this.#own.applied),
        restore: snapshot => {
          const before = this.#own.applied
          this.#own.applied = decoder.decode(snapshot)
          this.#facts.push({ kind: 'restored', before, applied: this.#own.applied })
        },
      },
      output: {
        wake: ignore,
        reportTimer: {
          start: timedOut => {
            this.#own.reportsTimedOut = timedOut
          },
          stop: () => {
            this.#own.reportsTimedOut = undefined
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
        lost: () => this.#facts.push({ kind: 'lost' }),
        failed: fail,
        differed: () => this.#facts.push(DIFFERED),
      },
    })
    this.#replica = replica
    this.#core = privateMember(replica, 'core')
    if (this.#isAgreed) replica.confirmByMessage()
    // Older releases lack the method.
    else if (mode.usesDirectReports) replica.useDirectReceipts?.()
    this.summary = summarize(replica, this.#core, this.#own, this.#disk, this.#stats)
    this.#observeLog()
    if (mode.scenario !== undefined) this.#observeViews()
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
      if (kind === EntryKind.COMMAND)
        this.#facts.push({ kind: 'command', index: each.index, incarnation: from.incarnation, number, term })
      for (const { incarnation } of each.loggedMembers?.left ?? [])
        this.#facts.push({ kind: 'removed', incarnation, term })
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
        isRecovery: opening.number === 1,
        keepsVoters: length > 0 && votersAt <= length,
      })
    })
  }

  #observeViews(): void {
    const core = this.#core
    const received = new WeakMap<Uint8Array, Message>()
    const [deliver, ringChanged] = [core.deliver.bind(core), core.ringChanged.bind(core)]
    this.#received = received
    core.deliver = (from, bytes) => {
      const { round, group, isCertain } = core
      this.#facts.push({
        kind: 'passed',
        message: received.get(bytes)!,
        round,
        members: group.members,
        isSafe: isCertain,
      })
      deliver(from, bytes)
    }
    core.ringChanged = (ring, ...rest) => {
      if (rest[1] !== 'joined') this.#facts.push({ kind: 'entered', view: `${ring.seq}/${ring.nodeId}` })
      ringChanged(ring, ...rest)
    }
  }

  /** Handles an input. With `sends`, it then takes all messages from the replica. */
  handle(input: Input, sends: boolean): { readonly sent: readonly Message[]; readonly facts: readonly Fact[] } {
    const sent: Message[] = []
    try {
      this.#dispatch(input)
      this.#pollFlush()
      this.#pollRecovery()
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
      case 'message': {
        const bytes = input.bytes.slice()
        this.#received?.set(bytes, input)
        if (replica.idleReceipts > 0 && typeOf(input) === 'DIRECT_STORED') return this.#deliverIdle(input.from, bytes)
        return replica.messageDelivered(input.from, bytes)
      }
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
        this.#own.reportsTimedOut?.()
        this.#own.reportsTimedOut = undefined
        return undefined
      case 'stats':
        this.#stats!.read(input.hosts)
        return replica.hostsChanged()
      case 'pause':
        return this.#stats!.pause()
      case 'tick':
        this.#stats?.tick()
        return replica.confirmationsTimedOut()
      case 'write': {
        const { command } = input
        const acknowledged = (applied: string) => this.#finish({ kind: 'acknowledged', applied })
        const failed = (error: unknown) =>
          this.#finish((error as { applied?: string }).applied === 'no' ? { kind: 'refused', command } : undefined)
        this.#own.calls++
        return replica.submit(encoder.encode(command), acknowledged, failed)
      }
      case 'read':
        this.#own.calls++
        return replica.read(() => this.#finish({ kind: 'read', applied: this.#own.applied }), this.#finishCall)
      case 'voter':
        this.#own.calls++
        return replica.setVoter(input.nodeId, input.isVoter, this.#finishCall, this.#finishCall)
      case 'depart':
        this.#own.isDeparting = true
        return replica.depart()
      case 'recover':
        return replica.forceRecovery()
      case 'disk error':
        return this.#core.storageFailed()
      case 'disk stall':
        this.#core.group.sickDisks.isStalled = true
        return undefined
      case 'disk failure':
        return this.#disk!.fail()
      case 'disk hang':
        return this.#disk!.hang()
      case 'disk repair':
        return this.#disk!.repair()
      case 'finalize':
        return replica.finalize()
      case 'await flush':
        this.#isFlushed = replica.watchStored()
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

  /** A node would not wake the replica for this report. */
  #deliverIdle(from: Member, bytes: Uint8Array): void {
    const replica = this.#replica
    const observe = () => [replica.logProgress.committed, this.#core.awaitedLength]
    const [before, idle] = [observe(), replica.idleReceipts]
    replica.messageDelivered(from, bytes)
    assert.deepEqual(observe(), before, 'a report that may stay unread has an effect')
    assert.ok(replica.idleReceipts >= idle - 1, 'a later report that may stay unread is needed')
  }

  #completeWrites(count: number, withPromises: boolean): void {
    const stored = this.#disk!.write(count, withPromises)
    this.#facts.push({ kind: 'stored', node: this.#slot.self.nodeId, ...stored })
  }

  #pollFlush(): void {
    const isStored = this.#isFlushed?.()
    if (isStored) this.#facts.push({ kind: 'flushed' })
    if (isStored !== undefined) this.#isFlushed = undefined
  }

  #pollRecovery(): void {
    const term = this.#replica.completeRecovery
    const { applied, completeRecovery } = this.#own
    const recovery = term && `!${termText(term)}`
    if (recovery === undefined || recovery === completeRecovery || !applied.split(' ').includes(recovery)) return
    this.#own.completeRecovery = recovery
    this.#facts.push({ kind: 'complete', recovery, applied })
  }

  #finish(fact: Fact | undefined): void {
    this.#own.calls--
    if (fact !== undefined) this.#facts.push(fact)
  }

  readonly #finishCall = () => this.#finish(undefined)

  /** A C daemon reports departures and arrivals separately, and only if there are any. */
  #enterRing(members: readonly Member[]): void {
    const before = this.#members
    this.#stats?.membersChanged()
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
    this.#stats?.membersChanged()
    const left = changes(before, members, isOfRing ? 'nodedown' : 'procdown')
    this.#replica.membershipChanged(members, left, changes(members, before, isOfRing ? 'nodeup' : 'join'))
  }

  /** Ends the process. Writes that have not completed are lost, unless it has departed or halted. */
  kill(): Remains {
    const isClean = this.#hasFailed || (this.#own.isDeparting && this.#replica.hasDeparted)
    return { ...this.#remains, ...this.#disk?.close(isClean ? this.#replica.logProgress.committed : undefined) }
  }

  /** Equal for processes that behave alike from here on. Undefined during a transfer, whose state is in closures. */
  get hash(): string | undefined {
    if (this.#replica.activity !== undefined) return undefined
    const own = [this.#release, this.#own, this.#members, this.#survivors]
    return hashObject([own, this.#disk?.files, this.#remains.spare, this.#replica])
  }
}
