// The main thread's handle on the executive: starts the worker thread, forwards its messages, wakes it and stops it.
// Used by both the daemon and the embedded library. In: a setup and a listener. Out: a handle. Does not depend on what
// runs in the worker.

import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { LogSink } from '../../base/log-types.js'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { openEventFd, signalEventFd } from '../../base/sys/eventfd.js'
import { BUNDLE_ADVICE, hasPackageFile, packageFile } from '../../base/sys/package-files.js'
import { closeFd } from '../../base/sys/thread-fd.js'
import { openWakeUpPipe, type WakeUpPipe } from '../../base/sys/wake-up-pipe.js'
import { isStopNotice } from '../../base/wire/stop-notice.js'
import type { NodeSnapshot } from '../observe/snapshot.js'
import type { EngineRecording } from '../recorder/engine-recording.js'
import { DeathNoticeKeeper, routesOf } from './death-notice-keeper.js'
import type { LostHost } from './explanations.js'
import { answeringNodes } from './host-answers.js'
import type { FromService, ToService } from './local-programs.js'
import { BELLS_BYTES } from './mailbox-bell.js'
import { NameLookups } from './name-service.js'
import type { HostInspection } from './node-reporter.js'
import type { FromPeers, ToPeers } from './peers.js'
import {
  type FromExecutive,
  PAUSES_OFFSET,
  SHARED_BYTES,
  SharedWord,
  StopWish,
  type ToExecutive,
  type WorkerData,
} from './protocol.js'
import { RingIdWriter } from './ring-id-writer.js'
import { type ExecutiveSetup, ringIdFileName } from './setup.js'
import { inspectEmbeddedHost } from './state-folders.js'
import type { ExecutiveEnd, ExecutiveHandle, ExecutiveListener } from './types.js'

/** The additional events that the embedded library listens for. */
export interface EmbeddedListener extends ExecutiveListener {
  /** Called when mailboxes have changed. */
  rung(): void
  /** Called with a response or event from one of the node's services. */
  service(message: FromService): void
  peers(message: FromPeers): void
}

/** The type of Atomics.waitAsync, which Node.js has but the type definitions for its oldest supported version lack. */
interface WaitAsync {
  waitAsync(
    words: Int32Array,
    index: number,
    value: number,
  ): { readonly async: true; readonly value: Promise<string> } | { readonly async: false }
}

const THREAD_PROGRAM = 'bin/ring-thread.cjs'

/** Why the executive's thread cannot start in this program; undefined if it can. */
export function threadProblem(): string | undefined {
  return hasPackageFile(THREAD_PROGRAM) ? undefined : BUNDLE_ADVICE
}

