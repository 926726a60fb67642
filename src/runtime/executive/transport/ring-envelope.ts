// The packet security of wires 1.4 and 2.4, applied to whole datagrams between the redundant ring layer and the sockets
// (spec: legacy 11 and 12). In: the node's packets, datagrams. Out: encrypted and decrypted packets; for rejected ones,
// counts, log lines and the probable cause (spec: legacy 18).

import { GenerationLog } from '../../../base/generation-log.js'
import type { LogSink } from '../../../base/log-types.js'
import { copyBytes } from '../../../base/wire/copy.js'
import { FRAME_SIZE_MAX } from '../../../base/wire/generation.js'
import { guessBareGeneration, guessGeneration } from '../../../base/wire/guess-generation.js'
import type { Refusals } from '../../../engine/knet/refusals.js'
import type { StatsMap } from '../../../engine/services/cmap/stats-map.js'
import type { DatagramSecurity } from '../../crypto/datagram-security.js'

/** How often a sender of another generation is named in the log. */
const FOREIGN_LOG_MS = 60_000
/** Maximum number of senders that are logged per interval; further ones are only counted. */
const FOREIGN_SENDERS_MAX = 64
/** An upper bound on the bytes that the security envelope adds. */
const ENVELOPE_MAX = 256

export interface RingEnvelopeOptions {
  readonly wire: '1.4' | '2.4'
  /** The packet security; undefined for 1.4 without secauth, where messages have no envelope. */
  readonly security: DatagramSecurity | undefined
  /** True with transport iba, where no generation has an envelope. */
  readonly isBare?: boolean
  readonly refusals: Refusals
  readonly log: LogSink
}

export class RingEnvelope {
  /** The buffer, offset and length of the packet that the last `seal` produced. */
  bytes: Uint8Array = new Uint8Array(0)
  off = 0
  length = 0
  /** The offset and length of the message that the last `open` extracted. */
  readonly opened = { off: 0, length: 0 }
  readonly #generations: GenerationLog
  readonly #options: RingEnvelopeOptions
  readonly #sealed = new Uint8Array(FRAME_SIZE_MAX + ENVELOPE_MAX)
  /** Datagrams that were refused, by the generation that probably sent them. */
  readonly #refused = new Map<string, number>()
  #stats: StatsMap | undefined
  /** For each sender of rejected datagrams, the earliest time at which it may be logged again. */
  readonly #named = new Map<string, number>()

  constructor(options: RingEnvelopeOptions) {
    this.#options = options
    this.#generations = new GenerationLog(options.log, options.wire)
  }

  /**
   * Encrypts and signs a packet into `bytes`. The result is valid until the next call. Without security, it refers to
   * `buf` itself.
   */
  seal(buf: Uint8Array, off: number, len: number): void {
    const { security } = this.#options
    if (security === undefined) {
      this.bytes = buf
      this.off = off
      this.length = len
      return
    }
    const sealed = this.#sealed
    copyBytes(buf, off, sealed, security.headroom, len)
    this.bytes = sealed
    this.off = 0
    this.length = security.seal(sealed, 0, len)
  }

  /** Authenticates and decrypts a datagram in place. Returns false if it does not belong to this ring. */
  open(now: number, buf: Uint8Array, off: number, len: number, from: string): boolean {
    const { security, wire } = this.#options
    const { opened } = this
    if (security === undefined) {
      if (this.#guess(buf, off, len) !== wire) {
        this.#refuse(now, buf, off, len, from)
        return false
      }
      opened.off = off
      opened.length = len
      return true
    }
    if (security.open(buf, off, len) !== undefined) {
      this.#refuse(now, buf, off, len, from)
      return false
    }
    opened.off = security.opened.off
    opened.length = security.opened.length
    return true
  }

  /** Publishes the counts of rejected datagrams, with one key for each generation that has sent any. */
  defineStats(stats: StatsMap): void {
    this.#stats = stats
    for (const guess of this.#refused.keys()) this.#define(guess)
  }

  #guess(buf: Uint8Array, off: number, len: number): string | undefined {
    const { isBare, wire } = this.#options
    return isBare ? guessBareGeneration(buf, off, len, wire) : guessGeneration(buf, off, len)
  }

  #define(guess: string): void {
    const name = guess.replaceAll(/[^a-z0-9.]+/gi, '_').replace(/_$/, '')
    this.#stats?.define(`stats.refused.${name}`, () => ({ type: 'u64', value: BigInt(this.#refused.get(guess) ?? 0) }))
  }

  #refuse(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    const { wire, security, refusals, log } = this.#options
    const guess = this.#guess(buf, off, len) ?? 'unknown'
    const count = this.#refused.get(guess) ?? 0
    this.#refused.set(guess, count + 1)
    if (count === 0) this.#define(guess)
    // Only unencrypted packets of 1.4 are recognizable, whereas all packets of 2.4 are.
    const keyed = security !== undefined && (wire === '2.4' ? guess === wire : guess.startsWith('1.4 '))
    const cause = keyed ? 'key' : security !== undefined && guess === wire ? 'unsealed' : 'version'
    refusals.note(now, cause, from, 0)
    this.#generations.unreadable(now, buf, off, len, from, guess)
    if (!this.#mayName(now, from)) return
    if (keyed) log('warning', 'TOTEM', `Received message has invalid digest... ignoring. from=${from}`)
    else
      log('warning', 'TOTEM', `message from ${from} uses wire protocol ${guess}, but this ring uses ${wire}; ignoring`)
  }

  #mayName(now: number, from: string): boolean {
    const named = this.#named
    const next = named.get(from)
    if (next !== undefined && now < next) return false
    if (next === undefined && named.size >= FOREIGN_SENDERS_MAX) {
      for (const [sender, until] of named) if (now >= until) named.delete(sender)
      if (named.size >= FOREIGN_SENDERS_MAX) return false
    }
    named.set(from, now + FOREIGN_LOG_MS)
    return true
  }
}
