// A randomized history of maintenance mode: it begins and ends while nodes leave, crash, lose power and are fenced, and
// reports are late or lost. In: a seed. Throws if a service runs twice, if it is started, stopped or fenced for in the
// mode, or if the manager does not know what runs afterwards.

import assert from 'node:assert/strict'
import type { ManagerContext } from '../../../src/failover/manager/context.js'
import { needsFence } from '../../../src/failover/manager/fencing.js'
import { AmfManager } from '../../../src/failover/manager/manager.js'
import { FEATURE_LEVEL, V0_2_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Prng } from '../../../src/sim/prng.js'
import { readModel } from './amf-models.js'
import { AmfWorld } from './amf-world.js'

const STEPS = 120
const SERVICES = ['web', 'db']
const CLUSTER = 'safAmfCluster=cluster'
const COMPONENTS = 'component = disk {\nrun = /bin/disk\n}\ncomponent = server {\nrun = /bin/server\n}'

export class MaintenanceHistory {
  readonly world: AmfWorld
  readonly counts: Record<string, number> = {}
  readonly #prng: Prng
  /** The phases in which a node has reported since it joined. */
  readonly #reported = new Map<string, Set<number>>()

  constructor(seed: number, tell: (line: string) => void = () => {}) {
    const prng = new Prng(seed, 'maintenance')
    this.#prng = prng
    const services = SERVICES.map(
      name => `service = ${name} {\nnodes = ${prng.pick(['n1 n2 n3', 'n2 n1'])}\n${COMPONENTS}\n}\n`,
    )
    const nodes = ['n1', 'n2', 'n3'].map(
      name => `node = ${name} {\n${prng.chance(0.4) ? 'fence = /bin/fence' : ''}\n}\n`,
    )
    const world = new AmfWorld(
      readModel(['fencing = none\n', ...services, ...nodes].join('')),
      seed % 2 === 0 ? FEATURE_LEVEL : V0_2_LEVEL,
    )
    this.world = world
    world.tell = line => tell(`${world.now} ms  ${line}`)
    world.isWatched = prng.chance(0.5)
    world.slowness = prng.float
    world.delayOf = () => prng.int(100)
    world.durationOf = () => prng.int(200)
    world.outcomeOf = ({ component, kind }) => {
      assert.equal(this.#phaseOf(component), undefined, `${kind} of ${component} in maintenance mode`)
      return undefined
    }
  }

  get #context(): ManagerContext {
    return AmfManager.contextOf(this.world.manager)!
  }

  #phaseOf(dn: string): string | undefined {
    return this.#context.state.maintenance?.get(dn.slice(dn.indexOf('safSg=')))?.phase
  }

  run(): void {
    const { world } = this
    world.join()
    for (let i = 0; i < STEPS; i++) {
      this.#disturb(this.#prng.pick(world.nodes))
      for (const node of world.nodes) if (this.#prng.chance(0.6)) this.#actAsAgent(node)
      world.run(this.#prng.pick([0, 0, 50, 500, 6000]))
      this.#checkHeld()
    }
    for (const node of world.nodes) if (!world.isThere(node)) this.#join(node)
    world.submit({ do: 'maintenance', name: CLUSTER, isOn: false })
    for (const node of world.nodes) this.#actAsAgent(node)
    world.run(40_000)
    assert.equal(this.#context.state.maintenance, undefined, 'the mode does not end')
    this.#checkHeld()
    world.compare()
    world.checkRest()
    for (const name of SERVICES) assert.notEqual(world.activeUnits(name), '', `${name} does not run`)
  }

  #count(what: string): void {
    this.world.tell(what)
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  #join(node: string): void {
    this.#reported.delete(node)
    this.world.join(node)
  }

  #disturb(node: string): void {
    const { world } = this
    const prng = this.#prng
    const roll = prng.float()
    const service = prng.pick(SERVICES)
    if (roll < 0.3) {
      const isOn = prng.chance(0.5)
      const { isDone } = world.submit({ do: 'maintenance', name: prng.pick([CLUSTER, `safApp=${service}`]), isOn })
      if (isDone) this.#count(isOn ? 'maintenance on' : 'maintenance off')
    } else if (roll < 0.33) world.handOver()
    else if (roll < 0.36) {
      this.#count('stops of all nodes')
      world.restartAll()
    } else if (roll < 0.42) {
      world.submit({ do: 'administer', operation: 'swap', name: `safSi=${service},safApp=${service}` })
    } else if (roll < 0.5) {
      if (world.running.length > 0)
        world.crash(prng.pick(world.running), prng.pick(['no_recommendation', 'node_failover'] as const))
    } else if (world.isThere(node)) {
      if (prng.chance(0.4)) world[prng.pick(['leave', 'cutOff', 'killAgent'] as const)](node)
    } else if (prng.chance(0.8)) this.#join(node)
    else {
      world.runningOn(node).clear()
      if (prng.chance(0.5) && world.submit({ do: 'confirm-down', node }).isDone) this.#count('confirm-down')
    }
  }

  #actAsAgent(node: string): void {
    const { world } = this
    if (!world.isThere(node)) return
    const reported = this.#reported.get(node) ?? new Set()
    this.#reported.set(node, reported)
    for (const [group, { number, phase, waiting }] of this.#context.state.maintenance ?? []) {
      if (reported.has(number) || !waiting.includes(`safAmfNode=${node}`)) continue
      reported.add(number)
      const own = [...world.runningOn(node).values()].filter(({ name }) => name.endsWith(group))
      for (const component of own) component.isHeld = phase !== 'ending'
      if (own.length > 0) this.#count(phase === 'ending' ? 'adoptions' : 'holds')
      world.say(node, { do: 'maintained', group, number, running: own.map(({ name }) => name) })
    }
    for (const other of world.nodes) if (needsFence(this.#context, `safAmfNode=${other}`)) this.#fence(node, other)
  }

  #fence(from: string, node: string): void {
    const { world } = this
    const phases = this.#context.unitsOn(`safAmfNode=${node}`).map(({ dn }) => this.#phaseOf(dn) ?? 'ending')
    assert.ok(phases.includes('ending'), `${node} is fenced in maintenance mode`)
    const { claim } = world.submit({ do: 'fence', node }, this.#context.state.nodes.get(`safAmfNode=${from}`)!.owner)
    if (claim === undefined) return
    const isDone = this.#prng.chance(0.7)
    if (isDone) world.runningOn(node).clear()
    this.#count('fences')
    world.submit({ do: 'fenced', number: claim, isDone })
  }

  #checkHeld(): void {
    for (const { name, isHeld } of this.world.nodes.flatMap(node => [...this.world.runningOn(node).values()])) {
      if (isHeld) {
        const isKnown = this.#context.state.components.get(name)!.presence === 'instantiated'
        assert.ok(
          isKnown && this.#context.isComponentHeld(name),
          `${name} runs without a lease, unknown to the manager`,
        )
      } else assert.notEqual(this.#phaseOf(name), 'on', `the mode has begun, but the guard would stop ${name}`)
    }
  }
}