export class ExecutiveThread implements ExecutiveHandle {
  readonly heartbeat: Int32Array
  readonly pauseSlots: BigInt64Array
  /** Shared memory for the queues of changed mailboxes (mailbox-bell.ts). */
  readonly bells = new SharedArrayBuffer(BELLS_BYTES)
  readonly ringId: RingIdWriter | undefined
  readonly #worker: Worker
  readonly #words: Int32Array
  readonly #wakerFd: number | undefined
  readonly #wakeUps: WakeUpPipe | undefined
  readonly #listener: ExecutiveListener & Partial<EmbeddedListener>
  /** The pending snapshot request, and the function that resolves it. */
  #snapshot: Promise<NodeSnapshot> | undefined
  #snapshotTaken: (snapshot: NodeSnapshot) => void = () => {}
  readonly #recording: EngineRecording | undefined
  readonly #isDaemon: boolean
  readonly #servicesFolder: string | undefined
  readonly #deathNotice: DeathNoticeKeeper
  readonly #lookups = new NameLookups((name, addresses, failure) =>
    this.peers({ kind: 'answer', name, addresses, failure }),
  )
  #lastWord: ExecutiveEnd | undefined
  #error: Error | undefined
  #ended = false

  constructor(
    setup: ExecutiveSetup,
    listener: ExecutiveListener & Partial<EmbeddedListener>,
    recording?: EngineRecording,
  ) {
    const shared = new SharedArrayBuffer(SHARED_BYTES)
    this.#words = new Int32Array(shared)
    this.heartbeat = this.#words.subarray(SharedWord.HEARTBEAT, SharedWord.HEARTBEAT + 1)
    this.pauseSlots = new BigInt64Array(shared, PAUSES_OFFSET)
    this.#listener = listener
    this.#recording = recording
    this.#isDaemon = setup.ipc !== undefined
    this.#servicesFolder = setup.servicesFolder
    const log: LogSink = (level, subsystem, message) => listener.log({ timeMs: Date.now(), level, subsystem, message })
    if (setup.stateDir !== undefined)
      this.ringId = new RingIdWriter(join(setup.stateDir, ringIdFileName(setup)), log, this.#isDaemon)
    this.#deathNotice = new DeathNoticeKeeper(
      log,
      (this.#isDaemon && process.env.COROSYNC_DEATH_NOTICE_FILE) || undefined,
    )
    const isPortable = setup.isPortable ?? isPortableEngine()
    this.#wakerFd = isPortable ? undefined : openEventFd()
    this.#wakeUps = isPortable ? undefined : listener.rung && openWakeUpPipe(this.#rung)
    const data: WorkerData = {
      setup,
      shared,
      bells: this.bells,
      ringIds: this.ringId?.reserve.memory,
      wakerFd: this.#wakerFd,
      mainWakerFd: this.#wakeUps?.writeFd,
      ...(recording === undefined ? {} : { recording: recording.memory }),
    }
    try {
      this.#worker = new Worker(packageFile(THREAD_PROGRAM), { workerData: data, name: 'corosync-ring' })
    } catch (error) {
      this.#closeWakers()
      throw error
    }
    this.#worker.on('message', (message: FromExecutive) => this.#take(message))
    this.#worker.on('error', error => {
      this.#error = error as Error
    })
    this.#worker.on('exit', code => this.#exited(code))
    if (listener.rung !== undefined) this.#awaitRing()
  }

  /** Wakes the executive, unless a wake-up is already pending. */
  ring(): void {
    if (this.#ended) return
    if (Atomics.exchange(this.#words, SharedWord.TO_EXECUTIVE, 1) === 0) this.#wake()
  }

  /** Passes the shared-memory mailbox of a new in-process group member to the executive. */
  addMember(memory: SharedArrayBuffer): void {
    if (this.#ended) return
    this.#post({ type: 'member', memory })
  }

  /** Passes the memory with a mailbox's enlarged ring buffers to the executive. */
  growMember(id: number, memory: SharedArrayBuffer): void {
    this.#post({ type: 'memberGrown', id, memory })
  }

  /** Sends a message to one of the node's services. */
  program(message: ToService): void {
    this.#post({ type: 'program', message })
  }

  peers(message: ToPeers): void {
    this.#post({ type: 'peers', message })
  }

  reportHost(text: string): void {
    this.#post({ type: 'hostReport', text })
  }

  rebind(address: string): void {
    this.#post({ type: 'rebind', address })
  }

  snapshot(): Promise<NodeSnapshot> {
    if (this.#ended) return Promise.reject(new Error('the ring thread has exited'))
    this.#snapshot ??= new Promise(resolve => {
      this.#snapshotTaken = resolve
      this.#post({ type: 'snapshotWanted' })
    })
    return this.#snapshot
  }

  leave(): void {
    Atomics.compareExchange(this.#words, SharedWord.STOP, StopWish.NONE, StopWish.LEAVE)
    this.ring()
  }

  stopNow(timeoutMs: number): boolean {
    if (this.#ended) return true
    Atomics.store(this.#words, SharedWord.STOP, StopWish.AT_ONCE)
    this.#wake()
    Atomics.wait(this.#words, SharedWord.STOPPED, 0, timeoutMs)
    const stopped = Atomics.load(this.#words, SharedWord.STOPPED) !== 0
    if (stopped) this.#deathNotice.keep(undefined)
    if (stopped) this.#recording?.end('left')
    else this.#recording?.end('failed', 'the executive did not stop')
    return stopped
  }

  #take(message: FromExecutive): void {
    switch (message.type) {
      case 'log':
        Atomics.sub(this.#words, SharedWord.LINES_WAITING, 1)
        this.#listener.log(message.record)
        break
      case 'ring':
        this.#listener.ringChanged?.(message.ring, message.members)
        this.#listener.synchronized()
        break
      case 'snapshot':
        this.#snapshot = undefined
        this.#snapshotTaken(message.snapshot)
        break
      case 'membership':
        this.#listener.membershipExplained?.(message.record)
        break
      case 'hostsWanted':
        this.#askHosts(message.record, message.hosts)
        break
      case 'service':
        Atomics.sub(this.#words, SharedWord.SERVICE_WAITING, 1)
        this.#listener.service?.(message.message)
        break
      case 'peers':
        if (message.message.kind === 'datagram') Atomics.sub(this.#words, SharedWord.SIDE_WAITING, 1)
        if (message.message.kind === 'datagram' && isStopNotice(message.message.bytes))
          this.#listener.stopNotice?.(message.message.bytes)
        else this.#listener.peers?.(message.message)
        break
      case 'ringIdUsed':
        this.ringId?.refill()
        break
      case 'lookUp':
        this.#lookups.start(message.name)
        break
      case 'deathNotice':
        this.#deathNotice.keep(message.notice)
        this.#listener.noticeRoutes?.(routesOf(message.notice))
        break
      case 'listening':
        this.#listener.listening?.()
        break
      case 'addressTaken':
        this.#listener.addressTaken?.(message.by)
        break
      case 'flightDataWanted':
        this.#listener.flightDataWanted?.()
        break
      case 'readConfiguration':
        this.#readConfiguration()
        break
      case 'inspectHost':
        this.#inspectHost()
        break
      case 'reopenLogFiles':
        this.#post({ type: 'logFilesReopened', worked: this.#listener.tasks?.reopenLogFiles() ?? false })
        break
      case 'loggingChanged': {
        const filter = this.#listener.tasks?.loggingChanged(message.entries)
        if (filter !== undefined) this.#post({ type: 'logFilter', filter })
        break
      }
      case 'leaveWanted':
        if (this.#listener.tasks === undefined) this.leave()
        else this.#listener.tasks.leaveWanted(message.reason)
        break
      case 'killed':
        this.#lastWord = { kind: 'killed', reason: message.reason }
        break
      case 'left':
        this.#lastWord = { kind: 'left', reason: message.reason }
        break
      case 'fatal': {
        const { type: kind, ...failure } = message
        this.#lastWord = { kind, ...failure }
      }
    }
  }

  async #askHosts(record: number, hosts: readonly LostHost[]): Promise<void> {
    this.#post({ type: 'hostsAnswered', record, nodeIds: await answeringNodes(hosts) })
  }

  async #inspectHost(): Promise<void> {
    const ofEmbeddedNode = async (): Promise<HostInspection> =>
      inspectEmbeddedHost(this.#servicesFolder, this.#listener.reportServices?.())
    const found = await (this.#listener.tasks?.inspectHost?.() ?? ofEmbeddedNode()).catch(() => undefined)
    const problems = found?.problems?.concat(this.ringId?.problem ?? [])
    this.#post({ type: 'inspection', inspection: { file: undefined, ...found, problems } })
  }

  #readConfiguration(): void {
    const { tasks } = this.#listener
    if (tasks === undefined) {
      const problem = 'this node is configured by its program and has no configuration file'
      this.#post({ type: 'configuration', read: { kind: 'unreadable', problem } })
      return
    }
    tasks.readConfiguration().then(
      read => this.#post({ type: 'configuration', read }),
      // Reply even on an unexpected error, because the executive waits for the result.
      (error: Error) => this.#post({ type: 'configuration', read: { kind: 'unreadable', problem: error.message } }),
    )
  }

  #post(message: ToExecutive): void {
    if (this.#ended) return
    this.#worker.postMessage(message)
    // Not `ring`: the executive reads its messages only after a wake-up through the descriptor.
    this.#wake()
  }

  #wake(): void {
    if (this.#wakerFd === undefined) this.#worker.postMessage({ type: 'wake' } satisfies ToExecutive)
    else signalEventFd(this.#wakerFd)
  }

  #exited(exitCode: number): void {
    this.#ended = true
    this.#lookups.close()
    this.#closeWakers()
    // The last wake-up may still have been in the pipe.
    if (this.#wakeUps !== undefined) this.#rung()
    const end: ExecutiveEnd = this.#lastWord ?? { kind: 'died', error: this.#error, exitCode }
    // Keep the death notice only for a daemon that failed, which is about to exit. A process with an embedded node may
    // keep running.
    if (end.kind === 'left' || !this.#isDaemon) this.#deathNotice.keep(undefined)
    if (end.kind === 'left') this.#recording?.end('left', end.reason)
    else if (end.kind === 'killed') this.#recording?.end('failed', end.reason)
    else this.#recording?.end('failed', end.kind === 'fatal' ? end.message : end.error?.message)
    const closing = this.ringId?.close()
    // The daemon exits in `ended`. An application must learn at once that its node is gone.
    if (closing !== undefined && this.#isDaemon && end.kind === 'left') closing.then(() => this.#listener.ended(end))
    else this.#listener.ended(end)
  }

  #closeWakers(): void {
    if (this.#wakerFd !== undefined) closeFd(this.#wakerFd)
    this.#wakeUps?.close()
    // Release the pending Atomics.waitAsync promise.
    Atomics.notify(this.#words, SharedWord.TO_MAIN)
  }

  #awaitRing(): void {
    if (this.#ended || this.#wakeUps !== undefined) return
    const wait = (Atomics as unknown as WaitAsync).waitAsync(this.#words, SharedWord.TO_MAIN, 0)
    // If a wake-up is already pending, still yield to the event loop, or the rest of the process starves.
    if (wait.async) wait.value.then(this.#rung)
    else setImmediate(this.#rung)
  }

  readonly #rung = (): void => {
    // An atomic exchange, so that plain reads see what the executive wrote before the wake-up.
    Atomics.exchange(this.#words, SharedWord.TO_MAIN, 0)
    try {
      this.#listener.rung?.()
    } finally {
      this.#awaitRing()
    }
  }
}

/** Starts the executive's thread for the daemon. */
export function startExecutive(
  setup: ExecutiveSetup,
  listener: ExecutiveListener,
  recording?: EngineRecording,
): ExecutiveHandle {
  return new ExecutiveThread(setup, listener, recording)
}
