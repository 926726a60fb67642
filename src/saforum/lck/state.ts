// The lock service of the SA Forum as a state machine (spec: ais 7): resources, their open handles, and granted,
// waiting and orphaned locks. In: ordered commands, departed owners. Out: results; notifications of lock changes and of
// blocking holders. Must not know: clocks, client handles and error codes.

import { encodeWith, FLAG, recordOf, TEXT, U32, U53, U64, variantOf } from '../../connection/codecs/codecs.js'
import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { OWNER, type Owner, type Stake, type Ticket, TicketBook } from '../../coordination/claims/tickets.js'
import { WaitQueue } from '../../coordination/claims/wait-queue.js'
import type { GatedLocks } from '../../coordination/fencing/grant-gate.js'
import { utf8Length } from '../../coordination/quota/size-limit.js'
import { HeapViews, ViewedMap, ViewedSet } from '../../coordination/state-machine/heap-views.js'
import { Invariants, type ViolationListener } from '../../coordination/state-machine/invariants.js'
import { eachOf, encodedView, stepsOf } from '../../coordination/state-machine/steps.js'
import { BASE_LEVEL, hasRule, RULE_LEVELS } from '../../replication/consensus/feature-rules.js'
import {
  isLockLckCommand,
  isNewLckCommand,
  type LckLockRequest,
  type LckOpenRequest,
  readLckCommand,
} from './commands.js'
import {
  conflictsWithHolders,
  evaluateLckRequest,
  isCompatible,
  type LckConnection,
  type LckLock,
  type LckOpen,
  type LckResource,
  type LckVerdict,
  lckGrantViolation,
} from './locks.js'
import { LCK_WRITER, type LckWriter, LckWriters } from './writers.js'

/** The maximum number of locks in the cluster, counting held, waiting and orphaned ones. */
export const MAX_LCK_LOCKS = 65_536

/** `absent`: there is no such resource, or it is not open. `full`: there are too many locks. */
export type LckAnswer = LckVerdict | 'done' | 'absent' | 'full'

export interface LckOutput {
  /** Called when a lock is granted or removed. */
  changed(lock: LckLock): void
  /** Called when a resource is opened or closed. */
  openChanged(open: LckOpen, isOpen: boolean): void
  /** Called when `waiter` starts waiting for `holder`, if the holder's client has a waiter callback. */
  blocked(holder: LckLock, waiter: LckLock): void
  readonly violated?: ViolationListener
}

const LOCK = recordOf({
  number: U53,
  isExclusive: FLAG,
  isOrphanable: FLAG,
  isGranted: FLAG,
  signal: U64,
  order: U53,
})
// In a snapshot, each of these records ends with a count, and that many records of the previous kind follow it.
const OPEN = recordOf({ owner: OWNER, number: U53, connection: U53, hasCallback: FLAG, locks: U32 })
const RESOURCE = recordOf({ name: TEXT, sharedOrphans: U32, exclusiveOrphans: U32, opens: U32 })
const COUNTS = { order: U53, resources: U32 }
/** The version and the counts. In version 2, the marks of writers follow the resources. */
const SNAPSHOT = variantOf(
  { plain: [1, recordOf(COUNTS)], marked: [2, recordOf({ ...COUNTS, writers: U32 })] },
  found => `the lock state has format version ${found}, not 1 or 2`,
)

