// The executive: runs one node on the real event loop, with its host resources and its clients. In: its setup, messages
// from the main thread. Out: ring traffic, and reports to the main thread of new rings, explanations and its exit. It
// blocks only on the loop's descriptors, and briefly to pace the token or to hold it for a client. The ways it can
// exit are in docs/internals/runtime.md.

import { earlier } from '../../base/deadlines.js'
import { wordingFor } from '../../base/program-wording.js'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { optimiseSooner, preferQuickCompiler, prepareQuickCompiler } from '../../base/sys/jit.js'
import { Epoll } from '../../base/sys/layout.js'
import type { WireGeneration } from '../../base/wire/generation.js'
import { OPEN_RING_KEY, STATE_DIR_KEY } from '../../base/wire/host-report.js'
import { ExitCode } from '../../engine/config/exit-codes.js'
import { ClusterNode } from '../../engine/node/node.js'
import type { NodeConfig, NodeMembership } from '../../engine/node/types.js'
import type { ConfigurationRead } from '../../engine/services/cfg/types.js'
import { LogFilter } from '../log/filter.js'
import type { RemoteLog } from '../log/remote.js'
import { IntervalHistogram } from '../observe/interval-histogram.js'
import { missedReloadWarning } from '../observe/sickness.js'
import { EngineRecorder } from '../recorder/engine-recorder.js'
import { Absences } from './absences.js'
import { createDeathNotice, createRunId } from './death-notice.js'
import { ExpectedVotesFile } from './expected-votes-file.js'
import { Explanations } from './explanations.js'
import { HOST_READINGS } from './host-readings.js'
import { LastMessages } from './last-messages.js'
import { type LibraryServer, servePortably, servePrograms } from './library-server.js'
import { LINGER_MS, Lingering } from './lingering.js'
import { LocalMembers } from './local-members.js'
import { LocalPrograms } from './local-programs.js'
import { type LoopWorker, RingLoop } from './loop.js'
import { mailboxBells } from './mailbox-bell.js'
import type { MainThreadPort } from './main-thread-port.js'
import { MtuEcho } from './mtu-echo.js'
import { MtuWatch } from './mtu-watch.js'
import { NodeReporter } from './node-reporter.js'
import { takeSnapshot } from './node-snapshot.js'
import { openaisNodesFile } from './openais-nodes-file.js'
import { PauseRecord } from './pause-record.js'
import { Peers } from './peers.js'
import { PortableLoop } from './portable-loop.js'
import { type FromExecutive, StopWish, type ToExecutive, type WorkerData } from './protocol.js'
import { Reconfiguration } from './reconfiguration.js'
import { RingIdReserve } from './ring-id-reserve.js'
import { type ExecutiveSetup, liveMap, nodeConfig, openRingIdStore, ringsPartsOf } from './setup.js'
import { sleepMaxMs } from './stall-watch.js'
import { Tracer } from './tracer.js'

/**
 * How long a graceful shutdown waits for the services' final messages to be sent. A ring that has lost its token never
 * sends them.
 */
const DRAIN_MS = 1000
/** Used instead of a membership record number when probing the hosts of nodes that have not joined. */
const NO_RECORD = 0
/** A ring is in use once it has delivered this many packets. On Node.js 20, optimising an idle one wastes CPU. */
const IN_USE_PACKETS = 50
/** A flood of joins must not fill the main thread's queue. */
const ADDRESS_TAKEN_PAUSE_MS = 100

export class Executive {
  readonly #main: MainThreadPort
  readonly #log: RemoteLog
  readonly #ringId: ReturnType<typeof openRingIdStore>
  readonly #expectedVotes: ExpectedVotesFile | undefined
  readonly #loop: RingLoop
  readonly #explanations: Explanations
  readonly #absences: Absences
  readonly #mtu: MtuWatch
  readonly #peers: Peers
  readonly #reconfiguration: Reconfiguration
  readonly #reporter: NodeReporter
  readonly #node: ClusterNode
  /** Histograms of the time between tokens, and of how late timers fired. */
  readonly #intervals = new IntervalHistogram()
  readonly #delays = new IntervalHistogram()
  /** The clients: group members in this process, IPC clients on this host, and in-process service connections. */
  readonly #members: LocalMembers
  readonly #lingering: Lingering
  readonly #programs: LibraryServer | undefined
  readonly #local: LocalPrograms
  readonly #tracer: Tracer
  /** The deadline of a graceful shutdown; undefined until one is requested. */
  #drainUntil: number | undefined
  /** The position from which the ring counts as in use; undefined while it is not synchronised. */
  #inUseFrom: number | undefined
  /** The address of another node with this node's id. */
  #idTakenBy: string | undefined
  #reportTakenAt = Number.NEGATIVE_INFINITY
  #lastMessages: LastMessages | undefined
  #isTuned = false
  #hasSynchronised = false
  /** False in a ring of one node, whose token returns at no cost. */
  #hasPeers = false

