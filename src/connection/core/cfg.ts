// The client of the configuration service (cfg): link and node status, reload, killing nodes, and daemon shutdown
// (spec: services 6). In: calls. Out: promises, and shutdown requests that the client can veto.

import { CsError } from '../../base/cs-errors.js'
import {
  CFG_REASON_LENGTH_MAX,
  CfgRequest,
  CfgResponse,
  cfgKillRequest,
  cfgNodeStatusRequest,
  cfgRequest,
  cfgWordRequest,
  type NodeStatus,
  type RingStatusText,
  readCfgWord,
  readNodeAddresses,
  readNodeStatus,
  readRingStatus,
  ShutdownFlag,
} from '../../base/wire/cfg-ipc.js'
import { HOST_LITTLE_ENDIAN, readS32 } from '../../base/wire/cursor.js'
import { formatIp } from '../../engine/config/ip.js'
import { type ClusterError, callError } from './errors.js'
import { type DisposableTracking, EventStream } from './event-stream.js'
import { type ServiceAccess, ServiceClient } from './service-client.js'
import { checkBoolean, checkText, checkWhole, checkWord, U32_MAX } from './validation/arguments.js'

/**
 * How `cluster.cfg.tryShutdown()` treats the clients that track shutdowns. `request`: they can veto it. `regardless`:
 * they are notified, but cannot veto it. `immediate`: they are not notified.
 */
export type ShutdownKind = keyof typeof ShutdownFlag

// Figures: SHUTDOWN_TIMEOUT_MS
/** A request to shut down this host's daemon. No reply within the timeout (5 s by default) counts as a veto. */
export interface ShutdownQuestion {
  readonly kind: ShutdownKind
  /** Agrees to the shutdown, or vetoes it. Rejects with ACCESS if the request has already been decided. */
  reply(agree: boolean): Promise<void>
}

/** `cluster.cfg`: the state of links and nodes, and the commands that reload or stop a daemon, as in libcfg. */
export class ClusterConfiguration {
  readonly #client: ServiceClient
  #questions: EventStream<ShutdownQuestion> | undefined

