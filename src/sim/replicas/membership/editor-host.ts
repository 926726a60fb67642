// The surroundings of the real list editor in a simulated process: a virtual clock, and the list as an entry of the
// first service. Input: calls of the editor, and turns. Output: writes. A promise that waits settles only in a turn of
// its process, so the editor of a stalled or crashed process makes no progress.

import type { LogLevel } from '../../../base/log-types.js'
import { ClosedError, NoQuorumError } from '../../../connection/core/errors.js'
import type { EditorHost, FollowingReplica } from '../../../node/membership/list-editor.js'
import type { NodeList } from '../../../node/membership/node-list.js'
import { VirtualClock } from '../../../testing/virtual-clock.js'
import type { ServiceProcess } from '../operator/process.js'
import type { ListEntry } from './checker.js'
import type { MembershipCluster } from './cluster.js'
import type { MemberProcess } from './member.js'

/** The time after which a read or a write fails. */
const TIMEOUT_MS = 2000

export class SimEditorHost implements EditorHost {
  readonly nodeId: number
  readonly timers: EditorHost['timers']
  readonly #cluster: MembershipCluster
  readonly #member: MemberProcess
  readonly #clock = new VirtualClock()

  constructor(cluster: MembershipCluster, member: MemberProcess) {
    this.nodeId = member.host.id
    this.#cluster = cluster
    this.#member = member
    this.timers = {
      now: () => member.now,
      after: (ms, act) => this.#clock.after(ms, act),
      pause: ms => new Promise(resolve => this.#clock.after(ms, resolve)),
    }
    this.runTimers()
  }

  runTimers(): void {
    const clock = this.#clock
    const { now } = this.#member
    while (clock.nowMs < now) clock.moveTo(Math.min(now, clock.nextDueMs))
  }

  get members(): readonly number[] {
    return this.#member.present
  }

  get isClosed(): boolean {
    return this.#member.isExcluded || this.#member.host.process !== this.#member
  }

  get store(): EditorHost['store'] {
    const service = this.#service
    const isActive = service?.replica.state === 'active'
    return {
      isActive,
      local: isActive ? this.#entryIn(service)?.list : undefined,
      get log(): EditorHost['store']['log'] {
        return { voters: service?.replica.voters ?? [], era: service?.replica.status.era ?? 0 }
      },
      change: next => this.#change(next),
    }
  }

  followingReplicas(): readonly FollowingReplica[] {
    return this.#member.host.replicas.map(({ process }, i) => ({
      name: this.#cluster.plan.services[i]!,
      settledVoters: () => process?.replica.status.settledVoters,
      sync: async () => process && this.#sync(process),
    }))
  }

  /** The voters of all simulated replicas follow the list. */
  replicaThatNeeds(): undefined {}

  /** The simulated ring notices a stop within the editor's own margin. */
  async detectionMs(): Promise<number> {
    return 0
  }

  lookUp(name: string): never {
    throw new Error(`the simulated network has no host names, such as ${name}`)
  }

  newClusterId(): string {
    return `cluster ${this.#cluster.prng.u32()}`
  }

  log(_: LogLevel, message: string): void {
    this.#cluster.tell(`  node ${this.nodeId}: ${message}`)
  }

  async close(): Promise<void> {
    this.#cluster.stop(this.#member.host)
  }

  get #service(): ServiceProcess | undefined {
    return this.#member.host.replicas[0]!.process
  }

  #entryIn({ state }: ServiceProcess): ListEntry | undefined {
    return this.#cluster.checker.entryIn(state, this.#cluster.turns)
  }

  /** Reads the entry and replaces it by compare-and-set, until there is no conflict. */
  async #change(next: (committed: NodeList | undefined) => NodeList | undefined): Promise<NodeList | undefined> {
    const service = this.#service
    if (service === undefined) throw new ClosedError('the service')
    for (;;) {
      await this.#sync(service)
      const previous = this.#entryIn(service)
      const list = next(previous?.list)
      if (list === undefined) return previous?.list
      const entry = { list, previous }
      await this.#call(service, done => service.write(this.#cluster.checker.propose(entry), () => done(true)))
      if (isInChain(entry, this.#entryIn(service))) return list
    }
  }

  #sync(service: ServiceProcess): Promise<void> {
    return this.#call(service, done =>
      service.replica.sync(
        () => done(true),
        () => done(false),
      ),
    )
  }

  async #call(service: ServiceProcess, start: (done: (isOk: boolean) => void) => void): Promise<void> {
    const isOk = await new Promise<boolean>(resolve => {
      this.#clock.after(TIMEOUT_MS, () => resolve(false))
      start(result => this.#clock.after(0, () => resolve(result)))
    })
    // The replica may have exited since it replied.
    const isRunning = this.#member.host.replicas.some(({ process }) => process === service)
    if (this.isClosed || !isRunning) throw new ClosedError('the service')
    if (!isOk) throw new NoQuorumError(0, 0, 'the service does not reply')
  }
}

/** True if `entry` is `last`, or one of the entries that it has replaced. */
function isInChain(entry: ListEntry, last: ListEntry | undefined): boolean {
  return last !== undefined && (entry === last || isInChain(entry, last.previous))
}
