// A history of programs that share locks, maps and queues, each on a node of its own, while their rings break and
// merge, nodes die and come back empty, and now and then all of them stop at once. Everything happens in virtual time,
// and every choice follows from the seed. In: a seed. Out: what was done. Throws when a promise of docs/sharing.md is
// broken.

import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { LockInfo } from '../../../src/library/coordination/locks/api.js'
import { lockServiceOf } from '../../../src/library/coordination/locks/api.js'
import { LockKind } from '../../../src/library/coordination/locks/state.js'
import { mapServiceOf, openMap } from '../../../src/library/coordination/maps/api.js'
import { jobsOf, openQueue } from '../../../src/library/coordination/queues/api.js'
import { ClusterError } from '../../../src/library/core/errors.js'
import type { ClusterHandle } from '../../../src/library/core/handle.js'
import { Prng } from '../../../src/sim/prng.js'
import { FakeCpg } from '../library/fake-cpg.js'
import type { ListedNodes } from '../library/listed-nodes.js'
import { QuickCluster } from '../library/quick-cluster.js'
import { VirtualTime } from '../library/virtual-time.js'
import { SharedJobs } from './shared-jobs.js'
import { SharedRegisters } from './shared-registers.js'
import { SharedResource } from './shared-resource.js'

const STEPS = 400
/** Share of steps with a fault; the seed chooses. */
const FAULT_RATES = [0.005, 0.015, 0.04] as const
const LOCKS = ['a', 'b'] as const
/** Programs that only look hold it together. */
const SHARED_LOCK = 'b'
const LEAD = 'lead'
const KEYS = ['x', 'y'] as const
const QUEUE = 'jobs'
/** A map of the programs that run. */
const PRESENCE = 'present'
/** In this virtual time, everything has to come to its end once all is repaired. */
const REPAIR_MS = 300_000
const REPAIR_STEP_MS = 50
const CUT_OFF_STEP_MS = 250
/** In this time, the voters are those of the configuration. */
const VOTERS_MS = 5000
/** One of them may lose its memory, also while another one is added or removed. */
const FEWEST_VOTERS = 3
/** How long a program is cut off: until it has lost what it held, and until its commands wait no longer. */
const CUT_OFF_MS = [2000, 15_000] as const

/** A step takes one of these. */
const STEP_MS = [0, 0, 1, 1, 1, 2, 5, 20] as const

/** What a program does, again and again. */
type Act = 'lock' | 'elect' | 'list' | 'read' | 'change' | 'count' | 'announce' | 'put' | 'take'
const ACTS: Readonly<Record<string, readonly Act[]>> = {
  locks: ['lock', 'elect', 'lock', 'list'],
  maps: ['read', 'change', 'count', 'announce'],
  queues: ['put', 'take', 'take'],
}

/** A lock, or a lead. */
interface Held {
  readonly name: string
  readonly signal: AbortSignal
}

export class SharingHistory {
  readonly counts = { granted: 0, refused: 0, answered: 0, jobs: 0, stops: 0 }
  readonly #tell: (line: string) => void
  readonly #prng: Prng
  readonly #time = new VirtualTime()
  readonly #cpg = new FakeCpg()
  readonly #nodes: readonly number[]
  readonly #services: readonly string[]
  readonly #isAgreedOnly: boolean
  readonly #faultRate: number
  /** The configuration changes. */
  readonly #hasFewVoters: boolean
  #listed: ListedNodes
  #programs: QuickCluster[] = []
  /** They have had a state since they began. */
  readonly #settled = new Set<QuickCluster>()
  #isOver = false
  /** Acts that programs have not finished. */
  readonly #running = new Map<QuickCluster, number>()
  readonly #held = new Map<QuickCluster, Map<Held, number>>()
  /** Fences of those that hold a lock alone. */
  readonly #exclusive = new Set<number>()
  /** Numbers of programs. */
  readonly #programsOf = new Map<ClusterHandle, number>()
  readonly #resources = new Map<string, SharedResource>()
  #registers = new SharedRegisters()
  readonly #jobs = new SharedJobs()
  /** Programs that wait for their next moment. */
  #pausing: (() => void)[] = []
  #failure: unknown

  /** `tell` gets a line for each fault. */
  constructor(seed: number, tell: (line: string) => void = () => {}) {
    this.#tell = line => tell(`${this.#time.now} ms: ${line}`)
    const prng = new Prng(seed, 'sharing')
    this.#prng = prng
    const count = prng.pick([3, 3, 3, 4, 5])
    this.#nodes = Array.from({ length: count }, (_, i) => i + 1)
    const services = Object.keys(ACTS)
    this.#services = prng.chance(0.2) ? services : [prng.pick(services)]
    this.#isAgreedOnly = prng.chance(0.3)
    this.#faultRate = prng.pick(FAULT_RATES)
    this.#hasFewVoters = count > FEWEST_VOTERS && prng.chance(0.5)
    this.#listed = Object.fromEntries(this.#nodes.map(node => [node, undefined]))
  }

