// This process's replica of the message service (spec: ais 6.7), with its pending requests and the retention timers of
// closed queues. In: requests, a cluster. Out: results, and change notifications for watchers.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { firstNumberOf } from '../../coordination/claims/tickets.js'
import { ServiceReplica } from '../../coordination/service/service-replica.js'
import { clock } from '../../coordination/time/clock.js'
import { RetentionWatch } from '../common/retention-watch.js'
import { type MsgAskOptions, MsgCalls } from './calls.js'
import { encodeMsgCommand, MSG_PRIORITIES, type MsgAnswer, type MsgBody } from './commands.js'
import type { MsgGroup } from './groups.js'
import type { MsgQueue } from './queues.js'
import { MsgTable } from './state.js'

const SA_MESSAGES = new FeatureKey<MsgState>()

export interface CapacityChange {
  readonly destination: string
  readonly isGroup: boolean
  readonly priority: number
  readonly isReached: boolean
}

export interface MsgWatcher {
  /** Called when a message arrives in the queue that this process opened with request `open`. */
  arrived(open: number): void
  groupsChanged(): void
  capacityChanged(change: CapacityChange): void
  /** Called when the state was replaced, so anything may have changed. Capacity changes are reported separately. */
  replaced(): void
}

export class MsgState {
  readonly replica: ServiceReplica<MsgTable, MsgAnswer>
  readonly #calls: MsgCalls
  readonly #watchers = new Set<MsgWatcher>()
  /** The queues and groups that were last reported to the watchers as full. */
  #reached = new Map<string, CapacityChange>()
  readonly #retained: RetentionWatch<MsgQueue>
  #connections = 0

  /** Created by `msgStateOf`. */
  constructor(cluster: ClusterHandle) {
    this.replica = new ServiceReplica(cluster, 'sa messages', () => this.#createTable(), {
      replaced: () => this.#replaced(),
      activeChanged: isActive => this.#calls.activeChanged(isActive),
      closed: error => {
        this.#retained.clear()
        this.#calls.ended(error)
      },
    })
    this.#retained = new RetentionWatch(this.replica, expireQueuesCommand)
    this.#calls = new MsgCalls({
      submit: command => this.replica.submit(command),
      catchUp: () => this.#retained.catchUp(),
      sync: () => this.replica.sync(),
      epoch: () => this.table.epochOf(this.replica.self),
      find: number => this.table.request(this.replica.self, number),
    })
  }

  /** The local table, which may be stale. */
  get table(): MsgTable {
    return this.replica.machine
  }

  /** Returns the table with all acknowledged changes. A partitioned node returns its local table. */
  async read(): Promise<MsgTable> {
    const known = await this.replica.open()
    return this.#calls.isActive
      ? this.#retained
          .catchUp()
          .then(() => this.replica.sync())
          .catch(() => known)
      : known
  }

  /** Allocates a connection number for a process. Closing a connection releases everything that it has opened. */
  connect(pid = process.pid): number {
    return firstNumberOf(pid) + (++this.#connections % firstNumberOf(1))
  }

  /** Submits a request; see `ask` of MsgCalls. */
  ask(connection: number, body: MsgBody, options?: MsgAskOptions): Promise<{ readonly number: number } & MsgAnswer> {
    return this.#calls.ask(connection, body, options)
  }

  confirm(connection: number, number: number): void {
    this.#calls.confirm(connection, number)
  }

  requeue(number: number): Promise<void> {
    return this.#calls.requeue(number)
  }

  closeQueue(open: number): Promise<void> {
    return this.#calls.closeQueue(open)
  }

  closeConnection(connection: number, hasExited = false): Promise<void> {
    return this.#calls.closeConnection(connection, hasExited)
  }

  /** Returns the queue, or undefined if this process no longer has it open through request `open`. */
  opened(id: number, open: number): MsgQueue | undefined {
    const queue = this.table.queueById(id)
    const opener = queue?.opener
    return opener?.open === open && this.replica.isOwn({ ...opener, number: open }) ? queue : undefined
  }

  /** Registers a watcher. Returns a function that removes it. */
  watch(watcher: MsgWatcher): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  #createTable(): MsgTable {
    const table: MsgTable = new MsgTable({
      answered: request => {
        if (this.replica.isOwn(request)) this.#calls.answered(request.number)
      },
      arrived: ({ opener }) => {
        if (opener === undefined || !this.replica.isOwn({ ...opener, number: opener.open })) return
        for (const watcher of this.#watchers) watcher.arrived(opener.open)
      },
      queueChanged: queue => {
        this.#watchRetention(table, queue)
        this.#forgetCapacity(table, queue.name)
      },
      groupChanged: ({ name }) => {
        this.#forgetCapacity(table, name)
        for (const watcher of this.#watchers) watcher.groupsChanged()
      },
      capacityChanged: (destination, priority) => this.#tellCapacity(capacityOf(destination, priority)),
    })
    return table
  }

  #watchRetention(table: MsgTable, queue: MsgQueue): void {
    this.#retained.delete(queue)
    if (queue.ttlMs > 0 && table.queueById(queue.id) === queue) this.#retained.add(queue, queue.id, 0)
  }

  #replaced(): void {
    this.#calls.replaced()
    this.#retained.clear()
    for (const queue of this.table.queues) this.#watchRetention(this.table, queue)
    for (const watcher of this.#watchers) watcher.replaced()
    this.#reviewCapacity()
  }

  #tellCapacity(change: CapacityChange): void {
    const key = `${change.priority} ${change.destination}`
    if (change.isReached) this.#reached.set(key, change)
    else this.#reached.delete(key)
    for (const watcher of this.#watchers) watcher.capacityChanged(change)
  }

  /** Drops the capacity status of a name, unless a queue or group still has that name. */
  #forgetCapacity(table: MsgTable, name: string): void {
    if (table.queue(name) !== undefined || table.group(name) !== undefined) return
    for (let priority = 0; priority < MSG_PRIORITIES; priority++) this.#reached.delete(`${priority} ${name}`)
  }

  /** Reports the capacity changes that were missed when the state was replaced. */
  #reviewCapacity(): void {
    const before = new Map(this.#reached)
    for (const destination of [...this.table.queues, ...this.table.groups]) {
      for (let priority = 0; priority < MSG_PRIORITIES; priority++) {
        const change = capacityOf(destination, priority)
        const wasReached = before.delete(`${priority} ${change.destination}`)
        if (change.isReached !== wasReached) this.#tellCapacity(change)
      }
    }
    // The remaining entries belong to deleted queues and groups.
    for (const key of before.keys()) this.#reached.delete(key)
  }
}

function expireQueuesCommand(queues: readonly MsgQueue[]): Uint8Array {
  const header = { number: 0, epoch: 0, connection: 0, clock: clock(), taken: [] }
  return encodeMsgCommand(header, { kind: 'expireQueues', queues })
}

function capacityOf(destination: MsgQueue | MsgGroup, priority: number): CapacityChange {
  const isGroup = 'members' in destination
  const isReached = isGroup ? destination.isReached[priority]! : destination.areas[priority]!.isReached
  return { destination: destination.name, isGroup, priority, isReached }
}

/** Returns the process's single MsgState for this cluster. */
export function msgStateOf(cluster: ClusterHandle): MsgState {
  return cluster.context.feature(SA_MESSAGES, () => new MsgState(cluster))
}
