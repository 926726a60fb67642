// A complete cluster node without I/O: the single-ring protocol, process groups, synchronisation and services. The
// native loop, the node:dgram driver, the embedded library and the simulator all use this class. In: datagrams, expired
// deadlines and client requests. Out: NodeOutput. It uses no sockets, files, threads or clocks.

import { earlier } from '../../base/deadlines.js'
import { GenerationLog } from '../../base/generation-log.js'
import type { LogSink } from '../../base/log-types.js'
import { CPG_SAFETY_KEY, EXITED_NODES_KEY, TIMEOUTS_LEFT_KEY } from '../../base/wire/cpg-safety-ipc.js'
import { CPG_SLOTS_KEY } from '../../base/wire/cpg-slots-ipc.js'
import { createJoin, MessageType, type WireGeneration } from '../../base/wire/generation.js'
import type { QuorumView } from '../../base/wire/quorum-ipc.js'
import { CfgService } from '../services/cfg/service.js'
import { watchControlKeys } from '../services/cmap/control-keys.js'
import { LiveMap } from '../services/cmap/live-map.js'
import { defineRingStats } from '../services/cmap/ring-stats.js'
import { ScheduleMisses } from '../services/cmap/schedule-misses.js'
import { CmapService } from '../services/cmap/service.js'
import { publishServices } from '../services/cmap/service-keys.js'
import { ConfdbLibrary } from '../services/confdb/library.js'
import { CpgService } from '../services/cpg/service.js'
import { MonService } from '../services/mon/service.js'
import { PloadService } from '../services/pload/service.js'
import { quorumProvider } from '../services/quorum/provider.js'
import { QuorumService } from '../services/quorum/service.js'
import { ServiceLayer } from '../services/service-layer.js'
import type { Service } from '../services/types.js'
import { VotequorumService } from '../services/votequorum/service.js'
import { Votequorum7Service } from '../services/votequorum/version7.js'
import { WdService } from '../services/wd/service.js'
import type { TotemParameters } from '../totem/parameters.js'
import { SingleRing } from '../totem/single-ring.js'
import { type QuorumRules, ringText } from '../totem/types.js'
import { ExitedNodes } from './exited-nodes.js'
import { Loopback } from './loopback.js'
import { RingOutput } from './ring-output.js'
import { ServicesMajority } from './services-majority.js'
import { Survey } from './survey.js'
import { TimeoutsLeft } from './timeouts-left.js'
import { TotemLog } from './totem-log.js'
import type { NodeMembership, NodeOptions } from './types.js'

export class ClusterNode {
  readonly nodeId: number
  /** The Totem single-ring state machine, with the ring's state and counters. */
  readonly ring: SingleRing
  /** The layers above the ring: message packing, synchronisation and services. */
  readonly layer: ServiceLayer<SingleRing>
  /** The configuration map of this node. */
  readonly map: LiveMap
  readonly cfg: CfgService
  readonly cmap: CmapService
  readonly confdb: ConfdbLibrary
  readonly cpg: CpgService
  readonly quorum: QuorumService
  /** The votequorum service, if quorum.provider selects it. */
  readonly votequorum: VotequorumService | undefined
  readonly #loopback = new Loopback()
  readonly #output: RingOutput
  readonly #whileIsolated: (() => void) | undefined
  readonly #admits: NodeOptions['admits']
  readonly #readyCallbacks: (() => void)[] = []
  readonly #membershipCallbacks: ((membership: NodeMembership) => void)[] = []
  readonly #received: (buf: Uint8Array, len: number) => void
  readonly #scheduleMisses: ScheduleMisses | undefined
  readonly #quorumRules: QuorumRules | undefined
  readonly #servicesMajority: ServicesMajority
  readonly #survey: Survey | undefined
  readonly #wire: WireGeneration
  readonly #join = createJoin()
  /** The number of the last ring that has formed. */
  #ringSeq = 0
  #now = 0
  /** True if a new membership round must start once the current call returns. */
  #gatherWanted = false
  /**
   * True until a node with a config version has synchronised its first ring, which it forms alone. If a peer
   * interrupted that, the votes queued for that ring would reach the peer before the versions are compared.
   */
  #ignoresPeers = false
  #lastBuf: Uint8Array = new Uint8Array(2)
  #lastOff = 0