  async run(): Promise<void> {
    this.#time.install()
    // Programs get many errors here, and nobody reads where they come from.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    try {
      this.#beginAll()
      await this.#untilSettled()
      for (let i = 0; i < STEPS; i++) {
        if (this.#prng.chance(this.#faultRate)) await this.#fail()
        await this.#step()
      }
      if (this.#prng.chance(0.5)) {
        // The clients finish without a quorum, so no later release makes up for one that was dropped.
        this.#isOver = true
        await this.#cutOff()
      }
      await this.#repair()
    } finally {
      this.#time.uninstall()
      Error.stackTraceLimit = stackTraceLimit
    }
  }

  // Nodes and their programs.

  #beginAll(): void {
    this.#programs = this.#nodes.map(node => this.#start(node))
    this.#cpg.reconfigure([this.#nodes])
  }

  #start(node: number): QuickCluster {
    const program = new QuickCluster(this.#cpg, node, {
      nodes: this.#nodes,
      listed: this.#listed,
      isAgreedOnly: this.#isAgreedOnly,
    })
    this.#programsOf.set(program.handle, this.#programsOf.size + 1)
    this.#open(program).then(
      () => {
        this.#tell(`node ${program.nodeId} has the state`)
        this.#settled.add(program)
      },
      () => {},
    )
    for (const service of this.#services) for (const act of ACTS[service]!) this.#repeat(program, act)
    return program
  }

  /** Resolves when it has the state of all services. */
  async #open({ handle, node }: QuickCluster): Promise<void> {
    const [locks, maps, jobs] = [lockServiceOf(handle), mapServiceOf(handle), jobsOf(handle)]
    const opened = {
      locks: () => locks.list(LockKind.LOCK),
      maps: () => maps.table(),
      queues: () => jobs.replica.sync(),
    }
    for (const service of this.#services) {
      for (;;) {
        try {
          await opened[service as keyof typeof opened]()
          break
        } catch (error) {
          if (!(error instanceof ClusterError) || !node.alive) throw error
          await this.#pause()
        }
      }
    }
  }

  #crash(program: QuickCluster): void {
    this.#tell(`node ${program.nodeId} dies`)
    this.#cpg.crash(program.node)
    this.#settled.delete(program)
    // Some programs hear of it and go on; others are frozen, and do not.
    if (this.#prng.chance(0.5)) program.end(new ClusterError(2, 'the node has gone'))
  }

  async #fail(): Promise<void> {
    const prng = this.#prng
    if (this.#hasFewVoters && prng.chance(0.2)) {
      this.#relist()
      return
    }
    const roll = prng.float()
    if (roll < 0.03) this.#stopAll()
    else if (roll < 0.13) await this.#cutOff()
    else if (roll < 0.3) await this.#replaceOne()
    else {
      const sides: number[][] = [[], [], []]
      for (const node of this.#nodes) sides[prng.int(prng.chance(0.5) ? 2 : 3)]!.push(node)
      this.#form(prng.chance(0.4) ? [this.#nodes] : sides)
    }
  }

  /** The configuration says anew which nodes keep what is shared. Some nodes may read it later. */
  #relist(): void {
    const prng = this.#prng
    const voters = new Set(this.#nodes)
    while (voters.size > FEWEST_VOTERS && prng.chance(0.7)) voters.delete(prng.pick([...voters]))
    this.#tell(`voters: ${[...voters].join(' ')}`)
    this.#listed = Object.fromEntries(this.#nodes.map(node => [node, voters.has(node) ? 'yes' : 'no']))
    for (const { listed } of this.#programs) if (prng.chance(0.8)) listed.reload(this.#listed)
  }

  /** A majority keeps its memory. */
  async #replaceOne(): Promise<void> {
    const prng = this.#prng
    // While voters change, more nodes have to remember than there may be.
    if (this.#hasFewVoters) await this.#settleVoters()
    const at = prng.int(this.#programs.length)
    const dying = this.#programs[at]!
    const blank = this.#programs.filter(program => program === dying || !this.#settled.has(program))
    if (2 * blank.length >= (this.#hasFewVoters ? FEWEST_VOTERS + 1 : this.#nodes.length)) return
    this.#crash(dying)
    this.#programs[at] = this.#start(dying.nodeId)
    this.#form([this.#nodes])
  }

  async #settleVoters(): Promise<void> {
    this.#form([this.#nodes])
    const until = this.#time.now + VOTERS_MS
    while (this.#time.now < until) await this.#calmStep(CUT_OFF_STEP_MS)
  }

  /** Some messages of the old rings reach only some nodes. */
  #form(rings: readonly (readonly number[])[]): void {
    this.#tell(`rings: ${rings.map(nodes => nodes.join(' ')).join(', ')}`)
    this.#cpg.reconfigure(rings, bound => this.#prng.int(bound))
  }

  /** A program that is alone knows soon that others may have what it held. */
  async #cutOff(): Promise<void> {
    const prng = this.#prng
    const alone = prng.chance(0.5) ? this.#programs : [prng.pick(this.#programs)]
    const others = this.#programs.filter(program => !alone.includes(program))
    this.#form([...alone.map(({ nodeId }) => [nodeId]), others.map(({ nodeId }) => nodeId)])
    const until = this.#time.now + prng.pick(CUT_OFF_MS)
    while (this.#time.now < until) await this.#calmStep(CUT_OFF_STEP_MS)
    for (const program of alone) {
      for (const [{ name, signal }] of this.#heldBy(program)) {
        assert.ok(signal.aborted, `a program that is cut off believes to hold ${name}`)
      }
    }
  }

  /** Everything that was in the memory of nodes is gone. Fences and what is outside are not. */
  #stopAll(): void {
    this.counts.stops++
    for (const program of this.#programs) this.#crash(program)
    this.#registers.judge()
    this.#registers = new SharedRegisters()
    this.#jobs.forget()
    // Machines need some time to start.
    this.#time.advance(1000)
    this.#beginAll()
  }

  // Time.

  async #step(): Promise<void> {
    const prng = this.#prng
    for (let i = prng.int(6); i >= 0; i--) {
      const node = prng.pick(this.#cpg.alive)
      for (let n = prng.int(4); n > 0; n--) this.#cpg.number(node)
      for (let n = prng.int(30); n > 0; n--) this.#cpg.deliver(node)
    }
    for (const program of this.#programs) if (prng.chance(0.7)) program.service(n => prng.int(n))
    const pausing = this.#pausing
    this.#pausing = []
    for (const go of pausing) {
      if (prng.chance(0.3)) go()
      else this.#pausing.push(go)
    }
    this.#time.advance(prng.pick(STEP_MS))
    await nextTurn()
    if (this.#failure !== undefined) throw this.#failure
  }

  /** All that there is to do is done. */
  async #calmStep(ms = REPAIR_STEP_MS): Promise<void> {
    this.#cpg.settle()
    for (const program of this.#programs) program.service(() => 1000)
    for (const go of this.#pausing.splice(0)) go()
    this.#time.advance(ms)
    await nextTurn()
    if (this.#failure !== undefined) throw this.#failure
  }

  async #until(isDone: () => boolean, words: string): Promise<void> {
    const limit = this.#time.now + REPAIR_MS
    while (!isDone()) {
      assert.ok(this.#time.now < limit, words)
      await this.#calmStep()
    }
  }

  #untilSettled(): Promise<void> {
    return this.#until(() => this.#settled.size === this.#nodes.length, 'the services do not begin')
  }

  #pause(): Promise<void> {
    return new Promise(resolve => this.#pausing.push(resolve))
  }

  // What programs do.

  async #repeat(program: QuickCluster, act: Act): Promise<void> {
    const acts: Readonly<Record<Act, () => Promise<void>>> = {
      lock: () => this.#lock(program),
      elect: () => this.#elect(program),
      list: () => this.#list(program),
      announce: () => this.#announce(program),
      read: () => this.#registers.read(program.handle, this.#prng.pick(KEYS)),
      change: () => this.#registers.change(program.handle, this.#prng.pick(KEYS), this.#prng),
      count: () => this.#registers.count(program.handle, this.#prng.pick(KEYS)),
      put: () => this.#jobs.put(openQueue(program.handle, QUEUE)),
      take: () => this.#jobs.work(openQueue(program.handle, QUEUE), this.#prng, () => this.#pause()),
    }
    this.#running.set(program, (this.#running.get(program) ?? 0) + 1)
    while (!this.#isOver && program.node.alive) {
      await this.#pause()
      try {
        await acts[act]()
      } catch (error) {
        if (!(error instanceof ClusterError)) this.#failure ??= error
      }
    }
    this.#running.set(program, this.#running.get(program)! - 1)
  }

  async #lock(program: QuickCluster): Promise<void> {
    const prng = this.#prng
    const name = prng.pick(LOCKS)
    const isShared = name === SHARED_LOCK && prng.chance(0.5)
    const lock = await lockServiceOf(program.handle).lock(name, {
      shared: isShared,
      ...(prng.chance(0.3) && { waitMs: prng.int(200) }),
      ...(prng.chance(0.3) && { ttlMs: 1 + prng.int(300) }),
    })
    await this.#use(program, name, lock, lock.fence, isShared)
    if (prng.chance(0.2)) await lock.renew()
    await this.#giveBack(program, lock, () => lock.release())
  }

  async #elect(program: QuickCluster): Promise<void> {
    const lead = await lockServiceOf(program.handle).elect(LEAD, this.#prng.chance(0.3) ? { waitMs: 50 } : {})
    await this.#use(program, LEAD, lead, lead.term, false)
    await this.#giveBack(program, lead, () => lead.resign())
  }

  /** A program that has lost it, and does not know or does not look, goes on. */
  async #use(program: QuickCluster, name: string, holder: Held, fence: number, isShared: boolean): Promise<void> {
    this.counts.granted++
    this.#heldBy(program).set(holder, fence)
    if (!isShared) this.#exclusive.add(fence)
    const resource = this.#resourceOf(name)
    for (let i = this.#prng.int(6); i > 0; i--) {
      if (!(isShared ? resource.read(fence, holder) : resource.write(fence, holder))) this.counts.refused++
      await this.#pause()
    }
  }

  #giveBack(program: QuickCluster, holder: Held, end: () => Promise<void>): Promise<void> {
    this.#heldBy(program).delete(holder)
    return end()
  }

  #heldBy(program: QuickCluster): Map<Held, number> {
    const held = this.#held.get(program) ?? new Map<Held, number>()
    this.#held.set(program, held)
    return held
  }

  #resourceOf(name: string): SharedResource {
    const resource = this.#resources.get(name) ?? new SharedResource(name)
    this.#resources.set(name, resource)
    return resource
  }

  /** What a program believes to hold, the others know. */
  async #list(program: QuickCluster): Promise<void> {
    const before = [...this.#heldBy(program)]
    const infos = await this.#allLocks(program.handle)
    const fences = new Set(infos.flatMap(({ holders }) => holders.map(({ fence }) => fence)))
    for (const { name, holders } of infos) {
      const isAlone = name !== SHARED_LOCK || holders.some(({ fence }) => this.#exclusive.has(fence))
      assert.ok(holders.length <= 1 || !isAlone, `${holders.length} programs hold ${name}`)
    }
    for (const [holder, fence] of before) {
      if (holder.signal.aborted || !this.#heldBy(program).has(holder)) continue
      assert.ok(fences.has(fence), `a program believes to hold ${holder.name} with fence ${fence}`)
    }
  }

  async #allLocks(handle: ClusterHandle): Promise<readonly LockInfo[]> {
    const locks = lockServiceOf(handle)
    return [...(await locks.list(LockKind.LOCK)), ...(await locks.list(LockKind.ELECTION))]
  }

  /** An entry that ends with its program. */
  async #announce({ handle }: QuickCluster): Promise<void> {
    const at = this.#programsOf.get(handle)!
    await openMap<number>(handle, PRESENCE).set(`${at}`, at, { ephemeral: true })
  }

  // The end.

  async #repair(): Promise<void> {
    this.#cpg.reconfigure([this.#nodes])
    await this.#untilSettled()
    this.#isOver = true
    const [program] = this.#programs as [QuickCluster]
    const isIdle = () => this.#programs.every(program => this.#running.get(program) === 0)
    await this.#until(isIdle, 'programs wait for ever')
    // The majority may have been missing for so long that nobody waits for it at first.
    await this.#finished(this.#open(program))
    await this.#finished(this.#judge(program.handle))
    this.#registers.judge()
    this.counts.answered += this.#registers.answered
    this.counts.jobs += this.#jobs.done
  }

  async #judge(handle: ClusterHandle): Promise<void> {
    if (this.#services.includes('locks')) {
      assert.deepEqual(await this.#allLocks(handle), [], 'something stays locked')
      await this.#judgeFences(handle)
    }
    if (this.#services.includes('maps')) {
      for (const key of KEYS) await this.#registers.read(handle, key)
      const present = new Set(this.#programs.map(program => this.#programsOf.get(program.handle)))
      for (const at of (await openMap<number>(handle, PRESENCE).entries()).values()) {
        assert.ok(present.has(at), `the entry of program ${at} has outlived it`)
      }
    }
    if (this.#services.includes('queues')) await this.#jobs.finish(openQueue(handle, QUEUE))
  }

  /** Whoever gets a lock now can use what it protects. */
  async #judgeFences(handle: ClusterHandle): Promise<void> {
    const locks = lockServiceOf(handle)
    for (const name of LOCKS) {
      const lock = await locks.lock(name)
      assert.ok(this.#resourceOf(name).write(lock.fence, lock), `fence ${lock.fence} is lower than an earlier one`)
      await lock.release()
    }
  }

  async #finished(work: Promise<void>): Promise<void> {
    let isDone = false
    work.catch(error => {
      this.#failure ??= error
    })
    work
      .finally(() => {
        isDone = true
      })
      .catch(() => {})
    await this.#until(() => isDone, 'the services do not answer')
  }
}
