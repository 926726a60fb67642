// Simulates nodes whose components the availability manager starts, monitors and stops, in virtual time. Each node
// executes orders with its own delay; the test makes components crash, hang or refuse. In: a model. Out: running
// components and their assignments. Throws if two units are active for exclusive work, if a component exceeds its
// capacity, or if two replicas of the manager diverge.

import assert from 'node:assert/strict'
import type { AmfModel, ErrorRecovery } from '../../../src/engine/config/amf/model.js'
import {
  type AmfAnswer,
  type AmfCommand,
  AmfManager,
  type AmfOrder,
  amfCommand,
} from '../../../src/failover/manager/manager.js'
import type { AmfOwner, CleanupDoubt } from '../../../src/failover/manager/state.js'
import { hasRule, V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { AmfWork } from './amf-work.js'

/** The outcome of an order: undefined for success, `hangs` for a timeout. */
export type Outcome = 'fails' | 'hangs' | undefined

/** A started component that may still be running. It may act on an assignment before it acknowledges it. */
export interface RunningComponent {
  readonly name: string
  /** Its assignments, keyed by instance and part. */
  readonly work: Map<string, string>
  /** True in maintenance mode: it outlives its lease and its agent. */
  isHeld?: boolean
}

interface WorldNode {
  readonly name: string
  readonly id: number
  /** The process id of the node's agent. */
  pid: number
  /** The current session of the node, or undefined while it is partitioned. */
  session: number | undefined
  readonly running: Map<string, RunningComponent>
  /** The numbers of the orders that the node has started to execute. */
  readonly begun: Set<number>
  /** The earliest time at which the node's next command is delivered. */
  toldUntil: number
  /** The further results of the node's last command, if that reports a successful assignment and is in flight. */
  batch?: { readonly session: number | undefined; readonly others: number[] } | undefined
  /** The time of the node's last heartbeat. */
  aliveAt: number
}

interface Event {
  readonly at: number
  readonly act: () => void
}

/** A partitioned node stops all its components within this time. */
const STOPPED_MS = 4000
/** The stop deadline for nodes that send heartbeats, and the heartbeat interval. */
const ENDS_WITHIN_MS = 3000
const ALIVE_MS = 1300
const HANG_MS = 1000
/** The time of day, in ms since 1970. */
const START = Date.UTC(2026, 0, 1, 3)
/** Replicas are compared at this interval, in commands. */
const COMPARED = 500

export class AmfWorld {
  readonly log: string[] = []
  now = 0
  /** Decides the outcome of each order. */
  outcomeOf: (order: AmfOrder) => Outcome = () => undefined
  /** Decides why a cleanup has failed. */
  doubtOf: () => CleanupDoubt | undefined = () => undefined
  /** How long an order takes, in ms. */
  durationOf: (order: AmfOrder) => number = () => 20
  /** How long it takes until a command is ordered, in ms. */
  delayOf: () => number = () => 0
  /** The fraction of its stop deadline for which a partitioned node keeps running. */
  slowness: () => number = () => 1
  /** True if nodes send heartbeats, from which the other nodes compute deadlines. */
  isWatched = false
  /** Receives a line for every event. */
  tell: (line: string) => void = () => {}
  /** The second replica is restored from a snapshot. */
  readonly #replicas: [AmfManager, AmfManager] = [
    new AmfManager(undefined, assert.fail),
    new AmfManager(undefined, assert.fail),
  ]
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

  constructor(model: AmfModel, level = V0_1_LEVEL) {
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

  /** Applies the command to all replicas, which must return the same result. */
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

  /** Delivers a node's commands in FIFO order, and drops those that would follow its departure. */
  #say(node: WorldNode, command: AmfCommand, done: () => void = () => {}): void {
    const { id: nodeId, pid, session } = node
    if (session === undefined) return
    node.batch = undefined
    const submit = () => {
      if (node.session !== session) return
      const { isDone, isInMaintenance } = this.submit(command, { nodeId, pid })
      if (isDone) done()
      else if (isInMaintenance) this.#after(HANG_MS, submit)
    }
    node.toldUntil = Math.max(node.toldUntil, this.now + this.delayOf())
    if (node.toldUntil === this.now) submit()
    else this.#after(node.toldUntil - this.now, submit)
  }

  say(name: string, command: AmfCommand): void {
    this.#say(this.#find(name), command)
  }

  compare(): void {
    const [first, second] = this.#replicas.map(({ state }) => textOf(state))
    assert.ok(second === first, 'two replicas differ')
  }

  /** Replaces one replica with a copy restored from the other's snapshot. */
  handOver(): void {
    const late = new AmfManager(undefined, assert.fail)
    late.featureLevelChanged(this.#level)
    late.restore(this.#replicas[0].snapshot())
    this.#replicas[0] = this.#replicas[1]
    this.#replicas[1] = late
  }

  /** Passes the manager's decisions to nodes and timers. */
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
        if (this.manager.timers.some(timer => timer.number === number))
          this.submit({ do: 'time', number, isSilent: true })
      })
    }
    this.#isSettling = false
    this.#verify()
  }

  // Nodes.

  /** Joins the named nodes, or all by default, with no components running. */
  join(...names: readonly string[]): void {
    for (const node of names.length === 0 ? this.#nodes : names.map(name => this.#find(name))) {
      this.#end(node)
      node.begun.clear()
      const session = ++this.#sessions
      Object.assign(node, { session, aliveAt: this.now })
      this.tell(`${node.name} joins`)
      const times = this.isWatched ? { endsWithinMs: ENDS_WITHIN_MS } : {}
      const owner = { nodeId: node.id, pid: node.pid }
      const held = node.running.size > 0 && { held: [...node.running.keys()] }
      assert.ok(this.submit({ do: 'join', node: node.name, ...times, ...held }, owner).isDone)
      if (this.isWatched) this.#after(ALIVE_MS, () => this.#stayAlive(node, session))
    }
  }

  #stayAlive(node: WorldNode, session: number): void {
    if (node.session !== session) return
    const { now } = this
    this.#say(node, { do: 'alive', renewsInMemory: true }, () => {
      node.aliveAt = now
    })
    this.#after(ALIVE_MS, () => this.#stayAlive(node, session))
  }

  /** Partitions the nodes. Their components keep running until the node detects the partition. */
  cutOff(...names: readonly string[]): void {
    const lost = names.map(name => this.#find(name)).filter(({ session }) => session !== undefined)
    const owners = lost.map(({ id, pid }) => ({ nodeId: id, pid }))
    for (const node of lost) this.#lose(node, 'is cut off')
    for (const replica of this.#replicas) replica.left(owners)
    this.#settle()
  }

  /** Freezes a node without notifying the other nodes. */
  freeze(name: string): void {
    this.#lose(this.#find(name), 'freezes')
  }

  #lose(node: WorldNode, words: string): void {
    this.tell(`${node.name} ${words}`)
    node.session = undefined
    const components = new Set([...node.running.values()].filter(({ isHeld }) => !isHeld))
    const leftMs = this.isWatched ? node.aliveAt + ENDS_WITHIN_MS - this.now : STOPPED_MS
    this.#after(leftMs * this.slowness(), () => this.#end(node, components))
  }

  /** Kills the agent of a node, together with its components. */
  killAgent(name: string): void {
    const node = this.#find(name)
    this.#end(node)
    this.cutOff(name)
    node.pid = ++this.#pids
  }

  /** Stops the agent of a node cleanly. */
  leave(name: string): void {
    const node = this.#find(name)
    this.#end(node)
    this.#lose(node, 'leaves')
    this.submit({ do: 'leave' }, { nodeId: node.id, pid: node.pid })
  }

  /** Kills all agents. The state is then read from disk. */
  restartAll(): void {
    for (const name of this.nodes) this.killAgent(name)
    this.handOver()
    for (const replica of this.#replicas) replica.restarted()
  }

  #end(node: WorldNode, components: ReadonlySet<RunningComponent> = new Set(node.running.values())): void {
    for (const [name, component] of node.running)
      if (components.has(component) && !component.isHeld) node.running.delete(name)
  }

  // Components.

  /** Crashes a component; its node reports the failure. */
  crash(component: string, recovery: ErrorRecovery = 'no_recommendation'): void {
    const node = this.#nodes.find(({ running }) => running.has(component))
    if (node?.session === undefined) return
    const { isHeld } = node.running.get(component)!
    node.running.delete(component)
    this.#note(`${short(component)} crashes`)
    if (!isHeld) this.#say(node, { do: 'error', component, recovery })
  }

  runningOn(name: string): Map<string, RunningComponent> {
    return this.#find(name).running
  }

  get running(): readonly string[] {
    return this.#nodes.flatMap(({ running }) => [...running.keys()])
  }

  #begin(node: WorldNode, order: AmfOrder): void {
    const { component: name } = order
    if (order.kind === 'instantiate') {
      const work = order.work.map(({ instance, part }) => [`${instance} ${part}`, 'active'] as const)
      // A start after a failed cleanup does not end the earlier workload.
      node.running.set(name, { name, work: new Map([...(node.running.get(name)?.work ?? []), ...work]) })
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
      // The component may have crashed, or been stopped by another order.
      const isDone = outcome === undefined && (isThere || order.kind === 'terminate' || order.kind === 'cleanup')
      if (isDone) this.#finish(node, order, component)
      if (node.session !== session) return
      this.#note(`${wordsOf(order)}${isDone ? '' : ` ${outcome ?? 'fails'}`}`)
      const doubt = order.kind === 'cleanup' && !isDone ? this.doubtOf() : undefined
      if (isDone && order.kind === 'assign' && hasRule(this.#level, 'batchedAnswers'))
        this.#assigned(node, order.number)
      else this.#say(node, { do: 'answer', number: order.number, isDone, doubt })
    })
  }

  /** Adds the result to the previous one while that is in flight, as the agent of a large model does. */
  #assigned(node: WorldNode, number: number): void {
    if (node.batch?.session === node.session && node.toldUntil > this.now) node.batch!.others.push(number)
    else {
      const others: number[] = []
      this.#say(node, { do: 'answer', number, isDone: true, others })
      node.batch = { session: node.session, others }
    }
  }

  /** True if the manager plans to make the component active for this work too. */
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

  /** The active units of the instance: `one`, or `one+two`. */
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

  #verify(): void {
    for (const instance of this.#work.exclusive) {
      const units = this.#unitsOf(instance, 'active')
      assert.ok(units.length <= 1, `${units.join(' and ')} are active for ${instance} at ${this.now} ms`)
    }
  }

  /** Checks that the manager's state matches the nodes once the cluster is stable. */
  checkRest(): void {
    const { components, parts } = this.manager.state!
    const known = [...components].filter(([, { presence }]) => presence === 'instantiated').map(([name]) => name)
    assert.deepEqual([...this.running].sort(), known.sort(), 'the manager does not know what runs')
    const told = this.#nodes.flatMap(({ running }) =>
      [...running.values()].flatMap(({ name, work }) => [...work].map(([key, role]) => `${name} ${key} ${role}`)),
    )
    // Components that run only while active are not notified of other roles.
    const believed = [...parts.values()].filter(({ component, state }) => state !== 'none' && known.includes(component))
    assert.deepEqual(
      told.sort(),
      believed.map(({ component, instance, part, state }) => `${component} ${instance} ${part} ${state}`).sort(),
      'the manager does not know who does what',
    )
  }
}

/**
 * Serializes data for comparison. The order of map entries matters, as decisions may depend on it; that of object keys
 * does not.
 */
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
