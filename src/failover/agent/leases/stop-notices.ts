// Stop notices end the wait for a node whose daemon or agent has died (docs/internals/availability.md, "Stop notices").
// An agent announces the hash of a secret, and its guard reveals the secret once everything has stopped. In: from the
// daemon, the routes to the other nodes, and their notices. Out: this agent's notice for its guard; commands.

import { createHash } from 'node:crypto'
import type { LogLevel } from '../../../base/log-types.js'
import { STOP_SECRET_LENGTH, writeStopNotice } from '../../../base/wire/stop-notice.js'
import type { NoticeRoute } from '../../../runtime/executive/death-notice.js'
import { awaitsStopNotice } from '../../manager/early-release.js'
import { type AmfAnswer, type AmfCommand, AmfManager } from '../../manager/manager.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'

const AGAIN_MS = 250
/** Invalid notices are logged at most this often. */
const LOG_PAUSE_MS = 60_000

export interface NoticeAccess {
  readonly manager: AmfManager
  submit(command: AmfCommand): Promise<AmfAnswer>
}

type Log = (level: LogLevel, line: string) => void

export class StopNotices {
  readonly #host: Host
  readonly #access: NoticeAccess
  readonly #log: Log
  /** The hashes of the notices that this process is submitting. */
  readonly #pending = new Set<string>()
  #routes: readonly NoticeRoute[] = []
  /** This agent's notice, from its first announcement until its leave. */
  #own: Uint8Array | undefined
  #invalidCount = 0
  #logAt = 0
  #isClosed = false

  constructor(host: Host, access: NoticeAccess, log: Log) {
    this.#log = log
    this.#host = host
    this.#access = access
  }

  /** The routes of the daemon's death notice. Without any, no stop notice is announced or sent. */
  setRoutes(routes: readonly NoticeRoute[]): void {
    this.#routes = routes
    if (this.#own !== undefined) this.#tellGuard()
  }

  /** The hash for a join or a heartbeat. */
  announce(): string | undefined {
    if (this.#routes.length === 0) return undefined
    if (this.#own === undefined) {
      // rule: notice-names-one-run
      const seed = this.#host.randomUUID()
      this.#own = writeStopNotice(createHash('sha256').update(seed).digest().subarray(0, STOP_SECRET_LENGTH))
      this.#tellGuard()
    }
    return hashOf(this.#own)
  }

  /** No node waits for an agent that has left. */
  withdraw(): void {
    this.#own = undefined
    this.#tellGuard()
  }

  #tellGuard(): void {
    const datagram = this.#own && Buffer.from(this.#own).toString('hex')
    guardOf(this.#host).keepNotice(datagram === undefined ? undefined : { datagram, routes: this.#routes })
  }

  /** Takes a datagram that `isStopNotice` has accepted, from any host. Never rejects. */
  async received(datagram: Uint8Array): Promise<void> {
    const hash = hashOf(datagram)
    const [nodeDn] = [...(this.#access.manager.state?.nodes ?? [])].find(([, node]) => node.stopHash === hash) ?? []
    if (nodeDn === undefined) return this.#countInvalid()
    if (this.#pending.has(hash)) return
    this.#pending.add(hash)
    while (this.#isAwaited(nodeDn, hash) && !(await this.#submit(nodeDn, hash)))
      await this.#host.pause(AGAIN_MS, { ref: false })
    this.#pending.delete(hash)
  }

  close(): void {
    this.#isClosed = true
  }

  #isAwaited(nodeDn: string, hash: string): boolean {
    const context = AmfManager.contextOf(this.#access.manager)
    return !this.#isClosed && context !== undefined && awaitsStopNotice(context, nodeDn, hash)
  }

  /** Resolves with false if the command was not committed. */
  async #submit(nodeDn: string, hash: string): Promise<boolean> {
    const node = this.#access.manager.catalog!.nodes.get(nodeDn)!.name
    const answer = await this.#access.submit({ do: 'stop-notice', node, hash }).catch(() => undefined)
    if (answer?.isDone) this.#log('notice', `The guard of node '${node}' reports that its components have stopped.`)
    return answer !== undefined
  }

  #countInvalid(): void {
    this.#invalidCount++
    if (this.#host.uptimeMs() < this.#logAt) return
    this.#logAt = this.#host.uptimeMs() + LOG_PAUSE_MS
    this.#log('info', `Ignoring a stop notice that is late or not authentic. count=${this.#invalidCount}`)
  }
}

function hashOf(datagram: Uint8Array): string {
  return createHash('sha256').update(datagram).digest('base64url')
}
