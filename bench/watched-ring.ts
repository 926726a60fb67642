// A ring of real daemons with default timers, each in namespaces of its own, watched through the daemons' logs.
// In: the engine of each node, and faults. Out: when all nodes had installed a ring, and which nodes were lost.
// No tool asks the daemons anything, so watching costs them nothing. All times are on the clock of `Date.now()`.

import { freemem, totalmem } from 'node:os'
import { fileURLToPath } from 'node:url'
import { type Host, Testbed, until } from '../test/support/testbed/testbed.js'
import { type InstalledRing, MembershipLog } from './membership-log.js'

export const TRANSPORTS = ['knet', 'udpu'] as const
export type Transport = (typeof TRANSPORTS)[number]

const COMMANDS = {
  c: ['corosync'],
  ours: [process.execPath, fileURLToPath(new URL('../../bin/corosync', import.meta.url))],
}
export type Engine = keyof typeof COMMANDS

/** The minimum size that leaves a multi-node ring after one node fails. */
export const NODES_MIN = 3
/** The hosts of a testbed share one /24 network. */
export const NODES_MAX = 254
/**
 * A ring is quiet for this time before a fault. Linux limits ICMP errors to a burst of 6 and then one a second for
 * each peer. The start of a ring uses up that burst, and it is back after 7 s.
 */
export const QUIET_MS = 8000
/** The node that fails: not the representative, and a C node where the engines alternate. */
export const VICTIM = 2
/** Losses of other nodes are counted for at least this long after the survivors have formed their ring. */
export const AFTERMATH_MS = 2000
/** Times come from the logs, so this interval does not affect their precision. */
const LOOK_MS = 100
/** A ring is abandoned below this fraction of free memory, before the kernel starts killing processes. */
const FREE_MEMORY_MIN = 0.1

export interface RingPlan {
  /** The engine of each node, starting with node 1. */
  readonly engines: readonly Engine[]
  readonly transport: Transport
  /** Further lines of the totem section, for our daemons only. */
  readonly ourTotem?: string
  /** Further lines of the totem and quorum sections, for all daemons. */
  readonly totem?: string
  readonly quorum?: string
  readonly links?: 1 | 2
  /** The number of additional hosts, which run no daemon. */
  readonly moreHosts?: number
}

/** The time limit of one step: a minute, and 1.5 times the default token and consensus timeouts. */
export function stepLimitMs(nodes: number): number {
  const tokenMs = 3000 + 650 * (nodes - 2)
  const consensusMs = 1.2 * tokenMs
  return 60_000 + Math.round(1.5 * (tokenMs + consensusMs))
}

/** Memory that further daemons may take. */
export function spareMegabytes(): number {
  return (freemem() - FREE_MEMORY_MIN * totalmem()) / 1e6
}

interface WatchedNode {
  readonly host: Host
  readonly engine: Engine
  readonly log: MembershipLog
  /** Whether the daemon is meant to run. */
  isStarted: boolean
  /** The number of rings in the log at the last `mark()`. */
  marked: number
}

export class WatchedRing {
  readonly testbed: Testbed
  readonly #nodes: readonly WatchedNode[]

