// The faults of a history. Each resolves when it is repaired, and several may overlap. Stops and kills leave a majority
// with its state, unless that is on disk or all nodes stop.

import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { SimulatedProcess } from '../../simulation/scheduler.js'
import type { Host } from './deployment.js'
import type { FaultName } from './setup.js'
import type { Stage } from './stage.js'

/** With three voters, one may lose its memory even while another is added or removed. */
const FEWEST_VOTERS = 3
/** In this time, the voters become those of the configuration. */
const VOTERS_MS = 5000
/** The share of the faults of whole nodes that start at a protocol event. */
const TRIGGERED = 0.6
/** Longer than any documented wait. */
const HANG_MS = 120_000
const REPEATS_MAX = 12
/** The grants for which delayed datagrams wait at most, until one goes to their sender. */
const GRANTS_AWAITED = 6
const CLOCK_ERRORS_MS = [-3_600_000, -20_000, -2000, 2000, 20_000, 3_600_000] as const
const WALL_RATES = [1, 1, 0.9, 0.999, 1.001, 1.1] as const
/** The tolerance of an ordinary quartz. */
const MONOTONIC_DRIFT = 100e-6

export class Faults {
  readonly #stage: Stage
  readonly #stoppedAll: () => void
  /** Hosts that a fault is restarting. */
  readonly #restarting = new Set<Host>()
  #partitions = 0
  #losses = 0
  #active = 0

  /** `stoppedAll` is called when all replicas have stopped. */
  constructor(stage: Stage, stoppedAll: () => void) {
    this.#stage = stage
    this.#stoppedAll = stoppedAll
  }

  /** Some faults do nothing if their host is not in the right condition. */
  async inject(name?: FaultName): Promise<void> {
    const { prng, setup, deployment } = this.#stage
    const isLikely = (share: number): boolean =>
      setup.engine !== undefined && (setup.engine.isTargeted || prng.chance(share))
    const atEvent = isLikely(TRIGGERED) ? await this.#stage.nextEvent() : undefined
    const host = atEvent !== undefined && isLikely(0.7) ? atEvent : prng.pick(deployment.hosts)
    this.maybeStepClock()
    if (setup.changesVoters && prng.chance(0.3)) this.#changeVoters()
    const faults: Readonly<Record<FaultName, () => Promise<void>>> = {
      block: () => this.#block(host.client?.process),
      blockReplica: () => this.#block(host.keeper?.process),
      blockInRingChange: () => this.#blockInRingChange(host),
      blockInRestart: () => this.#blockInRestart(host),
      overflow: () => (setup.kind === 'server' && prng.chance(0.4) ? this.#overflowClient(host) : this.#overflow(host)),
      freeze: () => this.#freeze(host),
      suspend: () => (`${setup.services}` === 'maps' ? this.#suspend(host) : this.#freeze(host)),
      partition: () => (isLikely(0.6) ? this.#cutRing(host) : this.#partition()),
      kill: () => this.#restart(host, () => this.#kill(host)),
      rollingRestart: () => this.#rollingRestart(),
      stopAll: () => this.#stopAll(),
      stopMajority: () => this.#stopAllBut(host),
      blockRepeatedly: () => this.#repeatedly([300, 3000, 7000], 150_000, ms => this.#block(host.client?.process, ms)),
      hang: () => this.#block(host.client?.process, HANG_MS),
      pauseRepeatedly: () => this.#repeatedly([100, 400, setup.tokenMs], 20_000, ms => this.#freeze(host, ms)),
      loss: () => this.#losePackets(),
      restartMajority: () => this.#restartMajority(),
      wipe: () => this.#restart(host, () => this.#wipe(host)),
      finalize: () => this.#finalize(host),
      addDirectory: () => this.#addDirectory(),
      omitDirectory: () => this.#restart(host, () => this.#omitDirectory(host, this.#durationMs())),
      loseRingIdFile: () => this.#restart(host, () => this.#loseRingIdFile(host)),
      strayRun: () => this.#strayRun(host),
      closeAll: () => this.#closeAll(),
    }
    if (deployment.hosts.some(({ suspendedUntil }) => suspendedUntil > this.#stage.now)) this.#stage.isTimeExact = false
    this.#active++
    await faults[name ?? prng.pick(setup.faults)]()
    this.#active--
  }

  /** To be called before the first host starts. */
  setClocks(): void {
    const { prng, setup, deployment } = this.#stage
    if (!setup.hasWrongClocks) return
    for (const host of deployment.hosts) host.monotonicRate = prng.between(1, 1 + MONOTONIC_DRIFT)
    for (const host of this.#wrongClockHosts) {
      if (prng.chance(0.5)) this.#stepClock(host)
      host.wallRate = prng.pick(WALL_RATES)
      if (host.wallRate !== 1)
        this.#stage.fault('drifting clocks', `node ${host.nodeId} has clock rate ${host.wallRate}`)
    }
  }

  get #wrongClockHosts(): readonly Host[] {
    const { setup, deployment } = this.#stage
    return deployment.hosts.filter(({ nodeId }) => nodeId === (setup.wrongClockNode ?? nodeId))
  }

  maybeStepClock(): void {
    const { prng, setup } = this.#stage
    if (setup.hasWrongClocks && prng.chance(0.5)) this.#stepClock(prng.pick(this.#wrongClockHosts))
  }

  #stepClock(host: Host): void {
    const ms = this.#stage.prng.pick(CLOCK_ERRORS_MS)
    this.#stage.fault('clock steps', `the clock of node ${host.nodeId} steps by ${ms} ms`)
    host.clockStartMs += ms
  }

  /**
   * Picks a duration: too short to notice, beyond the ring's timeouts, near the lease, beyond it, or beyond the call
   * timeout.
   */
  #durationMs(): number {
    const { prng, setup } = this.#stage
    const { tokenMs, leaseMs } = setup
    const ms = prng.pick([30, tokenMs / 2, 3 * tokenMs, leaseMs - 2000, leaseMs + 2000, 2 * leaseMs + 8000])
    return Math.ceil(ms * prng.between(1, 1.4))
  }

  async #lasting(ms: number, repair: () => void): Promise<void> {
    const { deployment, scheduler } = this.#stage
    deployment.review()
    await scheduler.sleep(ms)
    repair()
    deployment.review()
    this.#stage.burst()
  }

  async #block(process: SimulatedProcess | undefined, ms = this.#durationMs()): Promise<void> {
    const { scheduler, prng } = this.#stage
    if (process === undefined || process.isBlocked) return
    this.#stage.fault('blocks', `process ${process.pid} blocks for ${ms} ms`)
    scheduler.block(process)
    await this.#lasting(ms, () => scheduler.unblock(process, prng.chance(0.7)))
  }

