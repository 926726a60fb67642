// The actions of which the procedures consist. Around each start, stop and repair of the network, a protocol event may
// make a process busy, or end the ring. A node that starts may have lost its hold on the feature level.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import { holdServices } from '../../../../src/node/operations/services.js'
import { describe, type Host } from '../../coordination/history/deployment.js'
import type { Stage } from '../../coordination/history/stage.js'
import { Audit, SERVE_MS } from './audit.js'

/** Two of the longest still fit in the time limit of a handover. */
const BUSY_MS = [5, 100, 1500, 2500] as const
const EVENTS = ['ring changes', 'election reports', 'elections', 'snapshots', 'chunks', 'departures'] as const
const GAPS_MS = [0, 0, 20, 300, 3000] as const
/** With slow replies, a replica joins after its node, and learns of the quorum after the ring. */
const REPLY_MS = [0, 0, 2, 20] as const
const READY_MS = 40_000
const LOOK_MS = 50

export class Operator {
  readonly stage: Stage
  readonly audit: Audit
  readonly hosts: readonly Host[]
  readonly voters: readonly Host[]
  /** True once the cluster has started from a backup. */
  isRestored = false
  /** Counts the actions, each of which cancels the disturbance that waits for an event since the previous one. */
  #actions = 0
  /** After a ring that may lack a quorum decision, or a long block, which is a pause as with the `dgram` engine. */
  #mayBeOutOfSync = false
  /**
   * Set from a new disk to the end of the procedure, if the nodes follow the quorum. A node that pauses meanwhile
   * cannot know whether the lost disk had continued alone, so it needs a forced recovery (docs/how-to/two-nodes.md).
   */
  #mustNotPause = false

  constructor(stage: Stage) {
    this.stage = stage
    this.audit = new Audit(stage)
    this.hosts = stage.deployment.hosts
    this.voters = this.hosts.filter(host => stage.deployment.isVoter(host))
  }

  get followsQuorum(): boolean {
    return this.stage.setup.engine!.follows !== undefined
  }

  /** True if both sides of a partition have quorum. */
  get canSplit(): boolean {
    return this.followsQuorum && this.stage.setup.engine!.follows !== 'auto_tie_breaker'
  }

  /** True if these nodes must continue when all others fail. */
  suffice(hosts: readonly Host[]): boolean {
    if (!this.followsQuorum) return this.stage.deployment.isMajority(hosts)
    const votes = 2 * hosts.length + Number(hosts.includes(this.hosts[0]!))
    return hosts.some(host => this.voters.includes(host)) && (this.canSplit || votes > this.hosts.length)
  }

  /** The host must continue without the others. Resolves with the key that it has written. */
  async continueOn(host: Host, ms: number = SERVE_MS): Promise<string | undefined> {
    const key = await this.audit.tryServe(host, ms)
    assert.ok(key !== undefined || this.#mayBeOutOfSync, `node ${host.nodeId} does not continue within ${ms} ms`)
    return key
  }

  /** Some of the hosts, but not all, in a random order. */
  some(hosts: readonly Host[] = this.hosts): readonly Host[] {
    const { prng } = this.stage
    return prng.shuffled(hosts).slice(0, 1 + prng.int(hosts.length - 1))
  }

  without(hosts: readonly Host[]): readonly Host[] {
    return this.stage.prng.shuffled(this.hosts.filter(host => !hosts.includes(host)))
  }

  gap(): Promise<void> {
    const { prng, scheduler } = this.stage
    return scheduler.sleep(prng.float() * prng.pick(GAPS_MS))
  }

  /** Resolves when `startNode` would. */
  async start(hosts: readonly Host[]): Promise<void> {
    const { deployment, prng, setup } = this.stage
    for (const host of hosts) {
      const { nodeId } = host
      if (deployment.clients.some(client => client.host === host) && prng.chance(0.5)) this.#removeHold(host)
      this.stage.fault('starts', `node ${nodeId} starts`)
      host.daemon = Object.assign(deployment.engines!.start(nodeId), { replyMs: prng.pick(REPLY_MS) })
      await deployment.start(host)
      const { process, cluster } = host.keeper!
      await deployment.runIn(process, () => holdServices(cluster, setup.services))
      this.#maybeDisturb()
    }
  }

  #removeHold(host: Host): void {
    const { deployment, setup } = this.stage
    if (!this.audit.holding.delete(host)) return
    this.stage.fault('removed holds', `node ${host.nodeId} no longer holds the level`)
    deployment.engines!.configure({
      ...describe(setup, { ...setup.engine!, heldLevel: undefined }),
      nodeId: host.nodeId,
    })
  }

  async stop(hosts: readonly Host[]): Promise<void> {
    for (const host of hosts) {
      this.stage.fault('clean stops', `node ${host.nodeId} stops`)
      if (this.stage.prng.chance(0.5)) this.#maybeDisturb()
      await this.stage.deployment.stop(host)
    }
  }

  kill(hosts: readonly Host[]): void {
    const { deployment, prng } = this.stage
    for (const host of hosts) {
      const losesPower = prng.chance(0.5)
      this.stage.fault('kills', `node ${host.nodeId} ${losesPower ? 'loses power' : 'is killed'}`)
      if (losesPower) deployment.cutPower(host)
      else {
        deployment.killKeeper(host)
        deployment.killDaemon(host, true)
      }
    }
  }

  replaceDisks(hosts: readonly Host[]): void {
    for (const { disks, nodeId } of hosts) {
      if (disks.size > 0) this.stage.fault('new disks', `node ${nodeId} gets a new disk`)
      this.#mustNotPause ||= this.followsQuorum && disks.size > 0
      disks.clear()
    }
  }

