// Nodes with a primary component on idealised rings. In: partitions, restarts and turns. Out: which nodes serve; it
// throws if two rings are primary, a service serves outside the primary, or an acknowledged write is lost.

import assert from 'node:assert/strict'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Prng } from '../../../src/sim/prng.js'
import { SafeBus } from '../../../src/sim/replicas/bus.js'
import { DirectReportNetwork } from '../../../src/sim/replicas/direct-reports.js'
import { copyOf, NodeDisks, PrimaryNode } from './node.js'

/** The slowest disk writes in one of four turns, so none is still at work after this many. */
const QUIET_TURNS = 60
const TURNS_MAX = 20_000
/** Just over a second, within which the replicas repeat their direct reports in order. */
const REPORT_TICKS = 5
export const NODE_IDS = [1, 2, 3, 4, 5, 6, 7]

export class PrimaryCluster {
  readonly nodes = new Map<number, PrimaryNode>()
  readonly disks = new Map<number, NodeDisks | undefined>()
  /** The process groups that deliver nothing: 0 for the voting, 1 and 2 for the logs. */
  stalledGroups: readonly number[] = []
  frozenNodes: readonly number[] = []
  /** The nodes whose logs are frozen, while another of their processes still votes. */
  frozenLogs: readonly number[] = []
  /** The highest level that the nodes support which start from now on. */
  level = FEATURE_LEVEL
  /** False while the nodes may belong to independent primaries. */
  isChecked = true
  readonly #usesDirectReports: boolean
  readonly #prng: Prng
  readonly #buses: readonly SafeBus[]
  readonly #acknowledged: (readonly string[])[] = [[], []]
  #sides: readonly (readonly number[])[] = []
  #serial = 0
  #ticks = 0
  #failure: unknown