  constructor({ setup, bells, recording, ringIds }: WorkerData, main: MainThreadPort, log: RemoteLog) {
    this.#main = main
    this.#log = log
    this.#ringId = openRingIdStore(setup, new RingIdReserve(ringIds), () => main.tell({ type: 'ringIdUsed' }))
    const config = nodeConfig(setup)
    this.#loop = this.#createLoop(setup, config.wire)
    this.#expectedVotes = setup.stateDir === undefined ? undefined : new ExpectedVotesFile(setup.stateDir, log.log)
    const map = liveMap(setup.map)
    this.#peers = this.#createPeers(setup, map)
    this.#reporter = new NodeReporter({
      setup,
      map,
      members: () => this.#node.ring.members,
      links: this.#loop.transport,
      now: this.#loop.clock,
      devicePollAgeMs: () => this.#node.votequorum && this.#loop.clock() - this.#node.votequorum.device.polledAt,
      crashLoops: () =>
        this.#explanations.sickness().sick.flatMap(({ reason, nodeId }) => (reason === 'crash_loop' ? nodeId : [])),
      inspectionWanted: () => main.tell({ type: 'inspectHost' }),
    })
    this.#reconfiguration = this.#createReconfiguration(setup, map)
    this.#explanations = this.#createExplanations(setup)
    this.#mtu = new MtuWatch({
      setup,
      transport: this.#loop.transport,
      ring: () => this.#node.ring,
      map,
      prober: new MtuEcho(this.#loop),
      log: log.log,
    })
    this.#tracer = new Tracer(log.trace, recording && new EngineRecorder(recording, steadyTimeOfDay))
    this.#node = this.#createNode(config, map, setup)
    this.#node.confdb.setRepeatedItems(setup.repeatedItems)
    const { stateDir } = setup
    if (stateDir) this.#node.cmap.stats.defineUnlisted(STATE_DIR_KEY, () => ({ type: 'str', value: stateDir }))
    this.#node.cmap.stats.defineUnlisted(OPEN_RING_KEY, () => ({
      type: 'u8',
      value: setup.isOnLoopback || this.#reporter.hasKey ? 0 : 1,
    }))
    this.#reconfiguration.attach(this.#node)
    for (const part of [this.#loop.transport, this.#explanations, this.#mtu, this.#reconfiguration]) {
      part.defineStats(this.#node.cmap.stats)
    }
    this.#loop.transport.publish(map)
    this.#absences = new Absences({
      nodeId: setup.nodeId,
      wording: wordingFor(setup),
      transport: this.#loop.transport,
      map,
      members: () => this.#node.ring.members,
      mtu: () => this.#mtu.report(),
      sickness: () => this.#explanations.sickness(),
      log: log.log,
      hostsWanted: hosts => main.tell({ type: 'hostsWanted', record: NO_RECORD, hosts }),
    })
    this.#loop.addWorker(this.#housekeeping())
    this.#members = new LocalMembers({
      cpg: this.#node.cpg,
      nodeId: this.#node.nodeId,
      ringUser: () => main.ringMembers(),
      bells: mailboxBells(bells),
      ...(setup.maxQueuedBytes === undefined ? {} : { maxQueuedBytes: setup.maxQueuedBytes }),
    })
    if (setup.ipc === undefined) this.#programs = undefined
    else if (this.#loop instanceof PortableLoop)
      this.#programs = servePortably(setup.ipc, this.#node, this.#loop, log.log)
    else this.#programs = servePrograms(setup.ipc, this.#node, this.#loop, log.log)
    this.#lingering = this.#programs === undefined ? this.#lingerForMembers() : this.#lingerForClients(this.#programs)
    this.#local = new LocalPrograms({
      services: this.#node.services,
      port: this.#node.layer.port,
      tellTime: () => this.#node.advance(this.#loop.clock()),
      tell: message => main.tellProgram(message),
    })
    this.#selectTraces()
    this.#node.onReady(() => this.#resumeRequests())
    this.#node.onMembership(membership => this.#membershipChanged(membership))
    if (this.#loop instanceof PortableLoop) main.onMessage(this.#loop.addSignal(() => this.#rung()))
    else {
      if (setup.scheduling !== undefined) this.#lockMemory()
      this.#loop.addFd(main.wakerFd!, Epoll.IN, () => this.#rung())
    }
    this.#loop.attach(this.#node)
    if (this.#programs !== undefined) prepareQuickCompiler('daemon')
    // A daemon without live names has fixed addresses and no side datagrams, as the C daemon has.
    if (setup.ipc === undefined || setup.hasLiveNames) this.#peers.start()
    else this.#peers.watchNotices()
  }

  /** Runs until the node leaves the ring or is killed, and returns which happened. Rejects on a fatal error. */
  async run(): Promise<FromExecutive> {
    try {
      await this.#programs?.listening
      if (this.#programs !== undefined) this.#main.tell({ type: 'listening' })
      await this.#loop.run(() => this.#shouldStop())
    } catch (error) {
      this.#loop.transport.abort?.()
      this.#programs?.abort()
      throw error
    }
    this.#members.notify()
    const { killedReason, leaveReason } = this.#main
    this.#programs?.close()
    if (killedReason === undefined) this.#loop.leave()
    this.#mtu.close()
    this.#loop.close()
    this.#ringId.close()
    this.#expectedVotes?.close()
    if (this.#idTakenBy !== undefined) {
      const message = `The node at ${this.#idTakenBy} already has the node id ${this.#node.nodeId}. Give this node another.`
      return { type: 'fatal', code: ExitCode.CONFIGURATION, message }
    }
    return killedReason === undefined ? { type: 'left', reason: leaveReason } : { type: 'killed', reason: killedReason }
  }

  // ---- components ------------------------------------------------------------------------------------------------

  #createLoop(setup: ExecutiveSetup, wire: WireGeneration): RingLoop {
    const Loop = isPortableEngine() ? PortableLoop : RingLoop
    const rings = ringsPartsOf(setup, wire, by => this.#addressTaken(by))
    return new Loop({
      transport: setup.transport,
      ringId: this.#ringId,
      log: this.#log.log,
      shutdownRequested: reason => this.#main.leaveWanted(reason),
      heartbeat: this.#main.heartbeat,
      // Only the application of an embedded node reads it.
      ...(setup.ipc === undefined && { pauses: new PauseRecord(setup.totem.tokenTimeoutMs, this.#main.pauseSlots) }),
      sleepMaxMs: sleepMaxMs(setup.totem.tokenTimeoutMs),
      ...(rings && { rings }),
    })
  }

  #addressTaken(by: string): void {
    if (this.#loop.now < this.#reportTakenAt) return
    this.#reportTakenAt = this.#loop.now + ADDRESS_TAKEN_PAUSE_MS
    this.#main.tell({ type: 'addressTaken', by })
  }

  /** Combines the components that rarely have work. V8 inlines these calls, unlike those in a loop. */
  #housekeeping(): LoopWorker {
    return {
      nextDeadline: () =>
        earlier(
          earlier(this.#reconfiguration.nextDeadline(), this.#peers.nextDeadline()),
          earlier(this.#absences.nextDeadline(), this.#mtu.nextDeadline()),
        ),
      work: now => {
        let worked = this.#reconfiguration.work(now)
        if (this.#peers.work(now)) worked = true
        if (this.#absences.work(now)) worked = true
        return this.#mtu.work(now) || worked
      },
    }
  }

  #createPeers(setup: ExecutiveSetup, map: ReturnType<typeof liveMap>): Peers {
    return new Peers({
      setup,
      map,
      transport: this.#loop.transport.peers,
      clock: this.#loop.clock,
      log: this.#log.log,
      lookUp: name => this.#main.tell({ type: 'lookUp', name }),
      tell: message => this.#main.tellPeers(message),
      connect: () => this.#node.connect(this.#loop.clock()),
      removed: nodeId => this.#explanations.ordered({ kind: 'removed', nodeId }),
    })
  }

  #createReconfiguration(setup: ExecutiveSetup, map: ReturnType<typeof liveMap>): Reconfiguration {
    const { transport, tuning } = setup
    return new Reconfiguration({
      map,
      transport: this.#loop.transport,
      clock: this.#loop.clock,
      log: this.#log.log,
      facts: tuning,
      members: transport.members,
      keys: transport.transport === 'knet' ? transport.crypto : undefined,
      liveNames: setup.hasLiveNames ? this.#peers : undefined,
      main: this.#main,
      ordered: order => this.#explanations.ordered(order),
      reloaded: configuration => this.#reporter.reloaded(configuration),
    })
  }

  #createExplanations(setup: ExecutiveSetup): Explanations {
    return new Explanations({
      nodeId: setup.nodeId,
      wording: wordingFor(setup),
      transport: this.#loop.transport,
      ring: () => this.#node.ring,
      log: this.#log.log,
      now: this.#loop.clock,
      timeOfDay: Date.now,
      hostsWanted: (record, hosts) => this.#main.tell({ type: 'hostsWanted', record, hosts }),
      recorded: record => this.#main.tell({ type: 'membership', record }),
    })
  }

  #createNode(
    config: NodeConfig,
    map: ReturnType<typeof liveMap>,
    { hostReport, stateDir }: WorkerData['setup'],
  ): ClusterNode {
    const { transport } = this.#loop
    const links = transport.noticeLinks
    const deathNotice =
      links &&
      createDeathNotice(config.nodeId, links, notice => this.#main.tell({ type: 'deathNotice', notice }), this.#log.log)
    const netMtu = transport.fitFrames?.(config.totem.netMtu) ?? config.totem.netMtu
    return new ClusterNode({
      config: { ...config, totem: { ...config.totem, netMtu } },
      output: { ...this.#loop.output, runId: createRunId(), deathNotice },
      random: Math.random,
      hostReport,
      reporter: this.#reporter,
      whileIsolated: this.#peers.whileIsolated,
      admits: this.#peers.admits,
      observer: this.#tracer.observer,
      totemEvent: (now, event) => {
        this.#explanations.take(now, event)
        this.#mtu.take(now, event)
        this.#lastMessages?.take(event)
        if (event.kind === 'membershipFormed') {
          this.#absences.joined(event.joined)
          this.#reporter.joined(now, event.joined)
        }
        if (event.kind === 'nodeIdTaken') this.#idTakenBy ??= event.by
        transport.totemEvent?.(now, event)
      },
      tokenReceived: now => {
        this.#intervals.mark(now)
        if (!this.#isTuned) this.#tuneOnceInUse()
        this.#lingering.tokenCame()
        // Events that this token has made safe need not wait until it is forwarded.
        if (this.#node.ring.isAllSafe) this.#programs?.announce()
      },
      deliveredEarly: () => {
        this.#members.notify()
        this.#programs?.announce()
      },
      late: ms => this.#delays.add(ms),
      map,
      host: this.#reconfiguration,
      expectedVotes: this.#expectedVotes,
      openaisStore: stateDir === undefined ? undefined : openaisNodesFile(stateDir),
      readings: HOST_READINGS,
      addressesOf: nodeId => transport.addressesOf(nodeId),
      sendFailures: () => transport.stats.continuousSendFailures,
      dumpFlightData: () => this.#main.tell({ type: 'flightDataWanted' }),
    })
  }

  #tuneOnceInUse(): void {
    if (this.#inUseFrom === undefined || this.#node.ring.position < this.#inUseFrom) return
    this.#isTuned = true
    // An embedded node shares V8's flags with its application.
    if (this.#programs !== undefined) optimiseSooner()
  }

  #lockMemory(): void {
    const refused = this.#loop.lockMemory()
    if (refused === undefined) return
    this.#log.log('warning', 'MAIN', `Could not lock the ring's buffers in memory: ${refused.message}`)
  }

  // ---- clients ---------------------------------------------------------------------------------------------------

  #lingerForMembers(): Lingering {
    return new Lingering({
      limitMs: LINGER_MS.embedded,
      haveAnswers: () => this.#members.notify() && this.#node.layer.sent && this.#node.ring.isAllSafe,
      haveRequests: () => this.#main.isRung,
      performRequests: () => {
        this.#main.expectRing()
        return this.#members.service(true)
      },
      clock: this.#loop.clock,
    })
  }

  #lingerForClients(programs: LibraryServer): Lingering {
    const { ring, layer } = this.#node
    return new Lingering({
      limitMs: LINGER_MS.daemon,
      haveAnswers: () => this.#hasPeers && ring.isAllSafe && programs.answerCaller() && layer.sent,
      haveRequests: waitMs => programs.awaitCaller(waitMs),
      performRequests: () => {
        programs.serveCaller()
        return false
      },
      clock: this.#loop.clock,
    })
  }

  /** Retries the client requests that the ring refused earlier. */
  #resumeRequests(): void {
    this.#members.service()
    this.#programs?.resume()
    this.#local.resume()
  }

  #membershipChanged({ ring, members, synchronised }: NodeMembership): void {
    this.#loop.transport.ringFormed(members.length)
    this.#peers.ringChanged(members)
    this.#hasPeers = members.length > 1
    this.#inUseFrom = synchronised ? this.#node.ring.position + IN_USE_PACKETS : undefined
    if (synchronised) {
      if (!this.#hasSynchronised && this.#programs !== undefined) preferQuickCompiler('daemon')
      this.#hasSynchronised = true
      this.#programs?.synchronised()
      this.#local.synchronised()
      this.#main.tell({ type: 'ring', ring, members })
    } else {
      this.#programs?.synchronising()
      this.#local.synchronising()
    }
  }

  // ---- the main thread -------------------------------------------------------------------------------------------

  #rung(): void {
    // A request may start a timer of the ring, whose clock has stood still since the last packet.
    this.#node.advance(this.#loop.now)
    this.#main.take(message => this.#take(message))
    this.#members.service()
  }

  #take(message: ToExecutive): void {
    switch (message.type) {
      case 'member':
        this.#members.add(message.memory)
        break
      case 'memberGrown':
        this.#members.grow(message.id, message.memory)
        break
      case 'program':
        this.#local.take(message.message)
        break
      case 'peers':
        this.#node.advance(this.#loop.clock())
        this.#peers.take(message.message)
        break
      case 'configuration':
        this.#configurationRead(message.read)
        break
      case 'inspection':
        this.#reporter.inspected(message.inspection)
        break
      case 'logFilesReopened':
        this.#node.cfg.logFilesReopened(message.worked)
        break
      case 'hostsAnswered':
        if (message.record === NO_RECORD) this.#absences.hostsAnswered(message.nodeIds)
        else this.#explanations.hostsAnswered(message.record, message.nodeIds)
        break
      case 'snapshotWanted':
        this.#sendSnapshot()
        break
      case 'rebind':
        this.#loop.transport.rebind?.(message.address)
        break
      case 'hostReport':
        this.#node.cmap.reportHost(message.text)
        break
      case 'logFilter':
        this.#log.setFilter(new LogFilter(message.filter))
        this.#selectTraces()
    }
  }

  #selectTraces(): void {
    const gates = this.#programs === undefined ? [this.#local.gate] : [this.#local.gate, this.#programs.gate]
    this.#tracer.select(this.#log.filter, this.#node.layer.table, gates)
  }

  #configurationRead(read: ConfigurationRead): void {
    this.#node.advance(this.#loop.clock())
    this.#node.cfg.configurationRead(read)
    const warning = missedReloadWarning(this.#explanations.sickness())
    if (warning !== undefined) this.#log.log('warning', 'CFG', warning)
    this.#explanations.listed(read.kind !== 'invalid' || read.unlisted !== true)
    this.#loop.transport.releaseInput()
  }

  #sendSnapshot(): void {
    const snapshot = takeSnapshot({
      node: this.#node,
      transport: this.#loop.transport,
      intervals: this.#intervals,
      delays: this.#delays,
      programs: this.#programs?.count ?? 0,
      explanations: this.#explanations,
      time: Date.now(),
    })
    this.#main.tell({ type: 'snapshot', snapshot })
  }

  /** Checked before every loop turn. A graceful shutdown waits until the services' final messages are sent. */
  #shouldStop(): boolean {
    this.#members.worked()
    const { stopWish, killedReason } = this.#main
    if (stopWish === StopWish.AT_ONCE || (killedReason ?? this.#idTakenBy) !== undefined) return true
    // The other members wait for this node in their synchronisation, so it cannot wait for its programs to stop.
    if (this.#node.layer.hasWithdrawn) return true
    if (stopWish === StopWish.NONE) return false
    const now = this.#loop.clock()
    if (this.#drainUntil === undefined) {
      if (this.#programs !== undefined) this.#lastMessages ??= new LastMessages(this.#node.ring)
      this.#programs?.refuse()
      if (this.#programs?.isDraining) return false
      this.#drainUntil = now + DRAIN_MS
      this.#members.closeAll()
      this.#node.prepareToLeave(now)
    }
    const isDelivered = this.#node.drained && (this.#lastMessages?.haveReachedMembers() ?? true)
    if (!isDelivered && now < this.#drainUntil) return false
    const warn = (text: string): void => this.#log.log('warning', 'MAIN', text)
    if (!isDelivered) warn(`The ring did not deliver this node's last messages in ${DRAIN_MS} ms. They may be lost.`)
    for (const nodeId of this.#lastMessages?.lostMembers ?? [])
      warn(`Node ${nodeId} became unreachable during the shutdown. It may lack this node's last messages.`)
    return true
  }
}

/** A monotonic time of day, as recordings require. It does not follow corrections of the system clock. */
function steadyTimeOfDay(): number {
  return performance.timeOrigin + performance.now()
}
