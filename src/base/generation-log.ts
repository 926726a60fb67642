// Tells the administrator which `totem.wire` to set when packets of corosync 1.x or 2.x arrive at a node that runs
// another protocol. In: datagrams that the transport could not read. Out: a warning per sender, with growing intervals.

import { SenderLog } from './log-rate-limit.js'
import type { LogSink } from './log-types.js'
import { guessGeneration, SEALED_MIN } from './wire/guess-generation.js'

/**
 * An encrypted packet of 1.x has no header, but ends with a type byte of 0 or 1. Other ciphertext does so 1 time in
 * 128, so this many packets in a row identify the sender.
 */
export const SECAUTH_PACKETS = 5
/** Maximum number of senders tracked; beyond that, all counts are reset. */
const SENDERS_MAX = 64

export class GenerationLog {
  readonly #ownWire: string
  readonly #lines: SenderLog
  /** For each sender, the number of consecutive packets that look like encrypted corosync 1.x packets (secauth). */
  readonly #sealed = new Map<string, number>()

  /** `ownWire` is this node's `totem.wire` setting. */
  constructor(log: LogSink, ownWire: string) {
    this.#ownWire = ownWire
    this.#lines = new SenderLog(log, 'warning', 'TOTEM')
  }

  unreadable(
    now: number,
    buf: Uint8Array,
    off: number,
    len: number,
    from: string,
    guess: string | undefined = guessGeneration(buf, off, len),
  ): void {
    const isSealed = this.#countSealed(guess?.startsWith('1.4 ') === true && endsWithType(buf, off, len), from)
    const wire = isSealed ? '1.4' : guess
    if ((wire !== '1.4' && wire !== '2.4') || wire === this.#ownWire) return
    const line = this.#lines.of(now, from)
    if (!line.ready(now)) return
    const sender = wire === '2.4' ? '2.3 or 2.4' : isSealed ? '1.x with secauth' : '1.x'
    line.write(
      now,
      `Ignoring packets from ${from}, which uses the protocol of corosync ${sender}. To join that ring, set ` +
        `"wire: ${wire}" in the totem section, with the transport and encryption of that node, and restart.`,
    )
  }

  #countSealed(looksSealed: boolean, from: string): boolean {
    if (!looksSealed) {
      this.#sealed.delete(from)
      return false
    }
    const count = (this.#sealed.get(from) ?? 0) + 1
    if (count === 1 && this.#sealed.size >= SENDERS_MAX) this.#sealed.clear()
    this.#sealed.set(from, count)
    return count >= SECAUTH_PACKETS
  }
}

/**
 * Whether a packet ends with the type byte of corosync 1.x encryption. The preceding bytes must look like ciphertext,
 * which rules out other protocols whose packets end with zeros.
 */
function endsWithType(buf: Uint8Array, off: number, len: number): boolean {
  return buf[off + len - 1]! <= 1 && buf.subarray(off + len - SEALED_MIN, off + len - 1).filter(isZero).length <= 4
}

function isZero(byte: number): boolean {
  return byte === 0
}