  /** Starts the nodes of a partition, such as '12|345'. */
  constructor(
    sides: string,
    { seed = 1, hasDisks = true, hasKey = true, level = FEATURE_LEVEL, usesDirectReports = false } = {},
  ) {
    this.#usesDirectReports = usesDirectReports
    this.#prng = new Prng(seed, 'primary')
    this.#buses = [0, 1, 2].map(
      () =>
        new SafeBus(this.#prng, NODE_IDS.length, usesDirectReports ? new DirectReportNetwork(this.#prng) : undefined),
    )
    this.level = level
    for (const id of NODE_IDS) this.disks.set(id, hasDisks ? new NodeDisks(this.#prng) : undefined)
    for (const id of sides.replaceAll('|', '')) this.start(Number(id), hasKey)
    this.partition(sides)
  }

  /** The node joins a ring at the next `partition`. */
  start(nodeId: number, hasKey = true, groups = hasKey ? [0, 1, 2] : [1, 2], hasOtherFolder = false): this {
    const node = new PrimaryNode({
      nodeId,
      pid: ++this.#serial,
      prng: this.#prng,
      disks: this.disks.get(nodeId),
      hasKey,
      hasOtherFolder,
      level: this.level,
    })
    this.nodes.set(nodeId, node)
    if (this.#usesDirectReports) for (const { replica } of node.logs) replica.useDirectReceipts()
    for (const bus of this.#buses) bus.hosts[nodeId - 1]!.isUp = true
    return this.join(nodeId, groups)
  }

  join(nodeId: number, groups: readonly number[]): this {
    for (const i of groups) this.#buses[i]!.join(this.#buses[i]!.hosts[nodeId - 1]!, this.nodes.get(nodeId)!.parts[i]!)
    return this
  }

  kill(nodeId: number): this {
    this.nodes.delete(nodeId)
    for (const disk of this.disks.get(nodeId)?.logs ?? []) disk.crash(true)
    for (const bus of this.#buses) bus.crash(bus.hosts[nodeId - 1]!)
    return this
  }

  restart(nodeId: number, hasKey = true): this {
    return this.kill(nodeId).start(nodeId, hasKey).partition()
  }

  replaceDisks(nodeId: number): this {
    this.kill(nodeId).disks.set(nodeId, new NodeDisks(this.#prng))
    return this.start(nodeId)
  }

  /** Restarts nodes at other ids, all at once. */
  move(moves: readonly (readonly [from: number, to: number])[]): this {
    const disks = moves.map(([from]) => this.kill(from).disks.get(from))
    for (const [i, [, to]] of moves.entries()) {
      this.disks.set(to, disks[i])
      this.start(to)
    }
    return this
  }

  /** Copies the disks of a node during a restart. The copy does not start yet. */
  clone(original: number, nodeId: number): this {
    this.disks.set(nodeId, copyOf(this.kill(original).disks.get(original)!, this.#prng))
    return this.start(original)
  }

  /** Lets this much time pass at once. */
  age(elapsedMs: number): this {
    for (const { voting } of this.#running) voting.tick(false, elapsedMs)
    return this.settle(0)
  }

  /** Stops these nodes cleanly, at the same time. */
  stop(...ids: readonly number[]): this {
    const leavers = new Set(ids.map(id => this.nodes.get(id)!))
    for (const { voting } of leavers) voting.resign()
    for (let turn = 0; leavers.size > 0; turn++) {
      assert(turn < TURNS_MAX, 'a handover does not end')
      if (!this.#turn() && turn % QUIET_TURNS === 0) this.#tick()
      for (const node of leavers) {
        if (
          (node.voting.isChanging && node.voting.isPrimary()) ||
          node.logs.some(({ replica }) => replica.handover === 'busy')
        )
          continue
        leavers.delete(node)
        this.kill(node.nodeId).partition()
      }
    }
    return this
  }

  /** Forms a ring of the running nodes of each side. Nodes that no side names are alone. */
  partition(sides?: string): this {
    this.#sides = sides?.split('|').map(side => [...side].map(Number)) ?? this.#sides
    for (const bus of this.#buses) bus.reform(this.rings.map(side => side.map(id => bus.hosts[id - 1]!)))
    return this
  }

  get rings(): readonly (readonly number[])[] {
    const alone = [...this.nodes.keys()].filter(id => !this.#sides.flat().includes(id)).map(id => [id])
    return [...this.#sides.map(side => side.filter(id => this.nodes.has(id))), ...alone].filter(side => side.length > 0)
  }

  run(turns: number): this {
    for (let turn = 0; turn < turns; turn++) this.#turn()
    return this
  }

  /** Runs until nothing happens, and then for this many quarters of a second. */
  settle(ticks = 1): this {
    for (let turn = 0, quiet = 0, left = ticks; quiet < QUIET_TURNS || left > 0; turn++) {
      assert(turn < TURNS_MAX, 'the nodes do not settle')
      if (quiet === QUIET_TURNS) {
        this.#tick()
        left--
      }
      quiet = this.#turn() || quiet === QUIET_TURNS ? 0 : quiet + 1
    }
    return this
  }

  /** Submits a write to each log on the first node of each ring. */
  write(acknowledged: (ring: string) => void = () => {}): this {
    for (const ring of this.rings) {
      const node = ring.map(id => this.nodes.get(id)!).find(({ hasOtherFolder }) => !hasOtherFolder)
      for (const [index, { replica }] of node?.logs.entries() ?? []) {
        const done = (state: readonly string[]): void => {
          this.#checkWrite(index, state)
          acknowledged(ring.join(''))
        }
        replica.submit(Buffer.from(`${++this.#serial}`), done, () => {})
      }
    }
    return this
  }

  /** The rings in which both logs acknowledge a write, such as '345'. */
  serving(ticks = 1): string {
    const rings: string[] = []
    this.settle(ticks)
      .write(ring => rings.push(ring))
      .settle(this.#usesDirectReports ? REPORT_TICKS : 0)
    if (this.isChecked) {
      const primaries = this.rings.filter(([id]) => this.nodes.get(id!)!.voting.isPrimary()).map(ring => ring.join(''))
      assert(primaries.length <= 1, `two primaries: ${primaries}`)
      for (const ring of rings) assert.equal(ring, primaries[0], `${ring} serves outside the primary`)
    }
    return rings
      .filter((ring, i) => rings.indexOf(ring) < i)
      .sort()
      .join('|')
  }

  /** Acknowledgements on different nodes may overtake each other, so either state may be the longer one. */
  #checkWrite(index: number, state: readonly string[]): void {
    if (!this.isChecked) return
    const known = this.#acknowledged[index]!
    const at = known.findIndex((write, i) => i < state.length && state[i] !== write)
    // Locks commit in memory, and report when they may have lost something.
    const isReported = index === 1 && state.lastIndexOf('recovered') >= at - 1
    if (at >= 0 && !isReported) this.#failure ??= new Error(`log ${index} has lost a write: ${known} became ${state}`)
    if (at >= 0 || state.length > known.length) this.#acknowledged[index] = state
  }

  #tick(): void {
    this.#ticks++
    for (const node of this.#running)
      for (const [i, part] of node.parts.entries())
        if (!this.stalledGroups.includes(i) && !this.#isFrozen(node, i)) part.tick(this.#ticks)
  }

  #isFrozen({ nodeId }: PrimaryNode, group: number): boolean {
    return this.frozenNodes.includes(nodeId) || (group > 0 && this.frozenLogs.includes(nodeId))
  }

  get #running(): readonly PrimaryNode[] {
    return [...this.nodes.values()].filter(({ nodeId }) => !this.frozenNodes.includes(nodeId))
  }

  /** Returns false if no message has moved. */
  #turn(): boolean {
    let steps = 0
    for (const [i, bus] of this.#buses.entries()) {
      for (const node of this.stalledGroups.includes(i) ? [] : this.nodes.values()) {
        const host = bus.hosts[node.nodeId - 1]!
        const part = i === 0 ? node : node.logs[i - 1]!
        if (this.#prng.chance(0.25)) continue
        while (bus.receive(host) || bus.tell(host)) steps++
        if (this.#isFrozen(node, i)) continue
        for (const event of part.inbox.splice(0)) part.handle(event)
        for (let bytes = part.take(); bytes !== undefined; bytes = part.take()) bus.send(host, part, bytes)
        while (bus.number(host)) steps++
      }
    }
    for (const node of this.#running) node.writeDisks()
    if (this.#failure !== undefined) throw this.#failure
    return steps > 0
  }
}
