// The connection to a node that runs in a worker thread. Each group member has a mailbox in shared memory.

import { type EmbeddedListener, ExecutiveThread } from '../../runtime/executive/handle.js'
import type { SharedMemory } from '../../runtime/executive/mailbox.js'
import { mailboxBells } from '../../runtime/executive/mailbox-bell.js'
import { PauseRecord } from '../../runtime/executive/pause-record.js'
import type { ExecutiveSetup } from '../../runtime/executive/setup.js'
import { StallWatch, stallThresholdMs } from '../../runtime/executive/stall-watch.js'
import type { ExecutiveEnd } from '../../runtime/executive/types.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import type { EngineRecording } from '../../runtime/recorder/engine-recording.js'
import type { EngineConnection, EngineListener } from '../core/engine-connection.js'
import { EngineError } from '../core/errors.js'
import type { MemberConnection } from '../core/member-connection.js'
import { forgetSignal, leaveAtSignal } from './exit-signals.js'
import { LocalAccess } from './local-access.js'
import { LocalPeers } from './local-peers.js'
import { MailboxPool } from './mailbox-pool.js'
import { Mailboxes, type MailboxHost } from './mailboxes.js'

/** How long an exiting process waits for its node to leave the ring. */
const EXIT_TIMEOUT_MS = 500

export class WorkerConnection implements EngineConnection, MailboxHost {
  readonly engine: 'native' | 'dgram'
  readonly nodeId: number
  readonly peers: LocalPeers
  readonly services: LocalAccess
  readonly monitor: NodeMonitor
  readonly pauses: PauseRecord
  readonly #executive: ExecutiveThread
  readonly #ended: Promise<void>
  readonly #mailboxes: Mailboxes
  readonly #pool = new MailboxPool()
  #stallWatch: StallWatch | undefined
  #stallTimer: NodeJS.Timeout | undefined
  #stopping = false
  #died = false

  constructor(
    setup: ExecutiveSetup,
    listener: EngineListener,
    log: (record: LogRecord) => void,
    recording: EngineRecording | undefined,
  ) {
    this.engine = setup.isPortable ? 'dgram' : 'native'
    this.nodeId = setup.nodeId
    this.peers = new LocalPeers(setup, message => this.#executive.peers(message))
    let ended: (closing: Promise<void> | undefined) => void = () => {}
    this.#ended = new Promise(resolve => {
      ended = resolve
    })
    const atExit = (): boolean => this.#executive.stopNow(EXIT_TIMEOUT_MS)
    let isExiting = false
    const atSignal = (): unknown => {
      isExiting = true
      return atExit() && this.#executive.ringId?.close()
    }
    const embedded: EmbeddedListener = {
      log,
      reportServices: () => listener.reportServices?.(),
      rung: () => this.#mailboxes.rung(),
      ringChanged: (ring, members) => listener.ringChanged(ring, members),
      synchronized: () => this.#watchStalls(stallThresholdMs(setup.totem.tokenTimeoutMs)),
      membershipExplained: record => this.monitor.membershipChanged(record),
      service: message => this.services.take(message),
      peers: message => this.peers.take(message),
      ended: end => {
        // Rejected calls could end the process with an error, before the signal does.
        if (isExiting) return
        process.off('exit', atExit)
        forgetSignal(atSignal)
        clearInterval(this.#stallTimer)
        this.monitor.close()
        this.#died = end.kind === 'died'
        listener.ended(this.#errorOf(end))
        this.services.end()
        this.peers.end()
        ended(this.#executive.ringId?.close())
      },
    }
    this.#executive = new ExecutiveThread(setup, embedded, recording)
    this.pauses = new PauseRecord(setup.totem.tokenTimeoutMs, this.#executive.pauseSlots)
    this.monitor = new NodeMonitor({
      snapshot: () => this.#executive.snapshot(),
      stalls: () => this.#stallWatch,
      ringIdProblem: () => this.#executive.ringId?.problem,
    })
    this.#mailboxes = new Mailboxes(this, mailboxBells(this.#executive.bells))
    this.services = new LocalAccess(message => this.#executive.program(message))
    process.on('exit', atExit)
    leaveAtSignal(atSignal)
  }

  get configuredNodeIds(): readonly number[] {
    return this.peers.nodeIds
  }

  /** True if the worker thread itself has crashed, as opposed to a ring or configuration error. */
  get died(): boolean {
    return this.#died
  }

  allocate(bytes: number): SharedMemory {
    return this.#pool.allocate(bytes)
  }

  release(memories: readonly SharedMemory[]): void {
    this.#pool.release(memories)
  }

  growMember(id: number, memory: SharedMemory): void {
    this.#executive.growMember(id, memory as SharedArrayBuffer)
  }

  addMember(memory: SharedMemory): void {
    this.#executive.addMember(memory as SharedArrayBuffer)
  }

  ring(): void {
    this.#executive.ring()
  }

  reportHost(text: string): void {
    this.#executive.reportHost(text)
  }

  open(rung: () => void): MemberConnection {
    return this.#mailboxes.open(rung)
  }

  stop(): Promise<void> {
    this.#stopping = true
    this.#executive.leave()
    return this.#ended
  }

  /** Starts with the first ring, because the thread has no heartbeat while it loads. */
  #watchStalls(thresholdMs: number): void {
    if (this.#stallWatch !== undefined) return
    const beat = (): number => Atomics.load(this.#executive.heartbeat, 0)
    const watch = new StallWatch(thresholdMs, performance.now(), beat())
    this.#stallWatch = watch
    this.#stallTimer = setInterval(() => watch.observe(performance.now(), beat()), thresholdMs).unref()
  }

  #errorOf(end: ExecutiveEnd): Error | undefined {
    switch (end.kind) {
      case 'left':
        return this.#stopping || end.reason === undefined
          ? undefined
          : new EngineError(`the node has left: ${end.reason}`)
      case 'killed':
        return new EngineError(end.reason)
      case 'fatal':
        return new EngineError(end.message, { cause: { exitCode: end.code, systemCode: end.systemCode } })
      case 'died':
        return new EngineError(`the thread of the node stopped: ${end.error?.message ?? `exit code ${end.exitCode}`}`, {
          cause: end.error,
        })
    }
  }
}
