// A randomized rolling upgrade on the fake ring: each node's older replica is replaced by a new one, under continuous
// load. In: a seed, and whether faults occur. Out: the violations at the end.

import { Prng } from '../../../src/sim/prng.js'
import type { FakeCpg } from '../library/fake-cpg.js'
import type { Outcome, SimReplica } from './replica-sim.js'
import { UpgradeStage } from './upgrade-stage.js'

/** The turns in one second of replica timeouts. A turn lasts as long as a few messages. */
const TURNS_PER_SECOND = 60
const TURNS = 1500
const SECONDS_TO_SETTLE = 40

export interface UpgradeOptions {
  readonly nodes: number
  /** If true, rings may break at any time. Otherwise replicas are replaced one by one, when all are active. */
  readonly isRough: boolean
  /** The number of nodes that have C daemons. */
  readonly agreed?: number
}

export class UpgradeHistory {
  readonly #stage: UpgradeStage
  readonly trace: string[] = []
  readonly #prng: Prng
  readonly #options: UpgradeOptions
  readonly #submitted: { readonly replica: SimReplica; readonly outcome: Outcome }[] = []
  #turn = 0
  #isWhole = true
  #mayForget = false

  constructor(seed: number, options: UpgradeOptions) {
    this.#prng = new Prng(seed, 'upgrades')
    this.#options = options
    this.#stage = new UpgradeStage(options.nodes, options.agreed)
    for (const id of this.#ids) this.#start(id, false)
    this.#stage.settle()
  }

  get #ids(): readonly number[] {
    return this.#stage.ids
  }

