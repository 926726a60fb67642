// Nodes with programs that the availability manager starts, watches and stops, in virtual time. Each node does what is
// ordered of it, in its own time; programs crash, hang and refuse as a test wants. In: a model. Out: what runs where,
// and who does which work. Throws when two units do work at once that one should do, when a component gets work that it
// cannot take, and when two replicas of the manager differ.

import assert from 'node:assert/strict'
import type { AmfModel, ErrorRecovery } from '../../../src/engine/config/amf/model.js'
import {
  type AmfAnswer,
  type AmfCommand,
  AmfManager,
  type AmfOrder,
  amfCommand,
} from '../../../src/library/availability/manager/manager.js'
import { type AmfOwner, FAILOVER_LEVEL } from '../../../src/library/availability/manager/state.js'
import { AmfWork } from './amf-work.js'

/** What becomes of an order; undefined: it is done. `hangs`: the time for it runs out. */
export type Outcome = 'fails' | 'hangs' | undefined

/** A component that was started, and perhaps not ended. It may work for what it was told before it has answered. */
export interface RunningComponent {
  readonly name: string
  /** By instance and part. */
  readonly work: Map<string, string>
}

interface WorldNode {
  readonly name: string
  readonly id: number
  /** Of the program that takes its orders. */
  pid: number
  /** Since it has joined. Undefined: the others do not hear it. */
  session: number | undefined
  readonly running: Map<string, RunningComponent>
  /** Numbers of orders that it has seen. */
  readonly begun: Set<number>
  /** Its next command is not ordered before. */
  toldUntil: number
  /** When it has last said that it is alive. */
  aliveAt: number
}

interface Event {
  readonly at: number
  readonly act: () => void
}

/** A node that is cut off has stopped everything by then. */
const STOPPED_MS = 4000
/** The same for nodes that say that they are alive, and how often they do. */
const ENDS_WITHIN_MS = 3000
const ALIVE_MS = 1300
const HANG_MS = 1000
/** The time of day, in ms since 1970. */
const START = Date.UTC(2026, 0, 1, 3)
/** Replicas are compared after as many commands. */
const COMPARED = 500

export class AmfWorld {
  readonly log: string[] = []
  now = 0
  /** What happens to an order. */
  outcomeOf: (order: AmfOrder) => Outcome = () => undefined
  /** How long an order takes, in ms. */
  durationOf: (order: AmfOrder) => number = () => 20
  /** How long it takes until a command is ordered, in ms. */
  delayOf: () => number = () => 0
  /** How much of the time that it has a node uses that is cut off, and goes on until it has noticed that. */
  slowness: () => number = () => 1
  /** Nodes say that they are alive, and the others count from that. */
  isWatched = false
  /** Hears of everything that happens. */
  tell: (line: string) => void = () => {}
  /** The second one has its state from a snapshot. */
  readonly #replicas: [AmfManager, AmfManager] = [new AmfManager(), new AmfManager()]
  readonly #level: number
  readonly #work = new AmfWork()
  readonly #nodes: readonly WorldNode[]
  /** Numbers of timers that run. */
  readonly #timers = new Set<number>()
  #events: Event[] = []
  #isSettling = false
  #commands = 0
  #pids = 100
  #sessions = 0

