// Real engines on the hosts and the network of the ring simulator (src/sim/), with delay, loss and slow links. They run
// on the clock of the scheduler, so every token rotation takes place. In: nodes and faults. Out: changes of the rings,
// and protocol events.

import type { TotemObserver } from '../../../src/engine/totem/types.js'
import { sequenceOfClock } from '../../../src/runtime/executive/ring-id-reserve.js'
import { nodeConfig } from '../../../src/runtime/executive/setup.js'
import { NOTICE_COPIES_MS } from '../../../src/sim/death-notice.js'
import { EventSchedule } from '../../../src/sim/event-schedule.js'
import { type HostEvents, SimHost } from '../../../src/sim/host.js'
import { Network, QUIET_NETWORK } from '../../../src/sim/network.js'
import type { Prng } from '../../../src/sim/prng.js'
import { type TestDescription, testSetup } from '../../../src/testing/test-node.js'
import { EngineNode, type EngineNodeOptions } from './engine-node.js'
import type { Scheduler, Task } from './scheduler.js'
import type { Ring, RingChange } from './types.js'

/** The send queue of a slow link. */
const QUEUE_BYTES = 256 << 10

export interface EngineRingOptions {
  readonly scheduler: Scheduler
  readonly prng: Prng
  /** The node ids must start at 1, without gaps. */
  readonly description: Omit<TestDescription, 'nodeId'>
  readonly delayMs: number
  readonly loss: number
  /** A ring has formed or stalled. */
  readonly changed: (changes: readonly RingChange[]) => void
  readonly occurred: (event: Parameters<EngineNodeOptions['occurred']>[0], nodeId: number) => void
  readonly tell: (line: string) => void
}

export class EngineRing implements Ring {
  /** The last time at which a node has started, stopped, frozen or resumed, or the network has changed. */
  changedAt = 0
  readonly #options: EngineRingOptions
  readonly #scheduler: Scheduler
  readonly #queue = new EventSchedule()
  readonly #network: Network
  readonly #hosts: readonly SimHost[]
  readonly #setups: EngineNodeOptions['setup'][]
  /** The latest run on each host. */
  readonly #nodes: EngineNode[] = []
  /** Nodes reach each other if they have the same entry, or none. */
  #sides = new Map<number, number>()
  /** The nodes whose datagrams are held. */
  readonly #diverted = new Set<number>()
  /** The number in the ring id file of each node that last started without it. */
  readonly #unusedFiles = new Map<number, number>()
  #next: Task | undefined
  #isRunning = false

