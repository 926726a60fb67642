// One random history of token pacing. A node writes continuously, and a fault begins while the token is paced. The
// same history runs again without pacing, for comparison.

import assert from 'node:assert/strict'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../src/engine/totem/parameters.js'
import { Prng } from '../../../src/sim/prng.js'
import { Application } from './application.js'
import { RingThread } from './ring-thread.js'
import { World } from './world.js'

export const FAULTS = [
  ...['none', 'slow disk', 'uneven disk', 'hung disk', 'busy application'],
  ...['second writer', 'reader', 'switch', 'loss', 'crash'],
] as const
const TOTEM = { ...DEFAULT_TOTEM_PARAMETERS, repeatsEarly: true, parksToken: true }
/** The fault lasts as long as this many writes take on the disk and the network. */
const FAULT_WRITES = 200
const SETTLE_MS = 30_000
/** With pacing, at least this share of the writes without it is acknowledged during the fault. */
const WRITES_SHARE_MIN = 0.8

export function planOf(seed: number) {
  const prng = new Prng(seed, 'plan')
  const nodes = prng.pick([3, 3, 4, 5])
  const [writer = 0, victim = 0] = prng.shuffled(Array.from({ length: nodes }, (_, i) => i))
  const times = {
    hopMs: prng.pick([0.05, 0.1, 0.2, 0.5]),
    diskMs: prng.pick([0.3, 1, 3]),
    thinkMs: prng.pick([0.02, 0.3]),
  }
  return {
    seed,
    nodes,
    writer,
    victim,
    ...times,
    fault: FAULTS[seed % FAULTS.length]!,
    afterWrites: 20 + prng.int(100),
  }
}

class History {
  readonly #plan: ReturnType<typeof planOf>
  readonly #world: World
  readonly #threads: RingThread[]
  readonly #applications: Application[]
  readonly #acknowledged: number[] = []
  #submitted = 0
  #isOver = false
  #loss = 0

  constructor(plan: ReturnType<typeof planOf>, isPaced: boolean) {
    const world = new World(plan.seed)
    const ids = Array.from({ length: plan.nodes }, (_, i) => i + 1)
    const send = (from: number, to: number, bytes: Uint8Array): void => {
      if (from !== to && world.prng.chance(this.#loss)) return
      world.after(from === to ? 0 : plan.hopMs, () => {
        const thread = this.#threads[to - 1]!
        thread.turn(() => thread.node.receive(world.now, bytes, 0, bytes.length, `host${from}`))
      })
    }
    this.#plan = plan
    this.#world = world
    this.#threads = ids.map(id => new RingThread(world, id, { ids, totem: TOTEM, send }))
    this.#applications = this.#threads.map(thread => new Application(world, thread, ids))
    for (const { pacer } of this.#threads) pacer.isEnabled = isPaced
    for (const each of this.#applications) each.diskMs = () => plan.diskMs * (0.9 + 0.2 * world.prng.float())
  }

  run() {
    const { writer, afterWrites, nodes, hopMs, diskMs, fault } = this.#plan
    const faultMs = FAULT_WRITES * (diskMs + 2 * nodes * hopMs)
    const ringOf = () => this.#threads[writer]!.node.membership.ring.seq
    this.#await('the replicas', () => this.#applications.every(({ replica }) => replica.established.length === nodes))
    this.#write(this.#applications[writer]!, () => this.#plan.thinkMs)
    this.#await('the first writes', () => this.#acknowledged.length >= afterWrites)
    const ring = ringOf()
    this.#world.after(this.#world.prng.float() * diskMs, () => this.#beginFault(faultMs))
    this.#world.runUntil(() => false, faultMs)
    const writes = this.#acknowledged.length - afterWrites
    this.#isOver = true
    const living = this.#applications.filter((_, i) => !this.#threads[i]!.isDead)
    this.#await('the last write', () => living.every(({ applied }) => applied.length === this.#submitted))
    for (const { applied } of living) assert.deepEqual(applied, living[0]!.applied)
    assert.deepEqual(living[0]!.applied.toSorted(), this.#acknowledged.toSorted())
    if (fault !== 'crash') assert.equal(ringOf(), ring, 'the ring has changed')
    return { writes, pacedWrites: Math.max(...this.#threads.map(({ pacer }) => pacer.counts.writes)) }
  }

  #await(what: string, isDone: () => boolean): void {
    assert.ok(this.#world.runUntil(isDone, SETTLE_MS), `gave up waiting for ${what}`)
  }

  #write(application: Application, pauseMs: () => number): void {
    if (this.#isOver) return
    const number = ++this.#submitted
    const acknowledge = (): void => {
      const { committed } = application.replica.logProgress
      const copies = this.#applications.filter(({ disk }) => (disk.lastEntry?.index ?? 0) >= committed).length
      assert.ok(2 * copies > this.#plan.nodes, `write ${number} is acknowledged with ${copies} copies`)
      this.#acknowledged.push(number)
      application.after(pauseMs(), () => this.#write(application, pauseMs))
    }
    application.replica.submit(Buffer.from(`${number}`), acknowledge, assert.ifError)
  }

  #read(application: Application, pauseMs: () => number): void {
    const { length } = this.#acknowledged
    application.replica.read(() => {
      assert.ok(application.applied.length >= length, 'a read is stale')
      if (!this.#isOver) application.after(pauseMs(), () => this.#read(application, pauseMs))
    }, assert.ifError)
  }

  #beginFault(faultMs: number): void {
    const { fault, victim, diskMs } = this.#plan
    const { prng, now } = this.#world
    const [application, thread] = [this.#applications[victim]!, this.#threads[victim]!]
    const pauseMs = (): number => faultMs / 7
    if (fault === 'slow disk') application.diskMs = () => 4 * diskMs
    else if (fault === 'uneven disk') application.diskMs = () => prng.exponential(diskMs)
    else if (fault === 'hung disk') application.diskMs = () => faultMs
    else if (fault === 'busy application') application.busyUntil = now + faultMs
    else if (fault === 'second writer') this.#write(application, pauseMs)
    else if (fault === 'reader') this.#read(application, pauseMs)
    else if (fault === 'switch') thread.pacer.isEnabled = false
    else if (fault === 'loss') this.#loss = 0.01
    else if (fault === 'crash') thread.isDead = true
  }
}

/** Throws if a guarantee is broken. Returns the number of paced writes. */
export function checkPacing(seed: number): number {
  const plan = planOf(seed)
  const [paced, plain] = [new History(plan, true).run(), new History(plan, false).run()]
  assert.equal(plain.pacedWrites, 0)
  // With these faults, the number of writes depends on which packet is lost.
  if (plan.fault !== 'loss' && plan.fault !== 'crash')
    assert.ok(paced.writes >= WRITES_SHARE_MIN * plain.writes, `${paced.writes} writes instead of ${plain.writes}`)
  return paced.pacedWrites
}