  constructor(model: AmfModel, level = FAILOVER_LEVEL) {
    this.#level = level
    for (const replica of this.#replicas) replica.featureLevelChanged(level)
    this.#nodes = model.nodes.map(({ name }, at) => ({
      name,
      id: at + 1,
      pid: at + 1,
      session: undefined,
      running: new Map(),
      begun: new Set(),
      toldUntil: 0,
      aliveAt: 0,
    }))
    assert.ok(this.submit({ do: 'load', model }).isDone)
  }

  get manager(): AmfManager {
    return this.#replicas[0]
  }

  get nodes(): readonly string[] {
    return this.#nodes.map(({ name }) => name)
  }

  isThere(name: string): boolean {
    return this.#find(name).session !== undefined
  }

  #find(name: string): WorldNode {
    return this.#nodes.find(node => node.name === name)!
  }

  // Time.

  #after(ms: number, act: () => void): void {
    const event = { at: this.now + ms, act }
    const next = this.#events.findIndex(({ at }) => at > event.at)
    this.#events.splice(next < 0 ? this.#events.length : next, 0, event)
  }

  run(ms: number): void {
    const until = this.now + ms
    for (let next = this.#events[0]; next !== undefined && next.at <= until; next = this.#events[0]) {
      this.#events.shift()
      this.now = next.at
      next.act()
    }
    this.now = until
  }

  #note(line: string): void {
    this.log.push(line)
    this.tell(line)
  }

  // Commands.

  /** All replicas get it, and answer the same. */
  submit(command: AmfCommand, owner: AmfOwner = { nodeId: 1, pid: 0 }): AmfAnswer {
    if (command.do === 'load' || command.do === 'replace') this.#work.learn(command.model)
    const bytes = amfCommand(command, START + this.now)
    const [answer, other] = this.#replicas.map(replica => replica.apply(bytes, owner))
    assert.deepEqual(answer, other, 'two replicas answer differently')
    if (command.do === 'alive') return answer!
    if (++this.#commands % COMPARED === 0) this.compare()
    this.#settle()
    return answer!
  }

  /** What a node says comes in its order, and never if others have heard before that it has gone. */
  #say(node: WorldNode, command: AmfCommand, done: () => void = () => {}): void {
    const { id: nodeId, pid, session } = node
    if (session === undefined) return
    const submit = () => {
      if (node.session === session && this.submit(command, { nodeId, pid }).isDone) done()
    }
    node.toldUntil = Math.max(node.toldUntil, this.now + this.delayOf())
    if (node.toldUntil === this.now) submit()
    else this.#after(node.toldUntil - this.now, submit)
  }

  compare(): void {
    const [first, second] = this.#replicas.map(({ state }) => textOf(state))
    assert.ok(second === first, 'two replicas differ')
  }

  /** A replica gets the state from the other one, and goes on with it. */
  handOver(): void {
    const late = new AmfManager()
    late.featureLevelChanged(this.#level)
    late.restore(this.#replicas[0].snapshot())
    this.#replicas[0] = this.#replicas[1]
    this.#replicas[1] = late
  }

  /** Nodes and timers see what the manager has decided. */
  #settle(): void {
    if (this.#isSettling) return
    this.#isSettling = true
    for (let isNew = true; isNew; ) {
      isNew = false
      for (const [at, node] of [...this.#nodes.entries()].reverse()) {
        if (node.session === undefined) continue
        for (const order of this.#replicas[at % 2]!.ordersOf({ nodeId: node.id, pid: node.pid })) {
          if (node.begun.has(order.number)) continue
          node.begun.add(order.number)
          this.#begin(node, order)
          isNew = true
        }
      }
    }
    for (const { number, ms } of this.manager.timers) {
      if (this.#timers.has(number)) continue
      this.#timers.add(number)
      this.#after(ms, () => {
        if (this.manager.timers.some(timer => timer.number === number)) this.submit({ do: 'time', number })
      })
    }
    this.#isSettling = false
    this.#judge()
  }

  // Nodes.

  /** All of them, or some. Nothing runs there any more. */
  join(...names: readonly string[]): void {
    for (const node of names.length === 0 ? this.#nodes : names.map(name => this.#find(name))) {
      node.running.clear()
      node.begun.clear()
      const session = ++this.#sessions
      Object.assign(node, { session, aliveAt: this.now })
      this.tell(`${node.name} joins`)
      const times = this.isWatched ? { endsWithinMs: ENDS_WITHIN_MS } : {}
      const owner = { nodeId: node.id, pid: node.pid }
      assert.ok(this.submit({ do: 'join', node: node.name, ...times }, owner).isDone)
      if (this.isWatched) this.#after(ALIVE_MS, () => this.#stayAlive(node, session))
    }
  }

  #stayAlive(node: WorldNode, session: number): void {
    if (node.session !== session) return
    const { now } = this
    this.#say(node, { do: 'alive' }, () => {
      node.aliveAt = now
    })
    this.#after(ALIVE_MS, () => this.#stayAlive(node, session))
  }

  /** The others hear no more of it. Its components go on until it has noticed that. */
  cutOff(...names: readonly string[]): void {
    const lost = names.map(name => this.#find(name)).filter(({ session }) => session !== undefined)
    const owners = lost.map(({ id, pid }) => ({ nodeId: id, pid }))
    for (const node of lost) this.#lose(node, 'is cut off')
    for (const replica of this.#replicas) replica.left(owners)
    this.#settle()
  }

  /** Nothing happens there any more, and the others are not told. */
  freeze(name: string): void {
    this.#lose(this.#find(name), 'freezes')
  }

  #lose(node: WorldNode, words: string): void {
    this.tell(`${node.name} ${words}`)
    node.session = undefined
    const components = new Set(node.running.values())
    const leftMs = this.isWatched ? node.aliveAt + ENDS_WITHIN_MS - this.now : STOPPED_MS
    this.#after(leftMs * this.slowness(), () => this.#end(node, components))
  }

  /** The program that takes the orders of a node ends, and its components with it. */
  killAgent(name: string): void {
    const node = this.#find(name)
    node.running.clear()
    this.cutOff(name)
    node.pid = ++this.#pids
  }

  #end(node: WorldNode, components: ReadonlySet<RunningComponent>): void {
    for (const [name, component] of node.running) if (components.has(component)) node.running.delete(name)
  }

  // Components.

  /** It ends by itself, and its node tells. */
  crash(component: string, recovery: ErrorRecovery = 'no_recommendation'): void {
    const node = this.#nodes.find(({ running }) => running.has(component))
    if (node?.session === undefined) return
    node.running.delete(component)
    this.#note(`${short(component)} crashes`)
    this.#say(node, { do: 'error', component, recovery })
  }

  get running(): readonly string[] {
    return this.#nodes.flatMap(({ running }) => [...running.keys()])
  }

  #begin(node: WorldNode, order: AmfOrder): void {
    const { component: name } = order
    if (order.kind === 'instantiate') {
      const work = order.work.map(({ instance, part }) => [`${instance} ${part}`, 'active'] as const)
      node.running.set(name, { name, work: new Map(work) })
    }
    const component = node.running.get(name)
    if (order.kind === 'assign' && component !== undefined) {
      this.#work.check(component, order, node.running, key => this.#isToBeActive(name, key))
      if (order.to === 'active') component.work.set(`${order.instance} ${order.part}`, 'active')
    }
    const { session } = node
    const outcome = this.outcomeOf(order)
    this.#after(outcome === 'hangs' ? HANG_MS : this.durationOf(order), () => {
      const isThere = node.running.get(name) === component && component !== undefined
      // It may have crashed, or another order has ended it.
      const isDone = outcome === undefined && (isThere || order.kind === 'terminate' || order.kind === 'cleanup')
      if (isDone) this.#finish(node, order, component)
      if (node.session !== session) return
      this.#note(`${wordsOf(order)}${isDone ? '' : ` ${outcome ?? 'fails'}`}`)
      this.#say(node, { do: 'answer', number: order.number, isDone })
    })
  }

  /** Work of a component for which it is to become active, too. */
  #isToBeActive(component: string, key: string): boolean {
    const plans = [...this.manager.state!.plans.values()].flat()
    return plans.some(
      ({ role, unit, instance }) =>
        role === 'active' && component.includes(`,safSu=${unit},`) && key.startsWith(`safSi=${instance},`),
    )
  }

  #finish(node: WorldNode, order: AmfOrder, component: RunningComponent | undefined): void {
    if (order.kind === 'terminate' || order.kind === 'cleanup') {
      if (node.running.get(order.component) === component) node.running.delete(order.component)
    } else if (order.kind === 'assign') {
      const key = `${order.instance} ${order.part}`
      if (order.to === 'none') component?.work.delete(key)
      else component?.work.set(key, order.to)
    }
  }

  /** Who does it: `one`, or `one+two`. */
  activeUnits(instance: string): string {
    return this.#unitsOf(instance, 'active').join('+')
  }

  standbyUnits(instance: string): string {
    return this.#unitsOf(instance, 'standby').join('+')
  }

  #unitsOf(instance: string, role: string): readonly string[] {
    return this.#work.unitsOf(
      this.#nodes.flatMap(({ running }) => [...running.values()]),
      instance,
      role,
    )
  }

  #judge(): void {
    for (const instance of this.#work.exclusive) {
      const units = this.#unitsOf(instance, 'active')
      assert.ok(units.length <= 1, `${units.join(' and ')} are active for ${instance} at ${this.now} ms`)
    }
  }

  /** When nothing happens any more, the manager knows what there is. */
  judgeRest(): void {
    const { components, parts } = this.manager.state!
    const known = [...components].filter(([, { presence }]) => presence === 'instantiated').map(([name]) => name)
    assert.deepEqual([...this.running].sort(), known.sort(), 'the manager does not know what runs')
    const told = this.#nodes.flatMap(({ running }) =>
      [...running.values()].flatMap(({ name, work }) => [...work].map(([key, role]) => `${name} ${key} ${role}`)),
    )
    // Those that run only while they are active are not told of anything else.
    const believed = [...parts.values()].filter(({ component, state }) => state !== 'none' && known.includes(component))
    assert.deepEqual(
      told.sort(),
      believed.map(({ component, instance, part, state }) => `${component} ${instance} ${part} ${state}`).sort(),
      'the manager does not know who does what',
    )
  }
}

/** Equal for equal data: maps in their order, which decisions may follow, and objects in any. */
function textOf(data: unknown): string {
  return JSON.stringify(data, (_, value: unknown) => {
    if (value instanceof Map) return [...value]
    if (value === null || typeof value !== 'object' || Array.isArray(value)) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  })
}

function wordsOf(order: AmfOrder): string {
  const name = short(order.component)
  return order.kind === 'assign'
    ? `${name} ${order.part} ${order.isGraceful ? 'gracefully ' : ''}${order.to}`
    : `${name} ${order.kind}`
}

/** `one/web`: unit and component. */
function short(component: string): string {
  const [, name, unit] = /^safComp=([^,]+),safSu=([^,]+)/.exec(component)!
  return `${unit}/${name}`
}