  constructor(options: EngineRingOptions) {
    const { scheduler, prng, description, delayMs, loss } = options
    const nodeIds = description.nodes.map(({ nodeId }) => nodeId)
    this.#options = options
    this.#scheduler = scheduler
    const conditions = { ...QUIET_NETWORK, delayMs, jitterMs: delayMs / 2, loss }
    this.#network = new Network(nodeIds.length, this.#queue, prng, conditions)
    this.#network.refuses = true
    this.#network.limitsRefusals = true
    this.#setups = nodeIds.map(nodeId => testSetup({ ...description, nodeId }))
    const events = this.#hostEvents()
    this.#hosts = this.#setups.map((setup, i) => {
      const create: ConstructorParameters<typeof SimHost>[3] = (_, services) => this.#nodes[i]!.createEngine(services)
      return new SimHost(i, nodeIds, nodeConfig(setup), create, this.#network, prng, events)
    })
  }

  /** Takes effect at the next start of that node. Its nodes and timeouts must not change. */
  configure(description: TestDescription): void {
    this.#setups[description.nodeId - 1] = testSetup(description)
  }

  start(nodeId: number): EngineNode {
    const { changed, occurred } = this.#options
    const host = this.#hosts[nodeId - 1]!
    this.changedAt = this.#scheduler.now
    this.#nodes[host.index] = new EngineNode({
      scheduler: this.#scheduler,
      setup: this.#setups[host.index]!,
      host,
      touched: () => this.#schedule(),
      synchronised: () => changed([]),
      occurred: event => occurred(event, nodeId),
    })
    return this.#nodes[host.index]!
  }

  /** To be called in a node's process, before it connects. Without the file, it takes a number from its clock. */
  useRingIdFile(nodeId: number, hasFile: boolean): void {
    const { disk } = this.#hosts[nodeId - 1]!
    const stored = this.#unusedFiles.get(nodeId) ?? disk.read()
    disk.write(hasFile ? stored : sequenceOfClock())
    if (hasFile) this.#unusedFiles.delete(nodeId)
    else this.#unusedFiles.set(nodeId, stored)
  }

  loseRingIdFile(nodeId: number): void {
    this.#unusedFiles.delete(nodeId)
    this.#hosts[nodeId - 1]!.disk.damage({ kind: 'lost' })
  }

  /** Holds what a node sends during `act`. Resolves with the function that delivers those datagrams. */
  async divert(nodeId: number, act: () => Promise<void>): Promise<() => void> {
    const deliver = this.#network.divert(nodeId - 1)
    this.#diverted.add(nodeId)
    await act()
    this.#diverted.delete(nodeId)
    this.#network.endDiversion(nodeId - 1)
    return () => {
      this.changedAt = this.#scheduler.now
      deliver(this.#scheduler.now)
      this.#schedule()
    }
  }

  kill({ host, isRunning }: EngineNode, isNoticed: boolean): void {
    const { now } = this.#scheduler
    this.changedAt = now
    if (!isRunning) return
    const notice = host.deathNotice
    host.crash()
    host.hasPower = isNoticed
    if (notice === undefined) return
    for (const ms of NOTICE_COPIES_MS) this.#queue.pushAction(now + ms, at => host.sendDeathNotice(at, notice))
    this.#schedule()
  }

  setFrozen(node: EngineNode, isFrozen: boolean): void {
    if (!node.isRunning) return
    const { now } = this.#scheduler
    this.changedAt = now
    if (isFrozen) node.host.pause()
    else {
      this.#scheduler.readIn(node.process!, () => {
        node.mark()
        node.host.resume(now, this.#options.prng.chance(0.5))
      })
    }
    this.#schedule()
  }

  partition(sides: readonly (readonly number[])[]): void {
    this.changedAt = this.#scheduler.now
    this.#forEachCut((from, to) => this.#network.uncut(from, to))
    this.#sides = new Map(sides.flatMap((nodes, side) => nodes.map(node => [node, side])))
    this.#forEachCut((from, to) => this.#network.cut(from, to))
  }

  /** Without a value, the network returns to its usual loss. */
  setLoss(loss = this.#options.loss): void {
    this.changedAt = this.#scheduler.now
    this.#network.conditions.loss = loss
  }

  get isLossy(): boolean {
    return this.#network.conditions.loss > this.#options.loss
  }

  /** Limits the rate at which each host sends. */
  slowDown(bytesPerMs: number): void {
    this.#network.links.setPermanent(this.#hosts.map(() => ({ bytesPerMs, queueBytes: QUEUE_BYTES })))
  }

  reaches(a: number, b: number): boolean {
    return a === b || (this.#areOnOneSide(a, b) && !this.#diverted.has(a) && !this.#diverted.has(b))
  }

  #areOnOneSide(a: number, b: number): boolean {
    return this.#sides.get(a) === this.#sides.get(b)
  }

  isStalled({ host, peers, isOperational }: EngineNode): boolean {
    const works = (peer: EngineNode): boolean =>
      peer.isOperational &&
      !peer.isFrozen &&
      this.reaches(host.nodeId, peer.host.nodeId) &&
      peer.peers.length === peers.length
    return this.isLossy || !isOperational || !peers.every(works)
  }

  #forEachCut(act: (from: number, to: number) => void): void {
    for (const from of this.#hosts) {
      for (const to of this.#hosts) if (!this.#areOnOneSide(from.nodeId, to.nodeId)) act(from.index, to.index)
    }
  }

  #hostEvents(): HostEvents {
    const { tell } = this.#options
    const ignore = (): void => {}
    return {
      observer: host => this.#observerOf(this.#nodes[host.index]!),
      log: ({ nodeId }, level, subsystem, message) => {
        if (subsystem !== 'TOTEM') return
        if (level === 'warning' || level === 'error') tell(`the engine of node ${nodeId} logs: ${message}`)
      },
      shutdownRequested: ({ nodeId }, reason) => this.#scheduler.fail(new Error(`node ${nodeId} exits: ${reason}`)),
      ...{ persisted: ignore, started: ignore, leaving: ignore, paused: ignore, resumed: ignore, ended: ignore },
    }
  }

  #observerOf(node: EngineNode): TotemObserver {
    const { changed, occurred, tell } = this.#options
    const { nodeId } = node.host
    let stayed: readonly number[] = []
    return {
      entered: state => {
        if (node.host.totemState === 'operational') occurred('ring changes', nodeId)
        node.host.totemState = state
        changed([])
      },
      configured: ({ kind, members }) => {
        if (kind === 'transitional') {
          // Process groups do not learn of a ring that ends before it is synchronised.
          stayed = node.isSynchronised ? members : members.filter(member => stayed.includes(member))
          return
        }
        const isResized = members.length !== node.peers.length
        node.peers = members.map(member => this.#nodes[member - 1]!)
        if (members[0] === nodeId) tell(`ring: ${members.join(' ')}`)
        changed([{ nodeId, stayed, isResized }])
      },
      loanUsed: () => occurred('loans', nodeId),
    }
  }

  /** The host whose timer is due before the next datagram arrives. */
  get #dueHost(): SimHost | undefined {
    let due: SimHost | undefined
    let time = this.#queue.nextTime()
    for (const host of this.#hosts) {
      if (host.deadline >= time) continue
      due = host
      time = host.deadline
    }
    return due
  }

  #schedule(): void {
    const time = this.#dueHost?.deadline ?? this.#queue.nextTime()
    if (this.#isRunning || time >= (this.#next?.at ?? Number.POSITIVE_INFINITY)) return
    if (this.#next !== undefined) this.#next.isCancelled = true
    this.#next = this.#scheduler.at(time, undefined, this.#run)
  }

  /** Handles datagrams and timers until a process has work. Most token rotations give it none. */
  readonly #run = (): void => {
    const scheduler = this.#scheduler
    this.#next = undefined
    this.#isRunning = true
    for (;;) {
      const host = this.#dueHost
      const time = host?.deadline ?? this.#queue.nextTime()
      if (time > scheduler.now && !scheduler.continueAt(time)) break
      if (host === undefined) this.#handleEvent()
      else this.#enter(host).expire(scheduler.now)
    }
    scheduler.current = undefined
    this.#isRunning = false
    this.#schedule()
  }

  #handleEvent(): void {
    const { now } = this.#scheduler
    const event = this.#queue.pop()
    const { to, datagram, action } = event
    this.#queue.recycle(event)
    action?.(now)
    if (datagram === undefined) return
    this.#enter(this.#hosts[to]!).receive(now, datagram)
    this.#network.release(datagram)
  }

  /** The tasks that the engine creates belong to the application's process. */
  #enter(host: SimHost): SimHost {
    const node = this.#nodes[host.index]
    this.#scheduler.current = node?.process
    if (host.state === 'running') node!.mark()
    return host
  }
}
