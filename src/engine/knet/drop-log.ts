// Logs the packets that a knet endpoint drops. The log is rate-limited, so a flood produces a bounded number of lines.

import { GenerationLog } from '../../base/generation-log.js'
import { RateLimitedLog, SenderLog } from '../../base/log-rate-limit.js'
import type { LogSink } from '../../base/log-types.js'

export class DropLog {
  readonly generations: GenerationLog
  readonly #rejections: SenderLog
  readonly #unknownSenders: SenderLog
  readonly #oddities: RateLimitedLog

  constructor(log: LogSink) {
    this.generations = new GenerationLog(log, '3')
    this.#rejections = new SenderLog(log, 'warning', 'KNET')
    this.#unknownSenders = new SenderLog(log, 'warning', 'KNET')
    this.#oddities = new RateLimitedLog(log, 'debug', 'KNET')
  }

  /** Logs a malformed or unexpected packet at debug level. */
  odd(now: number, problem: string, from: string): void {
    if (this.#oddities.ready(now)) this.#oddities.write(now, `rx: ${problem} from=${from}`)
  }

  /** Logs a packet that claims to be from a peer but has another source address. */
  rejected(now: number, from: string): void {
    const line = this.#rejections.of(now, from)
    if (line.ready(now)) line.write(now, `rx: Packet rejected from ${from}`)
  }

  /** Logs a packet from a listed node that does not parse as knet, for example because it is encrypted. */
  unknownSender(now: number, from: string): void {
    const line = this.#unknownSenders.of(now, from)
    if (!line.ready(now)) return
    const why = `packets from ${from} are encrypted, but those of this node are not, or they use another protocol`
    const advice =
      'Check that both nodes run the same program; on daemons, compare totem.secauth, totem.crypto_* and totem.transport.'
    line.write(now, `rx: Packet version does not match: ${why}. ${advice}`)
  }
}