  /** Without hosts, it repairs the network. */
  partition(hosts: readonly Host[]): void {
    const side = hosts.map(({ nodeId }) => nodeId)
    this.stage.fault('network changes', side.length > 0 ? `partition: ${side.join(' ')}` : 'the partition ends')
    this.stage.deployment.ring.partition([side])
    this.#maybeDisturb()
  }

  /** Pauses hosts with their engines. Resolves with the function that resumes them. */
  async pause(hosts: readonly Host[]): Promise<() => Promise<unknown>> {
    const { deployment, scheduler, prng } = this.stage
    await this.calm()
    for (const { daemon, client, nodeId } of hosts) {
      this.stage.fault('pauses', `node ${nodeId} is paused`)
      deployment.ring.setFrozen(daemon!, true)
      scheduler.block(client!.process)
    }
    deployment.review()
    const resume = async ({ daemon, client, nodeId }: Host): Promise<void> => {
      this.stage.tell(`node ${nodeId} resumes`, true)
      deployment.ring.setFrozen(daemon!, false)
      // The engine's thread may form a ring before the application runs.
      await scheduler.sleep(prng.pick([0, 2500, 4000]))
      scheduler.unblock(client!.process, prng.chance(0.5))
      deployment.review()
    }
    return () => Promise.all(hosts.map(resume))
  }

  /** Blocks the event loop of the host's application. */
  async block({ client }: Host, ms: number): Promise<void> {
    const { deployment, scheduler, prng, setup } = this.stage
    if (client === undefined || client.process.isBlocked) return
    this.stage.fault('blocks', `${client.name} blocks for ${ms} ms`)
    this.#mayBeOutOfSync ||= this.followsQuorum && ms > setup.tokenMs / 2
    scheduler.block(client.process)
    deployment.review()
    await scheduler.sleep(ms)
    scheduler.unblock(client.process, prng.chance(0.7))
    deployment.review()
  }

  get #busyMsMax(): number {
    return this.#mustNotPause ? this.stage.setup.tokenMs / 2 : Number.POSITIVE_INFINITY
  }

  #maybeDisturb(): void {
    const { prng, scheduler } = this.stage
    const action = ++this.#actions
    if (prng.chance(0.5)) return
    const disturb = async (): Promise<void> => {
      await this.stage.nextEvent(prng.pick(EVENTS))
      if (action !== this.#actions) return
      if (prng.chance(0.4)) await this.#renewRing(prng.pick(this.hosts))
      else await this.block(prng.pick(this.hosts), Math.min(prng.pick(BUSY_MS), this.#busyMsMax))
    }
    disturb().catch(scheduler.fail)
  }

  /** Only a stable ring is sure to keep its members. A node that has been alone would close without a handover. */
  async #renewRing({ client }: Host): Promise<void> {
    if (client === undefined || client.isEnding || client.process.isBlocked) return
    if (!this.#haveRing(this.hosts.filter(({ daemon }) => daemon !== undefined))) return
    this.stage.fault('renewed rings', `${client.name} ends its ring`)
    this.#mayBeOutOfSync ||= this.followsQuorum
    const renew = (): Promise<unknown> =>
      client.cluster.cmap.set('runtime.force_gather', { type: 'str', value: 'yes' }).catch(error => {
        if (!client.isEnding) throw error
      })
    await this.stage.deployment.runIn(client.process, renew)
  }

  /** Resolves when no process is busy. None becomes so until the next action. */
  calm(): Promise<void> {
    this.#actions++
    return this.stage.until(() => !this.hosts.some(({ client }) => client?.process.isBlocked), 'a process stays busy')
  }

  /** Resolves when these hosts have a ring of their own. */
  awaitRing(hosts: readonly Host[]): Promise<void> {
    return this.stage.until(() => this.#haveRing(hosts), 'no ring forms')
  }

  #haveRing(hosts: readonly Host[]): boolean {
    const { ring } = this.stage.deployment
    return hosts.every(({ daemon }) => daemon!.ringMembers.length === hosts.length && !ring.isStalled(daemon!))
  }

  async forceRecovery(hosts: readonly Host[]): Promise<void> {
    const { deployment, prng } = this.stage
    await this.awaitRing(hosts)
    const { process, cluster, name } = prng.pick(hosts).client!
    this.stage.fault('forced recoveries', `${name} forces a recovery`)
    // Only the nodes that are present remain voters.
    this.audit.holding.clear()
    await deployment.runIn(process, () =>
      cluster.forceRecovery().catch(error => {
        assert.ok(!(error instanceof ClusterError), `the forced recovery fails: ${error.message}`)
        throw error
      }),
    )
  }

  /** Starts the nodes that are down, and waits until `ready()` has resolved on all. */
  async awaitReady(): Promise<void> {
    const { deployment, scheduler } = this.stage
    await this.start(this.without(this.hosts.filter(({ daemon }) => daemon !== undefined)))
    await this.awaitRing(this.hosts)
    const waiting = new Set(this.hosts)
    for (const host of this.hosts) {
      const { process, cluster } = host.keeper!
      const ready = (): Promise<void> =>
        cluster.ready({ waitMs: READY_MS }).catch(({ message }) => {
          assert.fail(`node ${host.nodeId} does not become ready: ${message}`)
        })
      deployment.runIn(process, ready).then(() => waiting.delete(host))
    }
    while (waiting.size > 0) await scheduler.sleep(LOOK_MS)
    await this.calm()
  }

  /** Ends a procedure. Resolves with the writes that it has lost. */
  async recover(): Promise<readonly string[]> {
    await this.awaitReady()
    const lost = await this.audit.settle(this.stage.prng.pick(this.hosts))
    for (const host of this.hosts) await this.audit.serve(host)
    this.#mayBeOutOfSync = false
    this.#mustNotPause = false
    return lost
  }
}