  /** Created by `connect`. */
  constructor(access: ServiceAccess) {
    this.#client = new ServiceClient('cfg', access, {
      event: (buf, off, len) => this.#asked(buf, off, len),
      lost: error => this.#questions?.end(error),
    })
  }

  /** Connects now instead of at the first call. Rejects with ConnectionError. */
  connect(): Promise<void> {
    return this.#client.open()
  }

  /** The id of this node. */
  async localNodeId(): Promise<number> {
    const answer = await this.#bare(CfgRequest.localGet, 'reading the node id')
    return sound(readCfgWord(answer, 0, answer.length), 'reading the node id')
  }

  /** Returns the number, address and status text of each link of this node. With knet, the status is per peer. */
  async ringStatus(): Promise<readonly RingStatusText[]> {
    const what = 'reading the link status'
    return sound(readRingStatus(await this.#bare(CfgRequest.ringStatusGet, what)), what)
  }

  /** The state of a node as seen from this one. Rejects with FAILED_OPERATION if knet does not know the node. */
  async nodeStatus(nodeId: number): Promise<NodeStatus> {
    checkWhole('nodeId', nodeId, 0, U32_MAX)
    const what = `reading the status of node ${nodeId}`
    return sound(readNodeStatus(await this.#client.call(what, cfgNodeStatusRequest(nodeId))), what)
  }

  /** The addresses of a node, one per link; by default of this node. Rejects with NOT_EXIST if it is unknown. */
  async addresses(nodeId = 0): Promise<readonly string[]> {
    checkWhole('nodeId', nodeId, 0, U32_MAX)
    const what = `reading the addresses of node ${nodeId}`
    return sound(readNodeAddresses(await this.#word(CfgRequest.getNodeAddresses, nodeId, what)), what).map(formatIp)
  }

  /**
   * Makes every node reload its configuration file. Resolves when this node has done so; rejects with INVALID_PARAM if
   * its file is invalid. With the protocol of 1.4, which has no reload message, only this node reloads.
   */
  async reload(): Promise<void> {
    await this.#bare(CfgRequest.reloadConfig, 'reloading the configuration')
  }

  /**
   * Re-enables all redundant rings on all nodes (wire protocols 1.4 and 2.4). A ring that is still broken becomes
   * FAULTY again. Rejects with NOT_SUPPORTED if the cluster uses links, which recover automatically.
   */
  async reenableRings(): Promise<void> {
    await this.#bare(CfgRequest.ringReenable, 're-enabling the rings')
  }

  /** Makes the daemon reopen its log files, as after a log rotation. An embedded node cannot do this. */
  async reopenLogFiles(): Promise<void> {
    await this.#bare(CfgRequest.reopenLogFiles, 'reopening the log files')
  }

  /**
   * Kills the daemon of a node at once; it logs `reason`. Rejects with NOT_EXIST if the node is not a member.
   */
  async kill(nodeId: number, reason: string): Promise<void> {
    checkWhole('nodeId', nodeId, 0, U32_MAX)
    checkText('reason', reason)
    const bytes = new TextEncoder().encode(reason)
    if (bytes.length > CFG_REASON_LENGTH_MAX) {
      const limit = `the reason may have at most ${CFG_REASON_LENGTH_MAX} bytes, not ${bytes.length}`
      throw callError(CsError.NAME_TOO_LONG, `killing node ${nodeId}`, limit)
    }
    await this.#client.call(`killing node ${nodeId}`, cfgKillRequest(nodeId, bytes))
  }

  /**
   * Shuts down the daemon of this host. Rejects with BUSY if a client vetoes it, with EXIST if another shutdown request
   * is pending, and with ConnectionLostError if the daemon stops before it replies.
   */
  async tryShutdown(kind: ShutdownKind = 'request'): Promise<void> {
    checkWord('kind', kind, Object.keys(ShutdownFlag))
    await this.#word(CfgRequest.tryShutdown, ShutdownFlag[kind], 'requesting shutdown')
  }

  /**
   * Subscribes to shutdown requests: the daemon asks this client before it shuts down, unless this client made the
   * request. Only one subscription can be active at a time.
   */
  async trackShutdown(): Promise<DisposableTracking<ShutdownQuestion>> {
    if (this.#questions !== undefined) throw callError(CsError.EXIST, 'tracking shutdown requests')
    let unsubscribe = async (): Promise<void> => {}
    const stream = new EventStream<ShutdownQuestion>('tracking shutdown requests', async () => {
      if (this.#questions === stream) this.#questions = undefined
      await unsubscribe()
    })
    this.#questions = stream
    try {
      unsubscribe = await this.#client.subscribe({
        kind: 'shutdown',
        name: '',
        start: async call => {
          await call('tracking shutdown requests', cfgWordRequest(CfgRequest.trackStart, 0))
        },
        stop: call => call('stopping the tracking of shutdown requests', cfgRequest(CfgRequest.trackStop)),
        failed: error => stream.end(error),
      })
    } catch (error) {
      this.#questions = undefined
      throw error
    }
    return stream
  }

  /**
   * Closes this client for all users of the cluster handle.
   * @internal
   */
  close(error?: ClusterError): void {
    this.#questions?.end(error)
    this.#questions = undefined
    this.#client.close(error)
  }

  #asked(buf: Uint8Array, off: number, len: number): void {
    if (readS32(buf, off, HOST_LITTLE_ENDIAN) !== CfgResponse.testShutdown) return
    const flags = readCfgWord(buf, off, len)
    // A late reply must not answer a question of the next daemon.
    const call = this.#client.pinned()
    this.#questions?.push({
      kind: flags === ShutdownFlag.regardless ? 'regardless' : 'request',
      reply: async agree => {
        checkBoolean('agree', agree)
        await call('replying to a shutdown request', cfgWordRequest(CfgRequest.replyToShutdown, agree ? 1 : 0))
      },
    })
  }

  #bare(id: number, what: string): Promise<Uint8Array> {
    return this.#client.call(what, cfgRequest(id))
  }

  #word(id: number, word: number, what: string): Promise<Uint8Array> {
    return this.#client.call(what, cfgWordRequest(id, word))
  }
}

function sound<T>(answer: T | undefined, what: string): T {
  if (answer === undefined) throw callError(CsError.MESSAGE_ERROR, what)
  return answer
}
