// A healthy majority serves within the documented times. Once no node has started, stopped or frozen and the network
// has not changed for a while, a connected majority must have a ring. Each process of that ring whose event loop runs
// then gets its calls through, even if other processes are blocked, and even if it must first receive the state.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import type { Client, Host } from './deployment.js'
import { mayForget, type Setup } from './setup.js'
import type { Stage } from './stage.js'

const LOOK_MS = 500
/** Calls are rare, because each is also a heartbeat of its node. */
const CALL_CHANCE = 0.03
const RETRY_MS = 500
/** For an election, the service time and the call itself. */
const CALL_MS = 4000
const CALL_ROTATIONS = 60
/** A frozen leader or donor is replaced after 5 s, and after twice as long the next time. */
const REPLACEMENT_MS = 11_000
const LEASE_MARGIN_MS = 1000
/** What the ring adds to the bytes of a transfer: headers, tokens, retransmissions and the other calls. */
const TRANSFER_OVERHEAD = 1.3
/** What each further service adds. Its clients and heartbeats share the slow links with the transfer. */
const SERVICE_OVERHEAD = 0.15
const VALUE_BYTES = 25_000

const CALLS: Readonly<Record<Setup['services'][number], (cluster: Cluster, name: string) => Promise<unknown>>> = {
  locks: (cluster, name) => cluster.lock(name, { waitMs: 5000 }, () => {}),
  maps: (cluster, name) => cluster.map('probes').set(name, 1),
  queues: (cluster, name) => cluster.queue(name).put(1),
  events: async (cluster, name) => (await cluster.channel(name)).publish(1, { retainMs: 1000 }),
}

/** For a state that may not be on disk, and then refuses to store data. */
const CALLS_WITHOUT_DATA: typeof CALLS = {
  ...CALLS,
  maps: (cluster, name) => cluster.map('probes').delete(name),
  queues: (cluster, name) => cluster.queue(name).info(),
  events: async (cluster, name) => (await cluster.channel(name)).publish(1),
}

interface Probe {
  readonly service: Setup['services'][number]
  readonly startedAt: number
  /** The voters that were healthy when it started. */
  readonly voters: readonly Client[]
  outcome: string
}

export class Liveness {
  readonly #stage: Stage
  /** The longest lease of a holder that the cluster may have forgotten. */
  readonly #leaseMs: number
  readonly #probes = new Map<Client, Probe>()
  /** Every call has ended, or is being checked. */
  readonly #calling = new Set<Client>()
  #isOver = false

  /** Writes the large state, if there is one, and resolves when all nodes are ready. */
  static async start(stage: Stage, sessionLeaseMs = 0): Promise<Liveness> {
    const { deployment, setup } = stage
    const { largeState } = setup.engine!
    const { cluster, process } = deployment.hosts[0]!.keeper!
    await allReady(stage)
    if (largeState !== undefined) {
      await deployment.runIn(process, async () => {
        const map = cluster.map('large', { bytes: true })
        // A snapshot has each value twice: in the map, and in its history of changes.
        for (let at = 0; at < largeState.bytes; at += 2 * VALUE_BYTES)
          await map.set(`${at}`, new Uint8Array(VALUE_BYTES))
      })
      deployment.engines!.slowDown(largeState.bytesPerMs)
    }
    return new Liveness(stage, sessionLeaseMs)
  }

  private constructor(stage: Stage, sessionLeaseMs: number) {
    this.#stage = stage
    this.#leaseMs = Math.max(stage.setup.leaseMs, sessionLeaseMs)
    this.#watch().catch(stage.scheduler.fail)
  }