  private constructor(testbed: Testbed, engines: readonly Engine[]) {
    this.testbed = testbed
    this.#nodes = testbed.hosts.slice(0, engines.length).map((host, i) => ({
      host,
      engine: engines[i]!,
      log: new MembershipLog(host.logFile),
      isStarted: false,
      marked: 0,
    }))
  }

  /** Makes the hosts and their configuration files. No daemon runs yet. */
  static async create(plan: RingPlan): Promise<WatchedRing> {
    const { engines, transport, ourTotem = '', quorum = '', links = 1, moreHosts = 0 } = plan
    const testbed = await Testbed.create({ hosts: engines.length + moreHosts, links })
    const totem = (node: number): string => `${plan.totem ?? ''}\n${engines[node - 1] === 'ours' ? ourTotem : ''}`
    testbed.configure({ transport, totem, quorum }, engines.length)
    return new WatchedRing(testbed, engines)
  }

  start(nodeId: number): void {
    const node = this.#nodes[nodeId - 1]!
    node.log.read()
    node.marked = node.log.rings.length
    node.host.start(COMMANDS[node.engine])
    node.isStarted = true
  }

  startAll(): void {
    for (const { host } of this.#nodes) {
      expectSpareMemory()
      this.start(host.index)
    }
  }

  /** Sends the signal at once, and resolves when the daemon has exited. */
  async stop(nodeId: number, signal: NodeJS.Signals): Promise<void> {
    const node = this.#nodes[nodeId - 1]!
    node.isStarted = false
    await node.host.daemon?.stop(signal, stepLimitMs(this.#nodes.length))
  }

  /** From here on, `whole()`, `without()` and `lost()` ignore the rings that were installed so far. */
  mark(): void {
    this.expectRunning()
    for (const node of this.#nodes) node.marked = node.log.rings.length
  }

  /** When the last daemon started its engine. Valid once the ring is whole. */
  lastEngineStartMs(): number {
    return Math.max(...this.#nodes.map(({ log }) => log.engineStartedMs ?? Number.NaN))
  }

  /** Resolves with the time at which the last node installed the first ring of all nodes. */
  whole(): Promise<number> {
    return this.#until('ring of all nodes', () => firstCommonMs(this.#nodes.map(sinceMark)))
  }

  /** Resolves with the time at which the last survivor installed the first ring of all nodes but the victim. */
  without(victim: number): Promise<number> {
    const afterLoss = (rings: readonly InstalledRing[]) => {
      const first = rings.findIndex(ring => ring.left.includes(victim))
      return first < 0 ? [] : rings.slice(first)
    }
    const survivors = this.#except(victim)
    return this.#until('ring of all survivors', () => firstCommonMs(survivors.map(sinceMark).map(afterLoss)))
  }

  /** Partitions the lower half of the nodes, with the middle one, from the rest. Resolves when each has its ring. */
  async split(): Promise<void> {
    const middle = Math.ceil(this.#nodes.length / 2)
    const [lower, upper] = [this.#nodes.slice(0, middle), this.#nodes.slice(middle)]
    const ways = lower.flatMap(from => upper.map(to => [from.host.index, to.host.index] as const))
    this.mark()
    this.testbed.cutWays(ways.flatMap(([from, to]) => [[from, to] as const, [to, from] as const]))
    const hasRing = (half: readonly WatchedNode[]): boolean =>
      firstCommonMs(half.map(node => sinceMark(node).slice(-1))) !== undefined
    await this.#until('ring of each half', () => (hasRing(lower) && hasRing(upper)) || undefined)
  }

  /** Ends the partition, and resolves like `whole()`. */
  merge(): Promise<number> {
    this.mark()
    this.testbed.clearOneWayCuts()
    return this.whole()
  }

  /** When a node first noticed a failure after that time. Valid once the survivors have their ring. */
  noticedMs(afterMs: number): number {
    return Math.min(...this.#nodes.flatMap(({ log }) => log.failuresMs).filter(atMs => atMs >= afterMs))
  }

  /** Resolves when all nodes have synchronized in one ring, and that ring is at least this old. */
  async quiet(forMs: number): Promise<void> {
    await this.#until('lasting ring of all nodes', () => {
      const sinceMs = firstCommonMs(this.#nodes.map(({ log }) => log.rings.slice(-1)))
      const isReady = this.#nodes.every(({ log }) => log.isSynchronized)
      return sinceMs !== undefined && isReady && Date.now() - sinceMs >= forMs ? true : undefined
    })
  }

  /** The nodes that have left a ring, ascending. The victim's own log and the loss of the victim do not count. */
  lost(victim?: number): number[] {
    this.expectRunning()
    const rings = this.#except(victim).flatMap(sinceMark)
    const left = new Set(rings.flatMap(ring => ring.left))
    return [...left].filter(node => node !== victim).sort((a, b) => a - b)
  }

  async down(): Promise<void> {
    // The wrapper of a frozen daemon is stopped too, and would outlive the namespaces.
    await Promise.allSettled(this.#nodes.map(({ host }) => this.stop(host.index, 'SIGKILL')))
    for (const { log } of this.#nodes) log.close()
    await this.testbed.down()
  }

  #except(victim: number | undefined): WatchedNode[] {
    return this.#nodes.filter(({ host }) => host.index !== victim)
  }

  /** Reads what is new in the logs. Throws if a daemon has exited by itself. */
  expectRunning(): void {
    for (const { host, engine, log, isStarted } of this.#nodes) {
      log.read()
      if (!isStarted || host.daemon!.running) continue
      const { result, stderr } = host.daemon!
      const lastWords = (stderr || host.log()).trimEnd().split('\n').slice(-5).join('\n')
      throw new Error(`the daemon of node ${host.index} (${engine}) ended with ${result}\n${lastWords}`)
    }
  }

  async #until<T>(what: string, look: () => T | undefined): Promise<T> {
    const limitMs = stepLimitMs(this.#nodes.length)
    const endMs = Date.now() + limitMs
    const lookInTime = () => {
      expectSpareMemory()
      this.expectRunning()
      const value = look()
      if (value !== undefined || Date.now() < endMs) return value
      throw new Error(`no ${what} in ${Math.round(limitMs / 1000)} s\n${this.#lastRings()}`)
    }
    return until(what, Number.POSITIVE_INFINITY, lookInTime, undefined, LOOK_MS)
  }

  /** Describes each node's latest ring, for example "ring 1.9: nodes 1 2; ring 3.5: nodes 3". */
  #lastRings(): string {
    const members = new Map<string, number[]>()
    for (const { host, log } of this.#nodes) {
      const id = log.rings.at(-1)?.id ?? 'none'
      members.set(id, [...(members.get(id) ?? []), host.index])
    }
    return [...members].map(([id, nodes]) => `ring ${id}: nodes ${nodes.join(' ')}`).join('; ')
  }
}

function expectSpareMemory(): void {
  if (spareMegabytes() < 0) throw new Error('this machine has too little memory')
}

function sinceMark({ log, marked }: WatchedNode): InstalledRing[] {
  return log.rings.slice(marked)
}

/**
 * When the last node installed the first ring that all of the lists have. Rings are compared by id, because the log
 * line of a large ring can be too short for its members.
 */
function firstCommonMs(lists: readonly (readonly InstalledRing[])[]): number | undefined {
  const common = lists[0]?.find(({ id }) => lists.every(rings => rings.some(ring => ring.id === id)))
  return common && Math.max(...lists.map(rings => rings.find(ring => ring.id === common.id)!.atMs))
}