export class LckTable {
  readonly gated: GatedLocks = { isRequest: isLockLckCommand, recover: () => this.#dropWaiting() }
  #level = BASE_LEVEL
  #writers = new LckWriters()
  readonly #output: LckOutput
  readonly #limit: number
  readonly #invariants: Invariants
  #views = new HeapViews()
  #resources = new ViewedMap<string, LckResource>(this.#views)
  #connections = new Map<string, LckConnection>()
  #opens = new TicketBook<LckOpen>()
  #locks = new TicketBook<LckLock>()
  /** The resources that have waiters. */
  #contended = new Set<LckResource>()
  #count = 0
  #waiting = 0
  /** The size of the resources in a snapshot, without their handles. */
  #resourceBytes = 0
  #order = 0

  constructor(output: LckOutput, limit = MAX_LCK_LOCKS) {
    this.#invariants = new Invariants(output.violated)
    this.#output = output
    this.#limit = limit
  }

  /** The number of locks, including waiting and orphaned ones. */
  get size(): number {
    return this.#count
  }

  get counts(): { readonly holders: number; readonly waiting: number; readonly orphans: number } {
    const { size } = this.#locks
    return { holders: size - this.#waiting, waiting: this.#waiting, orphans: this.#count - size }
  }

  /** The resources that are open or have orphaned locks. */
  get resources(): Iterable<LckResource> {
    return this.#resources.existing()
  }

  resource(name: string): LckResource | undefined {
    return this.#resources.get(name)
  }

  find(owner: Owner, number: number): LckLock | undefined {
    return this.#locks.find(owner, number)
  }

  get writerCount(): number {
    return this.#writers.size
  }

  /** The marks that have outlasted their locks, of one resource or of all. */
  formerWriters(name?: string): readonly LckWriter[] {
    return this.#writers.list(name).filter(({ owner, number }) => this.find(owner, number) === undefined)
  }

  featureLevelChanged(level: number): void {
    this.#level = level
    this.#invariants.level = level
  }

  opensOf(owner: Owner): readonly LckOpen[] {
    return this.#opens.of([owner])
  }

  /** Lists the waiters for an owner's locks that were queued after position `after`, to replay missed notifications. */
  *blockedBy(owner: Owner, after: number): Generator<readonly [holder: LckLock, waiter: LckLock]> {
    for (const holder of this.#locks.of([owner])) {
      if (!holder.isGranted) continue
      for (const waiter of holder.open.resource.waiting) {
        if (waiter.order > Math.max(after, holder.order) && mustTell(holder, waiter)) yield [holder, waiter]
      }
    }
  }

  /** Applies a command. Throws on an invalid one; every replica does, so the state stays the same everywhere. */
  apply(bytes: Uint8Array, owner: Owner): LckAnswer {
    const isNew = isNewLckCommand(bytes)
    const command = readLckCommand(bytes)
    const rule = command.kind === 'orphan' ? 'orphansOnClose' : 'checkpointFencing'
    if (isNew && !hasRule(this.#level, rule))
      throw new RangeError(`the command '${command.kind}' needs feature level ${RULE_LEVELS[rule]}`)
    switch (command.kind) {
      case 'mark':
        return this.#mark(owner, command.numbers)
      case 'clear':
        for (const writer of command.writers) this.#writers.delete(writer)
        return 'done'
      case 'orphan': {
        const orphans = knownOf(this.#locks, owner, command.orphans)
        const opens = knownOf(this.#opens, owner, command.opens)
        this.#addOrphans(orphans)
        const locks = new Set([...orphans, ...knownOf(this.#locks, owner, command.locks), ...opens.flatMap(locksOf)])
        return this.#end([...locks], opens)
      }
      case 'open':
        return this.#open(owner, command)
      case 'lock':
        return this.#lock(owner, command)
      case 'close': {
        const opens = knownOf(this.#opens, owner, command.numbers)
        return this.#end(opens.flatMap(locksOf), opens)
      }
      case 'unlock': {
        const locks = knownOf(this.#locks, owner, command.numbers)
        return locks.length === 0 ? 'absent' : this.#end(locks, [])
      }
      case 'purge': {
        const open = this.#opens.find(owner, command.open)
        return open === undefined ? 'absent' : this.#purge(open.resource)
      }
    }
  }

  /** Releases the locks of departed owners. Granted locks with the orphan flag stay as orphans. */
  left(owners: readonly Owner[]): void {
    const locks = this.#locks.of(owners)
    this.#addOrphans(locks)
    this.#end(locks, this.#opens.of(owners))
  }

  #mark(owner: Owner, numbers: readonly number[]): LckAnswer {
    const held = this.#locks.findAll(owner, numbers).filter(({ isGranted }) => isGranted)
    if (held.length < numbers.length) return 'absent'
    for (const { number, open } of held) this.#writers.add({ owner, number, name: open.resource.name })
    return 'done'
  }

  #addOrphans(locks: readonly LckLock[]): void {
    for (const { isGranted, isOrphanable, isExclusive, open } of locks) {
      if (!isGranted || !isOrphanable) continue
      this.#count++
      this.#views.change(open.resource)
      if (isExclusive) open.resource.exclusiveOrphans++
      else open.resource.sharedOrphans++
    }
  }

  stakeOf(owner: Owner): Stake {
    // rule: absent-owner-keeps-sa-locks
    return this.#locks.stakeOf(owner, ({ isGranted }) => isGranted) === 'leased' ? 'leased' : this.#opens.stakeOf(owner)
  }

  /** Prepares the state for a restore from backup: drops all locks, including orphans. */
  prepareRestore(): void {
    // rule: restore-drops-sa-locks
    this.#adoptResources(new LckTable(this.#output))
  }

  /**
   * Drops all waiting requests. Held locks stay until their owners leave, so that orphan locks still signal interrupted
   * work.
   */
  #dropWaiting(): void {
    for (const lock of [...this.#contended].flatMap(({ waiting }) => [...waiting])) this.#deleteLock(lock)
  }

  #open(owner: Owner, { number, name, isCreating, connection, hasCallback }: LckOpenRequest): LckAnswer {
    if (this.#opens.find(owner, number) !== undefined) return 'done'
    const resource = this.#resources.get(name)
    if (resource === undefined && !isCreating) return 'absent'
    const open = this.#addOpen(owner, number, resource ?? this.#addResource(name), connection, hasCallback)
    this.#output.openChanged(open, true)
    return 'done'
  }

  #lock(owner: Owner, request: LckLockRequest): LckAnswer {
    const { number, isExclusive, isOrphanable, signal } = request
    const known = this.find(owner, number)
    if (known !== undefined) return known.isGranted ? 'granted' : 'waiting'
    const open = this.#opens.find(owner, request.open)
    if (open === undefined) return 'absent'
    const order = ++this.#order
    const lock: LckLock = { owner, number, open, isExclusive, isOrphanable, signal, isGranted: false, order }
    const verdict = evaluateLckRequest(lock, request.isQueued, request.mayWait, this.#contended)
    if (verdict !== 'granted' && verdict !== 'waiting') return verdict
    if (this.#count >= this.#limit) return 'full'
    if (verdict === 'granted' && !this.#invariants.allows(lckGrantViolation(lock))) return 'busy'
    lock.isGranted = verdict === 'granted'
    this.#addLock(lock)
    if (lock.isGranted) this.#output.changed(lock)
    else if (lock.signal !== 0n && conflictsWithHolders(lock)) {
      for (const holder of open.resource.holders) if (mustTell(holder, lock)) this.#output.blocked(holder, lock)
    }
    return verdict
  }

  #purge(resource: LckResource): LckAnswer {
    this.#count -= resource.sharedOrphans + resource.exclusiveOrphans
    this.#views.change(resource).sharedOrphans = 0
    resource.exclusiveOrphans = 0
    this.#grantWaiting(resource)
    return 'done'
  }

  /** Removes all these locks and handles before granting any waiter, so that a departing owner is granted nothing. */
  #end(locks: readonly LckLock[], opens: readonly LckOpen[]): LckAnswer {
    const freed = new Set<LckResource>()
    for (const lock of locks) {
      this.#deleteLock(lock)
      freed.add(lock.open.resource)
    }
    for (const open of opens) {
      this.#deleteOpen(open)
      freed.add(open.resource)
    }
    for (const lock of locks) this.#output.changed(lock)
    for (const open of opens) this.#output.openChanged(open, false)
    for (const resource of freed) {
      this.#grantWaiting(resource)
      const hasOrphans = resource.sharedOrphans + resource.exclusiveOrphans > 0
      if (resource.opens.size > 0 || hasOrphans) continue
      this.#resources.delete(resource.name)
      this.#resourceBytes -= RESOURCE.minBytes + utf8Length(resource.name)
    }
    return 'done'
  }

  #grantWaiting({ waiting }: LckResource): void {
    for (const lock of waiting) {
      if (!isCompatible(lock) || !this.#invariants.allows(lckGrantViolation(lock))) return
      this.#deleteLock(lock)
      this.#views.change(lock).isGranted = true
      lock.order = ++this.#order
      this.#addLock(lock)
      this.#output.changed(lock)
    }
  }

  #addResource(name: string): LckResource {
    const resource: LckResource = {
      name,
      opens: new ViewedSet(this.#views),
      holders: new Set(),
      holding: new Map(),
      exclusive: undefined,
      waiting: new WaitQueue(),
      waitingExclusive: new WaitQueue(),
      sharedOrphans: 0,
      exclusiveOrphans: 0,
    }
    this.#resources.set(name, resource)
    this.#resourceBytes += RESOURCE.minBytes + utf8Length(name)
    return resource
  }

  #addOpen(owner: Owner, number: number, resource: LckResource, connected: number, hasCallback: boolean): LckOpen {
    const key = `${owner.nodeId}:${owner.pid}:${connected}`
    const connection = this.#connections.get(key) ?? {
      key,
      number: connected,
      hasCallback,
      opens: new Set(),
      waiting: new Set(),
      locks: 0,
    }
    this.#connections.set(key, connection)
    const open: LckOpen = {
      owner,
      number,
      connection,
      resource,
      locks: new ViewedSet(this.#views),
      exclusive: undefined,
    }
    this.#opens.add(open)
    connection.opens.add(open)
    resource.opens.add(open)
    return open
  }

  #deleteOpen(open: LckOpen): void {
    const { connection, resource } = open
    this.#opens.delete(open)
    resource.opens.delete(open)
    connection.opens.delete(open)
    if (connection.opens.size === 0) this.#connections.delete(connection.key)
  }

  #addLock(lock: LckLock): void {
    const { open, isExclusive } = lock
    const { connection, resource } = open
    this.#count++
    this.#locks.add(lock)
    open.locks.add(lock)
    connection.locks++
    if (isExclusive) open.exclusive = lock
    if (lock.isGranted) {
      resource.holders.add(lock)
      resource.holding.set(connection, (resource.holding.get(connection) ?? 0) + 1)
      if (isExclusive) resource.exclusive = lock
    } else {
      this.#waiting++
      connection.waiting.add(lock)
      resource.waiting.add(lock)
      this.#contended.add(resource)
      if (isExclusive) resource.waitingExclusive.add(lock)
    }
  }

  #deleteLock(lock: LckLock): void {
    const { open, isExclusive } = lock
    const { connection, resource } = open
    this.#count--
    this.#locks.delete(lock)
    open.locks.delete(lock)
    connection.locks--
    if (isExclusive) open.exclusive = undefined
    if (lock.isGranted) {
      resource.holders.delete(lock)
      const held = resource.holding.get(connection)! - 1
      if (held === 0) resource.holding.delete(connection)
      else resource.holding.set(connection, held)
      if (isExclusive) resource.exclusive = undefined
    } else {
      this.#waiting--
      connection.waiting.delete(lock)
      resource.waiting.delete(lock)
      resource.waitingExclusive.delete(lock)
      if (resource.waiting.size === 0) this.#contended.delete(resource)
    }
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  openSnapshot(): SnapshotView {
    const writers = this.#writers.list()
    const view = this.#views.open()
    const resources = this.#resources
    const kind = writers.length === 0 ? 'plain' : 'marked'
    const head = encodeWith(SNAPSHOT, { kind, order: this.#order, resources: resources.size, writers: writers.length })
    const writerBytes = writers.reduce((sum, { name }) => sum + LCK_WRITER.minBytes + utf8Length(name), 0)
    const ticketBytes = this.#opens.size * OPEN.minBytes + this.#locks.size * LOCK.minBytes
    return encodedView(head.length + this.#resourceBytes + ticketBytes + writerBytes, view, function* (fields) {
      fields.raw(head)
      for (const resource of resources.values(view)) {
        RESOURCE.write(fields, { ...view.of(resource), opens: resource.opens.sizeIn(view) })
        yield
        for (const { owner, number, connection, locks } of resource.opens.values(view)) {
          const { number: connected, hasCallback } = connection
          OPEN.write(fields, { owner, number, connection: connected, hasCallback, locks: locks.sizeIn(view) })
          yield
          yield* eachOf(locks.values(view), lock => LOCK.write(fields, view.of(lock)))
        }
      }
      yield* eachOf(writers, writer => LCK_WRITER.write(fields, writer))
    })
  }

  /** Replaces the whole state without notifications. Callers must look up their own locks afterwards. */
  *restoreInSteps(input: SnapshotInput): RestoreSteps {
    const head = yield* input.one(SNAPSHOT.read)
    const next = new LckTable(this.#output)
    for (let i = 0; i < head.resources; i++) yield* next.#restoreResource(input)
    if (head.kind === 'marked') yield* input.each(head.writers, LCK_WRITER.read, writer => next.#writers.add(writer))
    return () => {
      this.#order = head.order
      this.#adoptResources(next)
    }
  }

  *#restoreResource(input: SnapshotInput): Generator<void, void> {
    const { name, sharedOrphans, exclusiveOrphans, opens } = yield* input.one(RESOURCE.read)
    const resource = Object.assign(this.#addResource(name), { sharedOrphans, exclusiveOrphans })
    this.#count += sharedOrphans + exclusiveOrphans
    const restored: LckLock[] = []
    for (let i = 0; i < opens; i++) {
      const { owner, number, connection, hasCallback, locks } = yield* input.one(OPEN.read)
      const open = this.#addOpen(owner, number, resource, connection, hasCallback)
      yield* input.each(locks, LOCK.read, lock => restored.push(Object.assign(lock, { owner, open })))
    }
    restored.sort((a, b) => a.order - b.order)
    yield* stepsOf(
      eachOf(restored, lock => {
        if (lock.isGranted) this.#invariants.note(lckGrantViolation(lock))
        this.#addLock(lock)
      }),
    )
  }

  #adoptResources(other: LckTable): void {
    this.#views = other.#views
    this.#writers = other.#writers
    this.#resources = other.#resources
    this.#connections = other.#connections
    this.#opens = other.#opens
    this.#locks = other.#locks
    this.#contended = other.#contended
    this.#count = other.#count
    this.#waiting = other.#waiting
    this.#resourceBytes = other.#resourceBytes
  }
}

function mustTell(holder: LckLock, waiter: LckLock): boolean {
  const isConflict = holder.isExclusive || waiter.isExclusive
  return isConflict && waiter.signal !== 0n && holder.open.connection.hasCallback
}

/** The handle's locks sorted by number, an order that survives a snapshot. */
function locksOf({ locks }: LckOpen): readonly LckLock[] {
  return [...locks].sort((a, b) => a.number - b.number)
}

function knownOf<Kept extends Ticket>(book: TicketBook<Kept>, owner: Owner, numbers: readonly number[]): Kept[] {
  return [...new Set(numbers)].flatMap(number => book.find(owner, number) ?? [])
}
