// The cfg service (service 1), which carries administrative commands to every node (spec: services 6). In: cluster
// messages in total order, client requests, and files read by the main thread. Out: cluster messages, responses and
// calls to CfgEnvironment. It does not decode requests or use files, sockets or clocks.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import type { LogSink } from '../../../base/log-types.js'
import * as wire from '../../../base/wire/cfg.js'
import type { NodeStatus, RingStatusText } from '../../../base/wire/cfg-ipc.js'
import { messageId, SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import type { LiveMap } from '../cmap/live-map.js'
import type { RingHandler, RingPort, Service } from '../types.js'
import { CfgLibrary } from './library.js'
import { beginReload, finishReload, LOCAL_RELOAD_NOTICE, type ReloadOptions } from './reload.js'
import { ShutdownNegotiation } from './shutdown.js'
import { type CfgEnvironment, type CfgProgram, type ConfigurationRead, NO_LINKS } from './types.js'

/** The timeout for shutdown votes, unless cfg.shutdown_timeout is set. */
export const SHUTDOWN_TIMEOUT_MS = 5000
/** The maximum number of reload requests queued during a reload. The next reload satisfies all of them. */
export const RELOADS_WAITING_MAX = 256
/** The maximum number of clients waiting for a reload or for the log files to be reopened. */
const PROGRAMS_WAITING_MAX = 1024

export interface CfgServiceOptions extends Pick<ReloadOptions, 'accepted'> {
  readonly port: RingPort
  readonly map: LiveMap
  readonly log: LogSink
  /** The node's environment. If absent, the node cannot be shut down and has no files. */
  readonly host?: CfgEnvironment | undefined
  /** Stops the node's services, before `host` is notified that the node was killed. */
  readonly withdraw?: (() => void) | undefined
}

/** A broadcast command that has not been delivered back yet: the waiting client, and the callback to respond with. */
interface PendingOrder {
  readonly program: CfgProgram
  readonly answer: 'reloaded' | 'ringsReenabled'
}

/** A reload request: the node that sent it and, if it is local, the waiting client. */
interface ReloadOrder {
  readonly nodeId: number
  readonly program: CfgProgram | undefined
}

export class CfgService implements Service {
  readonly id = ServiceId.cfg
  readonly name = SERVICE_DISPLAY_NAMES.cfg
  readonly priority = 1
  readonly handlers: readonly RingHandler[]
  readonly sync = null
  readonly library: CfgLibrary
  readonly shutdown: ShutdownNegotiation
  readonly #port: RingPort
  readonly #map: LiveMap
  readonly #accepted: ReloadOptions['accepted']
  readonly #log: LogSink
  readonly #host: CfgEnvironment | undefined
  readonly #withdraw: CfgServiceOptions['withdraw']
  readonly #bytes = new Uint8Array(wire.CFG_KILL_LENGTH)
  /** This node's own undelivered messages, tracked so that a forged message cannot pass as a local command. */
  #shutdownsSent = 0
  readonly #cryptoSent = new Set<number>()

  /** Pending commands, keyed by command number. */
  readonly #ordered = new Map<number, PendingOrder>()
  #orders = 0
  /** The reload requests that will be answered when the current reload finishes; empty if no reload is in progress. */
  #reading: readonly ReloadOrder[] = []
  #waiting: ReloadOrder[] = []
  /** Clients waiting for the log files to be reopened. */
  #reopening: (CfgProgram | undefined)[] = []

  constructor(options: CfgServiceOptions) {
    this.#port = options.port
    this.#map = options.map
    this.#log = options.log
    this.#host = options.host
    this.#withdraw = options.withdraw
    this.#accepted = options.accepted
    this.shutdown = new ShutdownNegotiation({
      timeoutMs: () => this.#map.getNumber('cfg.shutdown_timeout', 'u32') ?? SHUTDOWN_TIMEOUT_MS,
      agreed: () => this.#sendShutdown(),
    })
    this.library = new CfgLibrary(this)
    // The handlers are indexed by function number (CfgFunction).
    this.handlers = [
      handler('ringreenable', wire.CFG_SOURCE_LENGTH, (buf, off, len, origin, little) =>
        this.#reenable(buf, off, len, origin, little),
      ),
      handler('killnode', wire.CFG_KILL_LENGTH, (buf, off, len, origin, little) =>
        this.#kill(buf, off, len, origin, little),
      ),
      handler('shutdown', wire.CFG_SHUTDOWN_LENGTH, (_buf, _off, _len, origin) => this.#shutDown(origin)),
      handler('reload_config', wire.CFG_SOURCE_LENGTH, (buf, off, len, origin, little) =>
        this.#reload(buf, off, len, origin, little),
      ),
      handler('crypto_reconfig', wire.CFG_CRYPTO_LENGTH, (buf, off, len, origin, little) =>
        this.#crypto(buf, off, len, origin, little),
      ),
    ]
  }

  get nodeId(): number {
    return this.#port.nodeId
  }

  // ---- client requests ----------------------------------------------------------------------------------------------

  /** Kills a node. Returns NOT_EXIST if it is not a member, or TRY_AGAIN if the ring cannot accept a message now. */
  killNode(nodeId: number, reason: Uint8Array): CsErrorCode {
    if (this.#map.getString(`runtime.members.${nodeId}.status`) !== 'joined') return CsError.NOT_EXIST
    const length = wire.writeCfgKill({ nodeId, reason }, this.#bytes, 0, this.#port.littleEndian)
    return this.#send(length) ? CsError.OK : CsError.TRY_AGAIN
  }

  /**
   * Requests a reload of all nodes, or on a 1.4 ring of this node alone. Calls the client's `reloaded` on rejection, or
   * once this node has read its file.
   */
  reloadConfiguration(program: CfgProgram): void {
    if (this.#host === undefined) {
      program.reloaded(CsError.NOT_SUPPORTED)
      return
    }
    if (this.#ordered.size + this.#waiting.length >= PROGRAMS_WAITING_MAX) {
      program.reloaded(CsError.TRY_AGAIN)
      return
    }
    if (this.#hasReloadMessage) this.#order(wire.CfgFunction.reloadConfig, { program, answer: 'reloaded' })
    else {
      this.#waiting.push({ nodeId: this.nodeId, program })
      this.#readNext()
    }
  }

  /** False with the 1.4 protocol. */
  get #hasReloadMessage(): boolean {
    return this.#port.wire.speaks(messageId(ServiceId.cfg, wire.CfgFunction.reloadConfig))
  }

  /** Re-enables the redundant rings on all nodes. Responds through the client's `ringsReenabled`. */
  reenableRings(program: CfgProgram): void {
    if (this.#links.reenable === undefined) program.ringsReenabled(CsError.NOT_SUPPORTED)
    else if (this.#ordered.size >= PROGRAMS_WAITING_MAX) program.ringsReenabled(CsError.TRY_AGAIN)
    else this.#order(wire.CfgFunction.ringReenable, { program, answer: 'ringsReenabled' })
  }

  /** Reopens this node's log files. Responds through the client's `logFilesReopened`. */
  reopenLogFiles(program: CfgProgram): void {
    if (this.#host === undefined) {
      program.logFilesReopened(CsError.NOT_SUPPORTED)
      return
    }
    if (this.#reopening.length >= PROGRAMS_WAITING_MAX) {
      program.logFilesReopened(CsError.TRY_AGAIN)
      return
    }
    this.#reopening.push(program)
    this.#host.reopenLogFiles()
  }

  ringStatus(): readonly RingStatusText[] {
    return this.#links.ringStatus()
  }

  nodeStatus(nodeId: number): NodeStatus | undefined {
    return this.#links.nodeStatus(nodeId)
  }

  /** Returns a node's addresses. Node id 0 means this node. */
  nodeAddresses(nodeId: number): readonly Uint8Array[] {
    return this.#links.nodeAddresses(nodeId === 0 ? this.nodeId : nodeId)
  }

  disconnected(program: CfgProgram): void {
    this.shutdown.disconnected(program)
    for (const [order, waits] of this.#ordered) if (waits.program === program) this.#ordered.delete(order)
    this.#reopening = this.#reopening.map(waits => (waits === program ? undefined : waits))
    const without = (order: ReloadOrder) => (order.program === program ? { ...order, program: undefined } : order)
    this.#reading = this.#reading.map(without)
    this.#waiting = this.#waiting.map(without)
  }

  // ---- callbacks from the environment -------------------------------------------------------------------------------

  /** Called with the result of CfgEnvironment.readConfiguration. */
  configurationRead(read: ConfigurationRead): void {
    const host = this.#host
    if (host === undefined || this.#reading.length === 0) return
    const result = finishReload(read, { map: this.#map, log: this.#log, host, accepted: this.#accepted })
    if (result === CsError.OK && read.kind === 'valid' && host.loadCrypto(read)) {
      this.#sendCrypto(wire.CryptoPhase.activate)
    }
    const done = this.#reading
    this.#reading = []
    for (const { program } of done) program?.reloaded(result)
    this.#readNext()
  }

  /** Called with the result of CfgEnvironment.reopenLogFiles. Responds to the client that has waited longest. */
  logFilesReopened(worked: boolean): void {
    this.#reopening.shift()?.logFilesReopened(worked ? CsError.OK : CsError.LIBRARY)
  }

  nextDeadline(): number {
    return this.shutdown.nextDeadline()
  }

  expire(now: number): void {
    this.shutdown.expire(now)
  }

  /** Responds to all waiting clients before the daemon exits. */
  exit(): void {
    this.shutdown.end()
    for (const { program, answer } of this.#ordered.values()) program[answer](CsError.TRY_AGAIN)
    this.#ordered.clear()
    const waiting = [...this.#reading, ...this.#waiting].map(order => order.program)
    this.#reading = []
    this.#waiting = []
    for (const program of waiting) program?.reloaded(CsError.TRY_AGAIN)
    for (const program of this.#reopening.splice(0)) program?.logFilesReopened(CsError.TRY_AGAIN)
  }

  // ---- cluster messages ---------------------------------------------------------------------------------------------

  #kill(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const message = wire.readCfgKill(buf, off, len, little)
    if (message === undefined) return
    if (message.nodeId !== this.nodeId) {
      this.#host?.othersKilled(message.nodeId, origin)
      return
    }
    const reason = `Killed by node ${origin} : ${printable(message.reason)}`
    this.#log('notice', 'CFG', reason)
    if (this.#host === undefined) return
    this.#withdraw?.()
    this.#host.killed(reason)
  }

  #shutDown(origin: number): void {
    const own = origin === this.nodeId
    if (own && this.#shutdownsSent === 0) return
    const reason = `Node ${origin} was shut down by sysadmin`
    this.#log('notice', 'CFG', reason)
    if (!own) return
    this.#shutdownsSent--
    this.#host?.shutdown(reason)
  }

  #reload(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const source = wire.readCfgSource(buf, off, len, little)
    if (source === undefined || this.#host === undefined) return
    const program = this.#orderedBy(source, origin)
    // Drop excess requests during a flood; the next reload satisfies them anyway.
    if (program === undefined && this.#waiting.length >= RELOADS_WAITING_MAX) return
    this.#waiting.push({ nodeId: origin, program })
    this.#readNext()
  }

  #reenable(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const source = wire.readCfgSource(buf, off, len, little)
    const { reenable } = this.#links
    if (source === undefined || reenable === undefined) return
    reenable()
    this.#orderedBy(source, origin)?.ringsReenabled(CsError.OK)
  }

  #crypto(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const phase = wire.readCfgCrypto(buf, off, len, little)
    if (phase === undefined || origin !== this.nodeId || !this.#cryptoSent.delete(phase)) return
    if (phase === wire.CryptoPhase.activate) {
      this.#host?.activateCrypto()
      this.#sendCrypto(wire.CryptoPhase.cleanUp)
    } else this.#host?.cleanUpCrypto()
  }

  /** Starts the next reload, which satisfies all requests received so far. */
  #readNext(): void {
    if (this.#reading.length > 0 || this.#waiting.length === 0) return
    this.#reading = this.#waiting
    this.#waiting = []
    for (const { nodeId } of this.#reading) this.#log('notice', 'CFG', `Config reload requested by node ${nodeId}`)
    // The C tool and libcfg cannot say this to their user.
    if (!this.#hasReloadMessage) this.#log('warning', 'CFG', LOCAL_RELOAD_NOTICE)
    beginReload(this.#map)
    this.#host?.readConfiguration()
  }

  get #links(): CfgEnvironment['links'] {
    return this.#host?.links ?? NO_LINKS
  }

  #order(fn: number, order: PendingOrder): void {
    const source = { nodeId: this.nodeId, connection: ++this.#orders }
    const length = wire.writeCfgSource(fn, source, this.#bytes, 0, this.#port.littleEndian)
    if (this.#send(length)) this.#ordered.set(source.connection, order)
    else order.program[order.answer](CsError.TRY_AGAIN)
  }

  /** Returns the local client that issued this delivered command, if any, and forgets the command. */
  #orderedBy({ connection }: wire.CfgSource, origin: number): CfgProgram | undefined {
    if (origin !== this.nodeId) return undefined
    const order = this.#ordered.get(connection)
    this.#ordered.delete(connection)
    return order?.program
  }

  #send(length: number): boolean {
    return this.#port.send(this.#bytes, 0, length, this.#bytes, 0, 0)
  }

  #sendShutdown(): void {
    this.#shutdownsSent++
    const length = wire.writeCfgShutdown(this.#bytes, 0, this.#port.littleEndian)
    this.#port.sendSurely(this.#bytes, 0, length)
  }

  #sendCrypto(phase: number): void {
    this.#cryptoSent.add(phase)
    const length = wire.writeCfgCrypto(phase, this.#bytes, 0, this.#port.littleEndian)
    this.#port.sendSurely(this.#bytes, 0, length)
  }
}

function handler(name: string, minLength: number, receive: RingHandler['receive']): RingHandler {
  return { name, minLength, receive }
}

/** Decodes text from another node for the log, replacing control characters with question marks. */
function printable(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes).replace(/\p{Cc}/gu, '?')
}
