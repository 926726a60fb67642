// The keys of an endpoint: the current one and, during a key change, also the next and the previous one, so that no
// packet is lost. In: encrypted datagrams. Out: decrypted ones, or a log line per cause and sender. The phases of a
// change: load (accept both keys), activate (send with the new one), clean up (forget the old one after some seconds)
// (spec: knet 8.5, 8.6).

import { SenderLog } from '../../base/log-rate-limit.js'
import type { LogSink } from '../../base/log-types.js'
import { isClearPing, isPacket } from './packets.js'
import type { KnetRefusalCause } from './refusals.js'
import type { OpenFailure, PacketSecurity } from './types.js'

/** The log messages of the C library, because people search for them. */
const FAILURES: Readonly<Record<OpenFailure, string>> = {
  size: 'Received incorrect packet size',
  digest: 'Digest does not match. Check crypto key and configuration.',
  short: 'Packet is too short',
  padding: 'Unable to decrypt packet',
}

/**
 * Each node decides for itself when a change is over, and one that missed a message of it still sends with the old
 * keys: until the others send that again, which they do only if they hear it. libknet forgets at once, and such rings
 * break. In ms; some retransmissions of a token that times out late.
 */
const LINGER_MS = 5000
/** Maximum number of old keys that are tried. */
const LAST_MAX = 3

/** Undefined keys: packets in the clear. */
interface Slot {
  readonly security: PacketSecurity | undefined
}

export class SecuritySlots {
  /** What packets leave with; undefined: in the clear. */
  current: PacketSecurity | undefined
  /** Where the datagram opened last lies. */
  off = 0
  length = 0
  /** It came sealed. */
  sealed = false
  /** The sender of the last datagram already uses the key that is loaded here, but not active yet. */
  ahead = false
  /** The last datagram used a key that is out of use here: the sender is late, or missed the key change. */
  behind = false
  /** Why the datagram dropped last was, or the one that is `behind` would have been. */
  refusal: Extract<KnetRefusalCause, 'key' | 'unsealed' | 'version'> = 'key'
  /** Loaded and not yet in use. */
  #next: Slot | undefined
  /** Out of use and forgotten in time, the newest first. */
  #last: readonly (Slot & { until: number })[] = []
  /** When the first of them is. */
  #forgetAt = Number.POSITIVE_INFINITY
  /** All keys that count, those in use first, and whether packets in the clear do. */
  #keys: readonly PacketSecurity[] = []
  #clearAllowed = false
  readonly #lines: Readonly<Record<OpenFailure, SenderLog>>
  readonly #unsealed: SenderLog

  constructor(security: PacketSecurity | undefined, log: LogSink) {
    this.current = security
    this.#arrange()
    const lines = () => new SenderLog(log, 'error', 'KNET')
    this.#lines = { size: lines(), digest: lines(), short: lines(), padding: lines() }
    this.#unsealed = new SenderLog(log, 'warning', 'KNET')
  }

  load(security: PacketSecurity | undefined): void {
    this.#next = { security }
    this.#arrange()
  }

  /** False when nothing was loaded. */
  activate(): boolean {
    if (this.#next === undefined) return false
    this.#last = [{ security: this.current, until: Number.POSITIVE_INFINITY }, ...this.#last].slice(0, LAST_MAX)
    this.current = this.#next.security
    this.#next = undefined
    this.#arrange()
    return true
  }

  /** A change that was loaded meanwhile continues. */
  cleanUp(now: number): void {
    for (const slot of this.#last) slot.until = Math.min(slot.until, now + LINGER_MS)
    this.#arrange()
  }

  /** Opens a datagram in place. False when it is to be dropped. */
  open(now: number, buf: Uint8Array, off: number, len: number, from: string): boolean {
    if (now >= this.#forgetAt) {
      this.#last = this.#last.filter(({ until }) => now < until)
      this.#arrange()
    }
    this.ahead = false
    this.behind = false
    const keys = this.#keys
    // Where only the cipher changes, the digest is right for both, and the wrong cipher leaves nothing for the right
    // one.
    const sealed = keys.length > 1 ? new Uint8Array(buf.subarray(off, off + len)) : undefined
    let failure: OpenFailure | undefined
    for (let i = 0; i < keys.length; i++) {
      const problem = this.#openWith(keys[i]!, buf, off, len)
      if (problem === undefined && (sealed === undefined || isPacket(buf, this.off, this.length))) {
        if (i > 0 || this.current === undefined) this.#place(keys[i])
        return true
      }
      failure ??= problem
      if (sealed !== undefined) buf.set(sealed, off)
    }
    // Where this node seals, what is neither sealed with a known key nor a packet in the clear has another key.
    if (this.#clearAllowed && (this.current === undefined || isPacket(buf, off, len))) {
      this.off = off
      this.length = len
      this.sealed = false
      if (this.current !== undefined) this.#place(undefined)
      return true
    }
    this.refusal = isClearPing(buf, off, len) ? 'unsealed' : 'key'
    if (this.refusal === 'unsealed') this.#tellUnsealed(now, from)
    else this.#tellFailure(now, failure ?? 'digest', len, from)
    return false
  }

  /** Whether these keys, which are not those in use, are to come or gone. */
  #place(security: PacketSecurity | undefined): void {
    if (this.#next !== undefined && this.#next.security === security) this.ahead = true
    else {
      this.behind = this.#last.every(slot => slot.security !== security || slot.until !== Number.POSITIVE_INFINITY)
      if (security === undefined) this.refusal = 'unsealed'
      else this.refusal = this.current === undefined ? 'version' : 'key'
    }
  }

  #arrange(): void {
    const slots: Slot[] = [{ security: this.current }, ...(this.#next === undefined ? [] : [this.#next]), ...this.#last]
    this.#forgetAt = Math.min(...this.#last.map(({ until }) => until))
    this.#keys = slots.flatMap(({ security }) => security ?? [])
    this.#clearAllowed = slots.some(({ security }) => security === undefined)
  }

  #tellFailure(now: number, failure: OpenFailure, len: number, from: string): void {
    const line = this.#lines[failure].of(now, from)
    if (!line.ready(now)) return
    const keys = this.#keys[0]?.name ?? 'none'
    line.write(now, `${FAILURES[failure]} from=${from} size=${len} keys=${keys}`)
  }

  #tellUnsealed(now: number, from: string): void {
    const line = this.#unsealed.of(now, from)
    if (!line.ready(now)) return
    const why = `packets from ${from} are not encrypted, but those of this node are`
    line.write(now, `Digest does not match: ${why}. Compare totem.secauth and totem.crypto_* on both nodes.`)
  }

  #openWith(security: PacketSecurity, buf: Uint8Array, off: number, len: number): OpenFailure | undefined {
    const failure = security.open(buf, off, len)
    if (failure === undefined) {
      this.off = security.opened.off
      this.length = security.opened.length
      this.sealed = true
    }
    return failure
  }
}
