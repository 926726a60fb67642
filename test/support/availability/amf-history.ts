// A randomized history for the availability manager: components crash, hang, refuse and start slowly, agents send false
// reports, nodes are partitioned and rejoin, and administrators issue commands. In: a seed. Throws if two units are
// active for exclusive work, if work stays unassigned although a unit could take it, or if a component restarts
// forever.

import assert from 'node:assert/strict'
import { AMF_OPERATIONS } from '../../../src/failover/manager/administration.js'
import { checkAmf } from '../../../src/failover/manager/explanations/problems.js'
import { AmfManager, type AmfOrder } from '../../../src/failover/manager/manager.js'
import { Catalog } from '../../../src/failover/manager/model/catalog.js'
import { FEATURE_LEVEL, V0_1_LEVEL, V0_2_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Prng } from '../../../src/sim/prng.js'
import { randomEdit } from './amf-random-edit.js'
import { reportFitness, withStandbyChecks } from './amf-random-fitness.js'
import { type RandomModel, randomAmfModel } from './amf-random-model.js'
import { AmfWorld, type Outcome } from './amf-world.js'

const FAULTS = 60
const DOUBTS = ['running', 'no_evidence', 'inconclusive', 'never_up'] as const
/** The cluster must be stable after this time. */
const REST_MS = 60_000

/** A permanently broken component: it fails to start, or exits when it is assigned work. */
type Curse = { readonly component: string; readonly kind: AmfOrder['kind'] } | undefined

export class AmfHistory {
  readonly world: AmfWorld
  readonly counts: Record<string, number> = {}
  readonly #prng: Prng
  readonly #site: RandomModel
  readonly #catalog: Catalog
  readonly #curse: Curse
  readonly #level: number