  /** Repeats a fault of about one of these durations, with gaps of one to three times as long. */
  async #repeatedly(
    durationsMs: readonly number[],
    totalMs: number,
    fault: (ms: number) => Promise<void>,
  ): Promise<void> {
    const { prng, scheduler } = this.#stage
    const ms = Math.ceil(prng.pick(durationsMs) * prng.between(0.8, 1.3))
    const gapMs = Math.ceil(ms * prng.between(1, 3))
    for (let left = Math.min(REPEATS_MAX, totalMs / (ms + gapMs)); left > 0; left--) {
      await fault(ms)
      await scheduler.sleep(gapMs)
    }
  }

  /** Another node leaves the ring and returns, so the replicas vote without the blocked one. */
  async #blockInRingChange(host: Host): Promise<void> {
    const { prng, setup, deployment } = this.#stage
    const other = prng.pick(deployment.hosts.filter(other => other !== host))
    await Promise.all([this.#block(host.client?.process), this.#split([[other.nodeId]], prng.int(setup.tokenMs))])
  }

  async #blockInRestart(host: Host): Promise<void> {
    const { prng, deployment } = this.#stage
    const other = prng.pick(deployment.hosts.filter(other => other !== host))
    const stop = (): Promise<void> => (prng.chance(0.5) ? this.#kill(other) : deployment.stop(other))
    await Promise.all([this.#block(host.keeper?.process), this.#restart(other, stop)])
  }

  async #overflow(host: Host): Promise<void> {
    const { keeper, daemon } = host
    if (keeper === undefined || keeper.process.isBlocked || !(await this.#canForget(host))) return
    if (host.keeper !== keeper || keeper.process.isBlocked) return
    const blocking = this.#block(keeper.process)
    this.#stage.fault('overflows', `the event queue of process ${keeper.process.pid} overflows`)
    daemon!.overflow(keeper.process)
    this.#stage.deployment.settle(keeper)
    await blocking
  }

  async #overflowClient({ client }: Host): Promise<void> {
    if (client === undefined || client.process.isBlocked) return
    const blocking = this.#block(client.process)
    this.#stage.fault('overflows', `the socket of ${client.name} is full`)
    this.#stage.deployment.sockets.overflow(client.process)
    await blocking
  }

  /** An embedded node freezes with its process. */
  async #freeze({ daemon, client, nodeId }: Host, durationMs?: number): Promise<void> {
    const { deployment, setup } = this.#stage
    if (daemon === undefined || daemon.isFrozen) return
    // The application of a real engine must not resume before it.
    if (setup.engine !== undefined && client?.process.isBlocked !== false) return
    const ms = durationMs ?? this.#durationMs()
    this.#stage.fault('freezes', `node ${nodeId} freezes for ${ms} ms`)
    deployment.ring.setFrozen(daemon, true)
    const blocking = setup.kind === 'embedded' ? this.#block(client?.process, ms) : undefined
    await Promise.all([blocking, this.#lasting(ms, () => deployment.ring.setFrozen(daemon, false))])
  }

  /** Suspends the host's monotonic clocks until the other nodes notice. Only fencing protects locks then. */
  async #suspend(host: Host): Promise<void> {
    const { deployment, scheduler, setup } = this.#stage
    const { daemon, client, keeper, nodeId } = host
    if (client === undefined || keeper === undefined || this.#active > 1) return
    if (deployment.disturbed.holds || !deployment.isSettled) return
    const processes = [...new Set([client.process, keeper.process])]
    const ms = 3 * setup.tokenMs + this.#durationMs()
    this.#stage.fault('suspensions', `the host of node ${nodeId} is suspended for ${ms} ms`)
    deployment.ring.setFrozen(daemon!, true)
    host.suspendedUntil = scheduler.now + ms + setup.tokenMs + setup.consensusMs
    for (const process of processes) scheduler.holdClock(process, ms)
    const blocks = processes.map(process => this.#block(process, ms))
    await Promise.all([...blocks, this.#lasting(ms, () => deployment.ring.setFrozen(daemon!, false))])
  }

  #partition(): Promise<void> {
    const { prng, setup } = this.#stage
    const sides: number[][] = [[], [], []]
    for (const node of setup.nodes) sides[prng.int(prng.chance(0.7) ? 2 : 3)]!.push(node)
    return this.#split(sides, this.#durationMs())
  }

  /**
   * Partitions a minority of neighbours in the ring, among which the token still moves. It starts at the host, or at
   * the representative, where the token of an idle ring rests.
   */
  #cutRing(host: Host): Promise<void> {
    const { prng, deployment, setup } = this.#stage
    const place = deployment.hosts.indexOf(host)
    const first = prng.chance(0.75) ? 0 : place
    const order = [...setup.nodes.slice(first), ...setup.nodes.slice(0, first)]
    let size = 1
    while ((first + size <= place || prng.chance(0.5)) && deployment.isMajority(order.slice(size + 1))) size++
    return this.#split([order.slice(0, size)], Math.max(this.#durationMs(), this.#durationMs()))
  }

  /** A later partition replaces this one. */
  #split(sides: readonly (readonly number[])[], ms: number): Promise<void> {
    const { ring } = this.#stage.deployment
    const number = ++this.#partitions
    this.#stage.fault('partitions', `partition for ${ms} ms: ${sides.map(nodes => nodes.join(' ')).join(' | ')}`)
    ring.partition(sides)
    return this.#lasting(ms, () => number === this.#partitions && ring.partition([]))
  }

  /** A later period of loss replaces this one. */
  #losePackets(): Promise<void> {
    const { prng, deployment } = this.#stage
    const [number, loss, ms] = [++this.#losses, prng.pick([0.05, 0.2, 0.4]), this.#durationMs()]
    this.#stage.fault('periods of loss', `${loss * 100} % of the packets are lost for ${ms} ms`)
    deployment.engines!.setLoss(loss)
    return this.#lasting(ms, () => number === this.#losses && deployment.engines!.setLoss())
  }

  /** An administrator ends the hold. That is refused unless all voters take part. */
  async #finalize({ client }: Host): Promise<void> {
    if (client === undefined) return
    const stage = this.#stage
    stage.fault('finalizations', `${client.name} finalizes the upgrade`)
    await stage.deployment.runIn(client.process, async () => {
      try {
        if ((await client.cluster.finalizeUpgrade()).length > 0) stage.count('switches of the level')
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error
      }
    })
  }

  /** Some nodes may read the new configuration late. */
  #changeVoters(): void {
    const { prng, setup, deployment } = this.#stage
    if (!deployment.isSettled || this.#restarting.size > 0) return
    const voters = new Set(setup.nodes)
    while (voters.size > FEWEST_VOTERS && prng.chance(0.7)) voters.delete(prng.pick([...voters]))
    this.#stage.fault('voter changes', `voters: ${[...voters].join(' ')}`)
    const listed = Object.fromEntries(setup.nodes.map(node => [node, voters.has(node) ? 'yes' : 'no'] as const))
    for (const host of deployment.hosts) {
      if (prng.chance(0.8)) deployment.runIn(host.keeper!.process, () => host.listed.reload(listed))
    }
    deployment.disturbed.set(true)
    deployment.review()
  }

  /** True if this host may lose its state now. While voters change, more nodes must keep theirs. */
  async #canForget(host: Host): Promise<boolean> {
    const { deployment, setup, scheduler } = this.#stage
    if (setup.changesVoters) {
      await scheduler.sleep(VOTERS_MS)
      if (deployment.disturbed.last > scheduler.now - VOTERS_MS) return false
    }
    const blank = deployment.hosts.filter(
      each => deployment.isVoter(each) && (each === host || !this.#isReady(each) || this.#restarting.has(each)),
    )
    const voters = setup.changesVoters ? FEWEST_VOTERS : setup.voters.length
    return !this.#restarting.has(host) && host.client !== undefined && 2 * blank.length < voters
  }

  /** A whole node that is ready has the state, on disk if that is durable. */
  #isReady({ keeper }: Host): boolean {
    return keeper?.isSettled === true && (keeper.isReady || this.#stage.setup.engine === undefined)
  }

  async #restart(host: Host, stop: () => Promise<void> | void): Promise<void> {
    if (!(await this.#canForget(host))) return
    this.#restarting.add(host)
    await stop()
    await this.#stage.deployment.start(host)
    this.#restarting.delete(host)
    this.#stage.burst()
  }

  async #kill(host: Host): Promise<void> {
    const { deployment, prng, setup, scheduler } = this.#stage
    const victims = { embedded: ['client'], daemon: ['client', 'daemon'], server: ['client', 'server', 'daemon'] }
    const victim = prng.pick(['host', ...victims[setup.kind]])
    this.#stage.fault('kills', `the ${victim} of node ${host.nodeId} is killed`)
    if (victim === 'host') deployment.cutPower(host)
    else if (victim === 'daemon') deployment.killDaemon(host, !setup.isAgreedOnly && !host.daemon!.isFrozen)
    else if (victim === 'client' && setup.kind === 'server') deployment.killClient(host)
    else deployment.killKeeper(host)
    if (victim === 'client' && setup.kind === 'embedded') deployment.killDaemon(host, true)
    // Without a server, its client would start a replica of its own.
    if (victim !== 'server') await scheduler.sleep(prng.chance(0.5) ? 10 : this.#durationMs())
  }

  /** The host returns with an empty disk. */
  async #wipe(host: Host): Promise<void> {
    const { deployment, prng, scheduler } = this.#stage
    this.#stage.fault('lost disks', `node ${host.nodeId} loses its power and its disk`)
    deployment.cutPower(host)
    host.disks.clear()
    if (this.#stage.setup.engine!.directories !== undefined) deployment.engines!.loseRingIdFile(host.nodeId)
    host.hasStoredState = false
    await scheduler.sleep(prng.pick([10, 3000]))
  }

  /** An operator gives one more node a directory. After the last one, the state moves to disk. */
  async #addDirectory(): Promise<void> {
    const { deployment } = this.#stage
    const host = deployment.hosts.find(({ hasDirectory }) => !hasDirectory)
    if (host === undefined) return
    await this.#restart(host, async () => {
      this.#stage.fault('added directories', `node ${host.nodeId} stops, and gets a directory`)
      await deployment.stop(host)
      host.hasDirectory = true
    })
  }

  /** The host runs once without its directory, and stops. */
  async #omitDirectory(host: Host, ms: number, around = (run: () => Promise<void>) => run()): Promise<void> {
    const { deployment, scheduler, prng } = this.#stage
    const { hasDirectory, nodeId } = host
    await this.#kill(host)
    this.#stage.fault('omitted directories', `node ${nodeId} runs for ${ms} ms without a directory`)
    Object.assign(host, { hasDirectory: false, hasStoredState: false })
    await around(async () => {
      await deployment.start(host)
      await scheduler.sleep(ms)
      await (prng.chance(0.8) ? deployment.stop(host) : this.#kill(host))
    })
    host.hasDirectory = hasDirectory
  }

  async #loseRingIdFile(host: Host): Promise<void> {
    await this.#kill(host)
    this.#stage.fault('lost ring id files', `node ${host.nodeId} loses its ring id file`)
    this.#stage.deployment.engines!.loseRingIdFile(host.nodeId)
  }

  /**
   * The datagrams of a run without the directory are delayed until the next run is ready, and has perhaps taken a lock
   * or job. Often that run is partitioned just then, so that it cannot notice that it is removed.
   */
  async #strayRun(host: Host): Promise<void> {
    const stage = this.#stage
    const { deployment, prng, setup } = stage
    const { nodeId } = host
    let deliver: (() => void) | undefined
    await this.#restart(host, () =>
      this.#omitDirectory(host, prng.pick([300, 1500]), async run => {
        stage.tell(`the datagrams of node ${nodeId} are held`, true)
        deliver = await deployment.engines!.divert(nodeId, run)
      }),
    )
    if (deliver === undefined) return
    if (prng.chance(0.8)) await stage.until(() => this.#isReady(host), `node ${nodeId} does not get the state`)
    for (let left = setup.services.includes('locks') ? GRANTS_AWAITED : 0; left > 0; left--) {
      stage.burst()
      if ((await stage.nextEvent('grants')) === host) break
    }
    stage.fault('delayed runs', `the datagrams of an earlier run of node ${nodeId} arrive`)
    deliver()
    if (prng.chance(0.7)) await this.#split([[nodeId]], this.#durationMs())
  }

  /** All applications close their nodes, and start again. */
  async #closeAll(): Promise<void> {
    const { deployment, scheduler, prng } = this.#stage
    if (!this.#areAllReady || deployment.disturbed.holds) return
    this.#stage.fault('stops of all nodes', 'all nodes stop')
    for (const host of deployment.hosts) this.#restarting.add(host)
    await Promise.all(deployment.hosts.map(host => deployment.stop(host)))
    this.#stoppedAll()
    await scheduler.sleep(prng.pick([10, 8000]))
    for (const host of prng.shuffled(deployment.hosts)) await deployment.start(host)
    this.#restarting.clear()
    this.#stage.burst()
  }

  /** Each node waits until the previous one has the state. */
  async #rollingRestart(): Promise<void> {
    const { deployment, prng, scheduler } = this.#stage
    for (const host of prng.shuffled(deployment.hosts)) {
      await this.#restart(host, async () => {
        this.#stage.fault('clean stops', `node ${host.nodeId} stops`)
        await deployment.stop(host)
        await scheduler.sleep(prng.pick([10, 1500]))
      })
      await this.#stage.until(() => this.#isReady(host), `node ${host.nodeId} does not get the state`)
    }
  }

  /** Without disks, fencing tokens and job ids then depend on the clocks. */
  async #stopAll(): Promise<void> {
    const { setup, deployment } = this.#stage
    if (!this.#areAllReady || (setup.hasWrongClocks && !setup.isDurable)) return
    this.#stage.fault('stops of all nodes', 'all nodes lose power')
    await this.#powerCycle(deployment.hosts, this.#stoppedAll)
  }

  /** The others continue from their disks, and may not know of the locks on this host, which freezes or hangs. */
  async #stopAllBut(host: Host): Promise<void> {
    const { deployment, setup, prng } = this.#stage
    if (!this.#areAllReady || !setup.isDurable) return
    this.#stage.fault('stops of a majority', `all nodes but ${host.nodeId} lose power`)
    const hangs = setup.engine !== undefined && prng.chance(0.5)
    const isBlocked = hangs || setup.kind === 'server'
    const pausing = isBlocked ? this.#block(host.keeper!.process, hangs ? HANG_MS : undefined) : this.#freeze(host)
    const others = deployment.hosts.filter(other => other !== host)
    await Promise.all([pausing, this.#powerCycle(others, this.#stoppedAll)])
  }

  /** A majority of the voters, or all of them, continue from their disks beside the other nodes. */
  async #restartMajority(): Promise<void> {
    const { deployment, setup, prng } = this.#stage
    if (!this.#areAllReady || !setup.isDurable) return
    const voters = prng.shuffled(setup.voters).slice(prng.int(Math.ceil(setup.voters.length / 2)))
    this.#stage.fault('stops of a majority', `the nodes ${voters.join(' ')} lose power`)
    await this.#powerCycle(
      deployment.hosts.filter(({ nodeId }) => voters.includes(nodeId)),
      this.#stoppedAll,
    )
  }

  get #areAllReady(): boolean {
    const { deployment } = this.#stage
    return this.#restarting.size === 0 && deployment.isSettled && deployment.hosts.every(host => this.#isReady(host))
  }

  async #powerCycle(hosts: readonly Host[], stopped: () => void): Promise<void> {
    const { deployment, scheduler, prng } = this.#stage
    for (const host of deployment.hosts) this.#restarting.add(host)
    for (const host of hosts) deployment.cutPower(host)
    stopped()
    this.maybeStepClock()
    await scheduler.sleep(prng.pick([1000, 8000]))
    for (const host of hosts) await deployment.start(host)
    this.#restarting.clear()
    this.#stage.burst()
  }
}
