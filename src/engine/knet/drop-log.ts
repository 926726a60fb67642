// What the log says of packets that an endpoint does not take. A flood of them costs a bounded number of lines.

import { GenerationLog } from '../../base/generation-log.js'
import { RateLimitedLog, SenderLog } from '../../base/log-rate-limit.js'
import type { LogSink } from '../../base/log-types.js'

export class DropLog {
  readonly generations: GenerationLog
  readonly #rejections: SenderLog
  readonly #strangers: SenderLog
  readonly #oddities: RateLimitedLog

  constructor(log: LogSink) {
    this.generations = new GenerationLog(log, '3')
    this.#rejections = new SenderLog(log, 'warning', 'KNET')
    this.#strangers = new SenderLog(log, 'warning', 'KNET')
    this.#oddities = new RateLimitedLog(log, 'debug', 'KNET')
  }

  /** A packet that no node sends, or not now. */
  odd(now: number, problem: string, from: string): void {
    if (this.#oddities.ready(now)) this.#oddities.write(now, `rx: ${problem} from=${from}`)
  }

  /** A packet of a peer from an address that is not the peer's. */
  rejected(now: number, from: string): void {
    const line = this.#rejections.of(now, from)
    if (line.ready(now)) line.write(now, `rx: Packet rejected from ${from}`)
  }

  /** A node of the list whose packets, as they come, are not knet's. */
  stranger(now: number, from: string): void {
    const line = this.#strangers.of(now, from)
    if (!line.ready(now)) return
    const why = `packets from ${from} are encrypted, but those of this node are not, or they use another protocol`
    const advice = 'Compare totem.secauth, totem.crypto_* and totem.transport on both nodes.'
    line.write(now, `rx: Packet version does not match: ${why}. ${advice}`)
  }
}