  get #cpg(): FakeCpg {
    return this.#stage.cpg
  }

  get #open(): readonly SimReplica[] {
    return this.#stage.open
  }

  #note(text: string): void {
    this.trace.push(`${this.#turn} ${text}`)
  }

  #start(id: number, isNew: boolean): void {
    this.#mayForget = false
    this.#note(`start ${id} ${isNew ? 'new' : 'old'}`)
    this.#stage.start(id, isNew ? 'new' : 'old')
  }

  #submit(): void {
    const open = this.#open
    const replica = open[this.#prng.int(open.length)]
    if (replica === undefined) return
    const outcome = replica.submit(`${replica.node.id}.${this.#submitted.length}`)
    this.#submitted.push({ replica, outcome })
  }

  #move(): void {
    const cpg = this.#cpg
    for (const replica of this.#open) if (this.#prng.chance(0.7)) replica.pump()
    for (const node of cpg.alive) {
      if (this.#prng.chance(0.7)) cpg.number(node)
      for (let i = this.#prng.int(4); i > 0; i--) cpg.deliver(node)
    }
    if (++this.#turn % TURNS_PER_SECOND === 0) this.#stage.second()
  }

  get #areActive(): boolean {
    return this.#open.length === this.#ids.length && this.#open.every(({ core }) => core.state === 'active')
  }

  /** Stops a process and starts its replacement. An embedded node restarts with it. */
  #replace(id: number, isNew: boolean): void {
    const replica = this.#stage.replica(id)
    if (this.#prng.chance(0.5)) {
      this.#note(`end ${id}`)
      replica.kill()
    } else {
      this.#note(`node ${id} ends`)
      replica.leave()
      // Commands that older replicas have acknowledged may not have reached the others yet.
      if (!this.#options.isRough) this.#stage.settle()
      replica.kill()
      this.#cpg.crash(this.#cpg.nodes.get(id)!)
      this.#cpg.reconfigure([this.#ids.filter(other => other !== id)], n => this.#prng.int(n))
      for (let i = this.#prng.int(100); i > 0; i--) this.#move()
      this.#cpg.start(id)
      this.#cpg.reconfigure([this.#ids], n => this.#prng.int(n))
    }
    for (let i = this.#prng.int(100); i > 0; i--) this.#move()
    this.#start(id, isNew)
  }

  #breakRing(): void {
    const rings: number[][] = [[], []]
    this.#isWhole = this.#prng.chance(0.5)
    for (const id of this.#ids) rings[this.#isWhole ? 0 : this.#prng.int(2)]!.push(id)
    this.#note(`rings ${rings.map(ring => ring.join(' ')).join(' | ')}`)
    this.#cpg.reconfigure(
      rings.filter(ring => ring.length > 0),
      n => this.#prng.int(n),
    )
  }

  /** Injects faults, mostly during the few turns in which the last replicas switch to the new protocol. */
  #disturb(): void {
    const open = this.#open
    const isChanging = this.#stage.outdated.length === 0 && open.some(({ commits }) => !commits)
    if (this.#prng.chance(isChanging ? 0.1 : 0.01)) this.#breakRing()
    if (this.#isWhole && this.#areActive) this.#mayForget = true
    // At most one replica at a time loses its memory.
    if (this.#stage.outdated.length > 0 || !this.#mayForget || !this.#prng.chance(0.01)) return
    const id = this.#ids[this.#prng.int(this.#ids.length)]!
    this.#note(`end ${id}`)
    this.#stage.replica(id).kill()
    for (let i = this.#prng.int(30); i > 0; i--) this.#move()
    this.#start(id, true)
  }

  /** Returns the violations. */
  run(): string[] {
    const { isRough } = this.#options
    for (let i = 0; i < TURNS; i++) {
      this.#move()
      if (this.#prng.chance(0.1)) this.#submit()
      if (isRough) this.#disturb()
      if (this.#isWhole && this.#areActive && this.#prng.chance(0.01)) {
        const old = this.#stage.outdated
        const id = old[this.#prng.int(old.length)]
        // Some are rolled back before the last one is replaced.
        const isBack = old.length > 0 && old.length < this.#ids.length && this.#prng.chance(0.2)
        const upgraded = this.#ids.filter(other => !old.includes(other))
        if (isBack) this.#replace(upgraded[this.#prng.int(upgraded.length)]!, false)
        else if (id !== undefined) this.#replace(id, true)
        else if (isRough) this.#replace(this.#ids[this.#prng.int(this.#ids.length)]!, true)
      }
    }
    return this.#finish()
  }

  #finish(): string[] {
    this.#note('finish')
    this.#cpg.reconfigure([this.#ids])
    const rest = () => {
      for (let second = 0; second < SECONDS_TO_SETTLE; second++) {
        if (!this.#stage.settle()) return
        if (this.#areActive && second > 1) return
        this.#stage.second()
      }
    }
    rest()
    for (const id of this.#stage.outdated) {
      this.#stage.replica(id).kill()
      this.#stage.settle()
      this.#start(id, true)
      rest()
    }
    for (const replica of this.#open) {
      const outcome = replica.submit(`${replica.node.id}.last`)
      this.#submitted.push({ replica, outcome })
    }
    rest()
    return this.#problems
  }

  get #problems(): string[] {
    const { isRough } = this.#options
    const problems: string[] = []
    const lists = new Set(this.#open.map(({ list }) => list.join(' ')))
    if (lists.size !== 1) problems.push(`${lists.size} different states`)
    for (const replica of this.#open) {
      const { core, node } = replica
      if (core.state !== 'active') problems.push(`${node.id} is ${core.state}: ${core.blockingReason?.text}`)
      else if (!replica.commits) problems.push(`${node.id} does as older replicas do`)
    }
    const list = this.#open[0]!.list
    if (new Set(list).size !== list.length) problems.push('a command counts twice')
    const lost = this.#answered.filter(({ isCommitted, id }) => (isCommitted || !isRough) && !list.includes(id))
    if (lost.length > 0) problems.push(`lost: ${lost.map(({ id }) => id).join(' ')}`)
    const refused = this.#submitted.filter(({ replica, outcome }) => replica.open && outcome.state !== 'applied')
    if (!isRough && refused.length > 0) {
      problems.push(`not applied: ${refused.map(({ outcome }) => `${outcome.id} ${outcome.error}`).join(' ')}`)
    }
    return problems
  }

  get #answered(): Outcome[] {
    return this.#submitted.map(({ outcome }) => outcome).filter(({ state }) => state === 'applied')
  }

  get answered(): number {
    return this.#answered.length
  }
}