  constructor(seed: number, tell: (line: string) => void = () => {}) {
    const prng = new Prng(seed, 'amf')
    this.#prng = prng
    const site = randomAmfModel(prng, this.hasRetries)
    this.#site = seed % 6 === 0 ? withStandbyChecks(site) : site
    const { model, redundancy, units, work } = this.#site
    this.#catalog = new Catalog(model)
    const level = seed % 3 !== 0 ? V0_1_LEVEL : seed % 4 < 2 ? FEATURE_LEVEL : V0_2_LEVEL
    this.#level = this.hasRetries ? FEATURE_LEVEL : level
    this.world = new AmfWorld(model, this.#level)
    this.world.isWatched = prng.chance(0.5)
    this.world.tell = line => tell(`${(this.world.now / 1000).toFixed(3).padStart(8)} s  ${line}`)
    const { recovery, capability } = this.#catalog.components.values().next().value!.component
    tell(`${redundancy}, units ${units.join(' ')}, work ${work.join(' ')}, ${capability}, ${recovery}`)
    const components = [...this.#catalog.components.keys()]
    const kind = prng.pick(['instantiate', 'assign'] as const)
    this.#curse = prng.chance(0.2) ? { component: prng.pick(components), kind } : undefined
    if (this.#curse !== undefined) tell(`${this.#curse.component} never does what it should: ${kind}`)
  }

  protected get hasRetries(): boolean {
    return false
  }

  /** `look`: called after each fault. */
  run(look: (world: AmfWorld) => void = () => {}): void {
    const { world } = this
    this.#setFaults()
    world.join(...world.nodes.filter(() => this.#prng.chance(0.9)))
    const pauseMs = this.#prng.pick([100, 1000, 5000])
    for (let i = 0; i < FAULTS; i++) {
      if (this.#level >= V0_2_LEVEL && this.#prng.chance(0.2)) this.#change()
      else this.#disturb()
      reportFitness(world, this.#prng)
      world.run(this.#prng.int(pauseMs))
      if (this.#level >= V0_2_LEVEL && i % 10 === 0) this.#monitor(i)
      look(world)
    }
    this.#repair()
    this.#checkRest()
  }

  /** Reports a fence test, which must change no decision, and runs the check on whatever state there is. */
  #monitor(turn: number): void {
    const { manager, nodes } = this.world
    const owner = [...manager.state!.nodes.values()].find(node => node.owner)?.owner
    const command = { do: 'fence-tested', node: nodes[turn % nodes.length]!, result: { problem: `${turn}` } } as const
    if (owner !== undefined) this.world.submit(command, owner)
    for (const { explanation } of checkAmf(AmfManager.contextOf(manager)!).problems) assert.ok(explanation.length > 0)
  }

  #setFaults(): void {
    const prng = this.#prng
    const badness = prng.pick([0, 0.02, 0.1])
    const slowness = prng.pick([20, 200, 2000])
    const delayMs = prng.pick([0, 5, 100])
    const isSticky = prng.chance(0.2)
    this.world.outcomeOf = order => {
      if (this.#isCursed(order)) return 'fails'
      if (this.hasRetries) return prng.chance(order.kind === 'cleanup' ? 0.6 : 3 * badness) ? 'fails' : undefined
      if (order.kind === 'cleanup' && !isSticky) return undefined
      return prng.chance(badness) ? prng.pick<Outcome>(['fails', 'hangs']) : undefined
    }
    if (this.hasRetries) this.world.doubtOf = () => prng.pick(DOUBTS)
    this.world.durationOf = () => prng.int(slowness)
    this.world.delayOf = () => prng.int(delayMs)
    this.world.slowness = prng.float
  }

  #isCursed({ component, kind }: AmfOrder): boolean {
    return this.#curse?.component === component && this.#curse.kind === kind
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  #disturb(): void {
    const { world } = this
    const prng = this.#prng
    const roll = prng.float()
    if (roll < 0.1) {
      this.#count('snapshots')
      world.handOver()
    } else if (roll < 0.35) {
      if (world.running.length === 0) return
      this.#count('crashes')
      world.crash(prng.pick(world.running), prng.chance(0.2) ? 'component_failover' : 'no_recommendation')
    } else if (roll < 0.65) this.#moveNode(prng.pick(world.nodes))
    else if (roll < 0.7) {
      this.#count('majorities lost')
      world.cutOff(...world.nodes)
    } else if (roll < 0.88) this.#administer()
    else if (roll < 0.9) this.#replaceModel()
    else this.#lie()
  }

  #moveNode(node: string): void {
    if (!this.world.isThere(node)) {
      this.#count('returns')
      this.world.join(node)
    } else if (this.world.isWatched && this.#prng.chance(0.3)) {
      this.#count('freezes')
      this.world.freeze(node)
    } else if (this.#prng.chance(0.3)) {
      this.#count('agents killed')
      this.world.killAgent(node)
    } else {
      this.#count('cuts')
      this.world.cutOff(node)
    }
  }

  #administer(): void {
    const { lockable, components } = this.#catalog
    const operation = this.#prng.pick(AMF_OPERATIONS)
    const name = this.#prng.pick([...lockable, ...components.keys()])
    const answer = this.world.submit({ do: 'administer', operation, name })
    this.world.tell(`${operation} ${name}: ${answer.refusal ?? 'done'}`)
    if (answer.isDone) this.#count(operation)
  }

  /** Replaces the model with an equivalent one whose components count as changed. */
  #replaceModel(): void {
    this.#count('other models')
    const { model } = this.#site
    const environment = { MODEL: this.#prng.pick(['one', 'other']) }
    const applications = model.applications.map(application => ({
      ...application,
      groups: application.groups.map(group => ({
        ...group,
        units: group.units.map(unit => ({
          ...unit,
          components: unit.components.map(component => ({ ...component, environment })),
        })),
      })),
    }))
    assert.ok(this.world.submit({ do: 'replace', model: { ...model, applications } }).isDone)
    this.world.tell('another model')
  }

  /** Loads an edited model, or moves an instance to a random unit. */
  #change(): void {
    const prng = this.#prng
    const [name, to] = [prng.pick([...this.#catalog.instances.keys()]), prng.pick(this.#site.units)]
    const isSwap = prng.chance(0.4)
    this.world.tell(isSwap ? `swap ${name} to ${to}` : 'an edited model')
    const { isDone } = this.world.submit(
      isSwap ? { do: 'swap', name, to } : { do: 'replace', model: randomEdit(prng, this.#site.model) },
    )
    if (isDone) this.#count(isSwap ? 'swaps to a target' : 'edited models')
  }

  /** Submits unsolicited or stale commands. */
  #lie(): void {
    this.#count('lies')
    const prng = this.#prng
    const number = prng.int(this.world.manager.state!.lastNumber + 2)
    const component = prng.pick([...this.#catalog.components.keys(), 'safComp=c9'])
    const isOpen = [...this.world.manager.state!.components.values()].some(({ order }) => order?.number === number)
    const isPart = [...this.world.manager.state!.parts.values()].some(({ order }) => order?.number === number)
    this.world.tell(`lies: ${number}, ${component}`)
    if (prng.chance(0.5)) this.world.submit({ do: 'error', component, recovery: 'no_recommendation' })
    // Only the executing node can know the number of an order in progress.
    else if (!isOpen && !isPart) this.world.submit({ do: 'answer', number, isDone: prng.chance(0.5) })
  }

  /** Rejoins all nodes, unlocks everything, and declares disabled entities repaired. */
  #repair(): void {
    const { world } = this
    world.tell('everything is repaired')
    world.outcomeOf = order => (this.#isCursed(order) ? 'fails' : undefined)
    // Keep operations fast, because the restart limits count failures per time window.
    world.durationOf = () => this.#prng.int(100)
    for (const node of world.nodes) if (!world.isThere(node)) world.join(node)
    if (this.#level >= V0_2_LEVEL) {
      assert.ok(world.submit({ do: 'replace', model: this.#site.model }).isDone)
      world.run(REST_MS)
      assert.ok(world.manager.state!.next === undefined, 'the model is never applied')
    }
    reportFitness(world)
    for (const name of this.#catalog.lockable) {
      for (const operation of ['unlock-instantiation', 'unlock'] as const)
        world.submit({ do: 'administer', operation, name })
    }
    world.run(REST_MS)
    for (const name of [...this.#catalog.nodes.keys(), ...this.#catalog.units.keys()])
      world.submit({ do: 'administer', operation: 'repaired', name })
    world.run(REST_MS)
    world.run(REST_MS)
  }

  #checkRest(): void {
    const { world } = this
    world.log.length = 0
    world.run(REST_MS)
    assert.deepEqual(world.log.slice(0, 10), [], 'it does not come to rest')
    world.compare()
    world.checkRest()
    const { units, activeWith, standbyWith, work } = this.#site
    const cursed = this.#unitsLostBy(this.#curse)
    const active = work.filter(name => world.activeUnits(name) !== '')
    const standby = work.filter(name => world.standbyUnits(name) !== '')
    const able = units.length - cursed
    assert.ok(active.length >= activeWith(able), `only ${active.join(' ') || 'nothing'} is done by ${able} units`)
    assert.ok(standby.length >= standbyWith(able), `only ${standby.join(' ') || 'nothing'} has a standby`)
  }

  /** Counts the units that a broken component disables, including the others on its node if repair is manual. */
  #unitsLostBy(curse: Curse): number {
    if (curse === undefined) return 0
    const { units, nodes, components } = this.#catalog
    const { nodeDn } = units.get(components.get(curse.component)!.unitDn)!
    return nodes.get(nodeDn)!.isRepaired ? 1 : [...units.values()].filter(unit => unit.nodeDn === nodeDn).length
  }
}

/** Most cleanups fail, so that starts continue on their nodes, in every redundancy model. */
export class RetryHistory extends AmfHistory {
  protected override get hasRetries(): boolean {
    return true
  }
}