  constructor(options: NodeOptions) {
    const { config, output } = options
    const { wire } = config
    this.nodeId = config.nodeId
    this.map = options.map ?? new LiveMap()
    this.#received = (buf, len) => this.#receive(buf, 0, len, 'myself')
    this.#output = new RingOutput(config.nodeId, output, this.#loopback)
    this.#output.isIsolated = options.whileIsolated !== undefined
    this.#whileIsolated = options.whileIsolated
    this.#admits = options.admits
    this.#wire = wire
    const exited = new ExitedNodes()
    const timeouts = new TimeoutsLeft()
    const totemLog = new TotemLog(output.log, options.addressesOf)
    // Logs packets from other protocol versions. Only version 3 needs this: the 1.4 and 2.4 transports filter such
    // packets out.
    const generations = new GenerationLog(output.log, '3')
    const guess = () => wire.guessSender(this.#lastBuf, this.#lastOff)
    const answersQueries = options.reporter !== undefined && !output.network.reachesOnlySuccessor
    this.layer = new ServiceLayer({
      nodeId: config.nodeId,
      createRing: upper =>
        new SingleRing({
          nodeId: config.nodeId,
          wire,
          parameters: config.totem,
          lower: this.#output,
          upper,
          quorumRules: () => this.#quorumRules,
          servicesHaveMajority: nodeIds => this.#servicesMajority.remainsWith(nodeIds),
          servicesHaveLeases: () => this.#servicesMajority.haveLeases,
          random: options.random,
          event: event => {
            totemLog.write(this.#now, event, guess)
            if (event.kind === 'headerRejected' && event.reject === 'magic') {
              generations.unreadable(this.#now, this.#lastBuf, this.#lastOff, event.length, event.from)
            }
            exited.take(event)
            timeouts.take(event, this.ring.stats.token_last_received)
            options.totemEvent?.(this.#now, event)
          },
          observer: options.observer,
          queryReceived: answersQueries ? (nodeId, bytes) => this.#survey?.receive(nodeId, bytes) : undefined,
          ...(options.firstSeq === undefined ? {} : { firstSeq: options.firstSeq }),
          strict: options.strict,
        }),
      netMtu: config.totem.netMtu,
      generation: wire,
      map: this.map,
      openaisStore: options.openaisStore,
      compatibility: this.map.getString('compatibility') === 'none' ? 'none' : 'whitetank',
      log: output.log,
      ready: () => {
        this.cmap.retry()
        for (const callback of this.#readyCallbacks) callback()
      },
      tokenReceived: () => {
        this.layer.sync.tokenReceived(this.#now)
        options.tokenReceived?.(this.#now)
      },
      deliveredEarly: () => options.deliveredEarly?.(),
      membershipChanged: () => this.#announceMembership(),
    })
    this.ring = this.layer.ring
    const { layer } = this
    const { port } = layer
    const { log } = output
    const { map } = this
    const now = () => this.#now
    const { readings } = options
    this.cmap = new CmapService({
      port,
      map,
      log,
      shutdown: reason => {
        // rule: refused-node-withdraws
        layer.withdraw()
        output.shutdownRequested(reason)
      },
      addressesOf: options.addressesOf,
      hostReport: options.hostReport,
    })
    this.cfg = new CfgService({
      port,
      map,
      log,
      host: options.host,
      withdraw: () => layer.withdraw(),
      accepted: read => this.confdb.setRepeatedItems(read.repeatedItems),
    })
    this.confdb = new ConfdbLibrary({ map, stats: this.cmap.stats, cfg: this.cfg, log })
    this.cpg = new CpgService({ port, log, hasWhitetankMember: () => layer.hasWhitetankMember })
    this.#servicesMajority = new ServicesMajority(this.cpg, map)
    // Register in the same order as the C daemon, because some services log when they are created.
    layer.register(this.cmap)
    layer.register(this.cfg)
    layer.register(this.cpg)
    layer.register(new PloadService(log, map, port.wire.oldMessages))
    layer.register(new MonService({ map, log, readings }))
    layer.register(new WdService({ map, log, readings }))
    const provider = quorumProvider(map.getString('quorum.provider') ?? '', log)
    this.quorum = new QuorumService({ log, provider })
    const report = (view: QuorumView) => this.quorum.report(view)
    if (provider === 'votequorum' && port.wire.oldMessages) {
      const killed = (reason: string): void => {
        if (options.host === undefined) return
        layer.withdraw()
        options.host.killed(reason)
      }
      layer.register(new Votequorum7Service({ port, map, log, report, killed }))
    } else if (provider === 'votequorum') {
      this.votequorum = new VotequorumService({ port, map, log, now, report, tracking: options.expectedVotes })
      layer.register(this.votequorum)
    }
    if (provider === 'ykd') {
      const mustWait = (): boolean => /* rule: ykd-awaits-version-check */ this.cmap.isVersionUnchecked
      layer.useYkd({ nodeId: config.nodeId, log: output.log, report }, mustWait)
    }
    layer.register(this.quorum)
    this.#quorumRules = quorumRulesOf(this.quorum, this.votequorum)

    publishServices(map, layer.table.counters)
    watchControlKeys({
      map,
      log,
      forceGather: () => {
        this.#gatherWanted = true
      },
      dumpFlightData: () => options.dumpFlightData?.(),
      dumpState: () => this.#logState(log),
    })
    const { stats } = this.cmap
    defineRingStats(stats, { ring: this.ring, now, sendFailures: options.sendFailures ?? (() => 0) })
    stats.defineUnlisted(CPG_SLOTS_KEY, () => ({ type: 'u8', value: 1 }))
    stats.defineUnlisted(CPG_SAFETY_KEY, () => ({ type: 'u8', value: 1 }))
    stats.defineUnlisted('stats.srp.forwarded_bytes', () => ({ type: 'u64', value: BigInt(this.ring.forwardedBytes) }))
    stats.defineUnlisted(EXITED_NODES_KEY, () => ({ type: 'str', value: exited.nodeIds.join(' ') }))
    stats.defineUnlisted(TIMEOUTS_LEFT_KEY, () => ({ type: 'str', value: timeouts.text(now(), this.ring.roundMs) }))
    const { reporter, random } = options
    this.#survey = reporter && new Survey({ nodeId: config.nodeId, ring: this.ring, stats, reporter, now, random })
    if (readings !== undefined) {
      this.#scheduleMisses = new ScheduleMisses({
        map: stats,
        log,
        tokenTimeoutMs: () => this.ring.tokenTimeoutMs,
        timeOfDay: () => readings.timeOfDayMs(),
        late: options.late,
      })
    }
  }

  /** Starts the node when its interface first comes up. `ringSequence` comes from the ring id file, or is 0. */
  start(now: number, ringSequence: number): void {
    this.#now = now
    // rule: first-ring-alone
    this.#ignoresPeers = this.cmap.hasVersion
    this.layer.table.start()
    this.ring.start(now, ringSequence)
  }

  /**
   * Processes a datagram that passed the transport's checks. It is valid only during the call; `from` is its source.
   */
  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.#now = now
    const isAdmitted = this.#admits === undefined || this.#admits(now, from, this.#otherRingOf(buf, off, len))
    if (this.#output.isIsolated) this.#whileIsolated?.()
    else if (isAdmitted && !this.#ignoresPeers) this.#receive(buf, off, len, from)
  }

  /** Ends the isolation of a node that has started with `whileIsolated`. */
  connect(now: number): void {
    this.#now = now
    this.#output.isIsolated = false
    this.ring.announce(now)
  }

  /** Reports that a node's host rejected a datagram because its port is closed. */
  refused(now: number, nodeId: number): void {
    this.#now = now
    this.ring.refused(now, nodeId)
  }

  /** Processes a death notice for a node. `hash` is the hash of the whole datagram. */
  deathNotice(now: number, nodeId: number, hash: Uint8Array): void {
    this.#now = now
    this.ring.deathNotice(now, nodeId, hash)
  }

  /** Updates the node's clock. Call it before passing client requests to services, which use it to set timers. */
  advance(now: number): void {
    this.#now = now
    this.ring.advance(now)
  }

  /** Runs the timers that are due and delivers looped-back datagrams. */
  expire(now: number): void {
    this.#now = now
    this.#scheduleMisses?.expire(now)
    if (this.#loopback.pending) {
      this.#loopback.drain(this.#received)
      // Each message on an idle ring loops a hold cancel back, and would wait while every service checks its timers.
      if (this.nextDeadline() > now) return
    }
    if (this.#gatherWanted) {
      this.#gatherWanted = false
      this.ring.forceGather(now)
    }
    this.ring.expire(now)
    this.layer.table.expire(now)
    this.#survey?.expire(now)
  }

  /** Returns when `expire` is next due, in ms: a past time if work is pending, or Infinity if no timer is set. */
  nextDeadline(): number {
    if (this.#loopback.pending || this.#gatherWanted) return Number.NEGATIVE_INFINITY
    let deadline = earlier(this.ring.nextDeadline(), this.layer.table.nextDeadline())
    if (this.#survey !== undefined) deadline = earlier(deadline, this.#survey.nextDeadline())
    return this.#scheduleMisses === undefined ? deadline : earlier(deadline, this.#scheduleMisses.nextDeadline())
  }

  /** Replaces the ring's timers and limits at run time. */
  setTotemParameters(now: number, parameters: TotemParameters): void {
    this.#now = now
    this.ring.setParameters(now, parameters)
  }

  interfaceChanged(now: number): void {
    this.#now = now
    this.ring.interfaceChanged(now)
  }

  /**
   * Clean shutdown, step 1: services send their final messages. Call `leave` once `drained` is true, or after a
   * timeout, because a stalled ring never drains.
   */
  prepareToLeave(now: number): void {
    this.#now = now
    this.layer.exit()
  }

  /** True once all of this node's outgoing messages have been delivered. */
  get drained(): boolean {
    return this.layer.drained
  }

  /** Clean shutdown, step 2: sends the leave message. Nothing is sent or delivered afterwards. */
  leave(now: number): void {
    this.#now = now
    this.#loopback.clear()
    this.ring.leave(now)
  }

  /** Registers a callback that runs when requests rejected with TRY_AGAIN can be retried. */
  onReady(callback: () => void): void {
    this.#readyCallbacks.push(callback)
  }

  /**
   * Registers a callback that runs after each regular configuration change, and again when its synchronisation
   * completes.
   */
  onMembership(callback: (membership: NodeMembership) => void): void {
    this.#membershipCallbacks.push(callback)
  }

  /** The registered services, sorted by id. */
  get services(): readonly Service[] {
    return this.layer.table.counters.map(entry => entry.service)
  }

  get membership(): NodeMembership {
    return { ring: this.ring.ring, members: this.ring.members, synchronised: !this.layer.sync.running }
  }

  /** The ring of the sender of a join, unless it is this node's ring. */
  #otherRingOf(buf: Uint8Array, off: number, len: number): number | undefined {
    const wire = this.#wire
    const isJoin = wire.open(buf, off, len) === MessageType.join && wire.readJoin(buf, off, len, this.#join)
    return isJoin && this.#join.ringSeq !== this.#ringSeq ? this.#join.ringSeq : undefined
  }

  #receive(buf: Uint8Array, off: number, len: number, from: string): void {
    this.#lastBuf = buf
    this.#lastOff = off
    this.ring.receive(this.#now, buf, off, len, from)
  }

  /** Logs the engine's state, as requested through runtime.blackbox.dump_state. */
  #logState(log: LogSink): void {
    const { ring, layer } = this
    const members = ring.members.join(' ')
    log(
      'notice',
      'MAIN',
      `State of the engine. ring=${ringText(ring.ring)} state=${ring.state} members=${members} synchronising=${layer.sync.running} free=${ring.available()}`,
    )
  }

  #announceMembership(): void {
    const { membership } = this
    this.#ringSeq = membership.ring.seq
    if (membership.synchronised) this.#ignoresPeers = false
    this.#servicesMajority.ringChanged(membership.members)
    for (const callback of this.#membershipCallbacks) callback(membership)
  }
}

// Lets the membership protocol query quorum, independent of the provider. In: the state of the quorum services. Out:
// predictions for sets of nodes. It has no side effects.

/**
 * Returns the quorum rules for the membership protocol, or undefined without a quorum provider, when every ring is
 * quorate.
 */
function quorumRulesOf(quorum: QuorumService, votequorum: VotequorumService | undefined): QuorumRules | undefined {
  if (quorum.provider === 'none') return undefined
  const isQuorate = (): boolean => quorum.quorate
  if (votequorum !== undefined) {
    return {
      isQuorate,
      votesOf: nodeId => votequorum.votesOf(nodeId),
      expectedVotes: () => votequorum.state.highestExpected,
      wouldHaveQuorum: nodeIds => votequorum.state.wouldHaveQuorum(nodeIds, nodeId => votequorum.votesOf(nodeId)),
      tieBreaker: () => votequorum.state.tieBreakerNode,
    }
  }
  // Dynamic voting: a majority of the last primary component stays primary.
  return {
    isQuorate,
    votesOf: () => 1,
    wouldHaveQuorum: nodeIds => 2 * quorum.members.filter(id => nodeIds.includes(id)).length > quorum.members.length,
    tieBreaker: () => undefined,
  }
}