  /** To be called when all faults have ended. */
  async finish(): Promise<void> {
    await allReady(this.#stage)
    this.#isOver = true
    await this.#stage.until(() => this.#calling.size === 0, 'a call waits for ever')
  }

  async #watch(): Promise<void> {
    const { scheduler, deployment, setup, prng } = this.#stage
    const engines = deployment.engines!
    // A fault may meet a membership change, and each may be extended by a consensus timeout.
    const formMs = 2 * setup.tokenMs + 3 * setup.consensusMs
    while (!this.#isOver) {
      await scheduler.sleep(LOOK_MS)
      const ring = scheduler.now < engines.changedAt + formMs || engines.isLossy ? [] : this.#majorityRing()
      for (const [client, probe] of this.#probes) this.#check(client, probe, ring)
      const running = ring.flatMap(({ client }) => (client === undefined || client.blocked.holds ? [] : [client]))
      // A voter that has restarted in memory counts only once it has the state.
      const voters = running.filter(
        ({ host, isEnding }) => !isEnding && (host.keeper!.isSettled || host.hasStoredState),
      )
      if (!deployment.isMajority(voters.map(({ host }) => host))) continue
      for (const client of running) {
        if (this.#calling.has(client) || client.isEnding) continue
        if (!client.host.keeper!.isSettled || prng.chance(CALL_CHANCE)) this.#probe(client, voters)
      }
    }
  }

  /** The hosts of the ring with a majority. Empty if no majority is connected. */
  #majorityRing(): readonly Host[] {
    const { deployment } = this.#stage
    const running = deployment.hosts.filter(({ daemon }) => daemon !== undefined && !daemon.isFrozen)
    const sides = running.map(({ nodeId }) =>
      running.filter(other => deployment.engines!.reaches(nodeId, other.nodeId)),
    )
    const side = sides.find(hosts => deployment.isMajority(hosts)) ?? []
    const ring = side.map(({ daemon }) => daemon!.ringMembers).find(members => deployment.isMajority(members))
    const names = side.map(({ nodeId }) => nodeId).join(' ')
    assert.ok(side.length === 0 || ring !== undefined, `the nodes ${names} are connected, but no ring has a majority`)
    return side.filter(({ nodeId }) => ring!.includes(nodeId))
  }

  #probe(client: Client, voters: readonly Client[]): void {
    const { deployment, scheduler, prng, setup } = this.#stage
    const hasLargeState = setup.engine!.largeState !== undefined && !client.host.keeper!.isSettled
    const service = hasLargeState && prng.chance(0.7) ? 'maps' : prng.pick(setup.services)
    const probe: Probe = { service, startedAt: scheduler.now, voters, outcome: 'it is pending' }
    this.#probes.set(client, probe)
    this.#calling.add(client)
    const calls = setup.isDurable || mayForget(setup) ? CALLS : CALLS_WITHOUT_DATA
    const call = async (): Promise<void> => {
      while (this.#probes.has(client) && !client.isEnding) {
        try {
          await calls[service](client.cluster, `probe ${client.number}`)
          if (this.#probes.delete(client)) this.#stage.count('calls on a healthy majority')
        } catch (error) {
          if (!(error instanceof ClusterError)) throw error
          probe.outcome = error.message
          await scheduler.sleep(RETRY_MS)
        }
      }
    }
    deployment.runIn(client.process, call).then(() => this.#calling.delete(client))
  }

  #check(client: Client, probe: Probe, ring: readonly Host[]): void {
    const { deployment, now } = this.#stage
    const { service, startedAt, voters, outcome } = probe
    const isHealthy = ({ host, blocked, isEnding }: Client): boolean =>
      ring.includes(host) && blocked.last < startedAt && !isEnding && host.ringResizedAt <= startedAt
    // A blocked voter may be the only one that remembers the locks, so a voter that has restarted waits for it.
    const awaitsVoter = service === 'locks' && ring.some(host => deployment.isVoter(host) && host.client?.blocked.holds)
    const healthy = voters.filter(voter => isHealthy(voter) && !(awaitsVoter && !voter.host.keeper!.isSettled))
    if (!isHealthy(client) || !deployment.isMajority(healthy.map(({ host }) => host))) {
      this.#probes.delete(client)
      return
    }
    const limitMs = Math.ceil(this.#limitMs(probe, ring))
    const what = `the ${service} do not serve ${client.name} for ${limitMs} ms beside a healthy majority`
    assert.ok(now <= startedAt + limitMs, `${what}: ${outcome}`)
  }

  #limitMs({ service, startedAt }: Probe, ring: readonly Host[]): number {
    const { deployment, setup } = this.#stage
    const { engine, nodes, tokenMs, services } = setup
    const overhead = TRANSFER_OVERHEAD + SERVICE_OVERHEAD * (services.length - 1)
    const { bytes = 0, bytesPerMs = 1 } = engine!.largeState ?? {}
    // Every node of the ring gets the chunks of a transfer.
    const transferMs = (overhead * bytes * (nodes.length - 1)) / bytesPerMs
    const blocked = ring.filter(({ client }) => client !== undefined && client.blocked.last >= startedAt - transferMs)
    // Recovering the locks may cost a lease for a process that hangs, and the pause of the grants another.
    const lockLeases = blocked.length > 0 ? 2 : 1
    // An empty state in memory may move to disk when an absent voter returns. One write waits for that, and the later
    // calls of its process keep their order.
    const lacksVoter = deployment.hosts.some(host => deployment.isVoter(host) && !ring.includes(host))
    const diskLeases = lacksVoter && !setup.isDurable && !mayForget(setup) ? 1 : 0
    const pauseMs = (service === 'locks' ? lockLeases : diskLeases) * (this.#leaseMs + LEASE_MARGIN_MS)
    // Each blocked process may have been the donor once.
    const { delayMs, loss } = engine!
    // A lost token is sent again after about a quarter of the token timeout.
    const rotationMs = nodes.length * (2 * delayMs + (loss * tokenMs) / 4)
    // Two holders may send a transfer at once.
    return (
      CALL_MS + CALL_ROTATIONS * rotationMs + pauseMs + 2 * transferMs + blocked.length * (REPLACEMENT_MS + transferMs)
    )
  }
}

async function allReady(stage: Stage): Promise<void> {
  const { deployment } = stage
  await stage.until(() => deployment.isSettled && !deployment.disturbed.holds, 'the services do not recover')
  const waiting = new Set(deployment.hosts)
  for (const host of waiting) {
    const { process, cluster } = host.keeper!
    deployment.runIn(process, () => cluster.ready()).then(() => waiting.delete(host))
  }
  await stage.until(() => waiting.size === 0, 'a node does not become ready')
}
