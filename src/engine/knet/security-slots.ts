// Holds an endpoint's keys: the current one and, during key rotation, the next and previous ones, so that no packet is
// lost. In: encrypted datagrams. Out: decrypted datagrams, or a log line per cause and sender. Rotation has three
// phases: load (accept both keys), activate (send with the new key) and clean up (discard the old key after a few
// seconds) (spec: knet 8.5, 8.6).

import { SenderLog } from '../../base/log-rate-limit.js'
import type { LogSink } from '../../base/log-types.js'
import { isClearPing, isPacket } from './packets.js'
import type { KnetRefusalCause } from './refusals.js'
import type { OpenFailure, PacketSecurity } from './types.js'

/** The same log messages as libknet, because administrators search for them. */
const FAILURES: Readonly<Record<OpenFailure, string>> = {
  size: 'Received incorrect packet size',
  digest: 'Digest does not match. Check crypto key and configuration.',
  short: 'Packet is too short',
  padding: 'Unable to decrypt packet',
}

/**
 * How long old keys are still accepted after a rotation, in ms; enough for several token retransmissions. A node that
 * missed a rotation message keeps sending with the old key, and its peers retransmit that message only if they can read
 * its requests. Libknet discards old keys immediately, which breaks the ring in that case.
 */
const LINGER_MS = 5000
/** Maximum number of old keys that are tried. */
const LAST_MAX = 3

/** One key slot. An undefined `security` means unencrypted packets. */
interface Slot {
  readonly security: PacketSecurity | undefined
}

export class SecuritySlots {
  /** The key for outgoing packets, or undefined to send them unencrypted. */
  current: PacketSecurity | undefined
  /** The offset and length of the plaintext of the last opened datagram. */
  off = 0
  length = 0
  /** True if the last opened datagram was encrypted or authenticated. */
  sealed = false
  /** True if the last datagram used the next key, which this node has loaded but not yet activated. */
  ahead = false
  /** True if the last datagram used a retired key: its sender is late, or missed the key rotation. */
  behind = false
  /** The reason why the last datagram was dropped or, if `behind` is set, why it would have been. */
  refusal: Extract<KnetRefusalCause, 'key' | 'unsealed' | 'version'> = 'key'
  /** The next key, which is loaded but not yet used for sending. */
  #next: Slot | undefined
  /** Retired keys that are still accepted until they expire, newest first. */
  #last: readonly (Slot & { until: number })[] = []
  /** The earliest expiry time of a retired key. */
  #forgetAt = Number.POSITIVE_INFINITY
  /** All accepted keys, with the current one first, and whether unencrypted packets are accepted. */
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

  /** Starts sending with the loaded key. Returns false if no key was loaded. */
  activate(): boolean {
    if (this.#next === undefined) return false
    this.#last = [{ security: this.current, until: Number.POSITIVE_INFINITY }, ...this.#last].slice(0, LAST_MAX)
    this.current = this.#next.security
    this.#next = undefined
    this.#arrange()
    return true
  }

  /** Schedules the retired keys for expiry. A key that was loaded in the meantime is not affected. */
  cleanUp(now: number): void {
    for (const slot of this.#last) slot.until = Math.min(slot.until, now + LINGER_MS)
    this.#arrange()
  }

  /** Authenticates and decrypts a datagram in place. Returns false if it must be dropped. */
  open(now: number, buf: Uint8Array, off: number, len: number, from: string): boolean {
    if (now >= this.#forgetAt) {
      this.#last = this.#last.filter(({ until }) => now < until)
      this.#arrange()
    }
    this.ahead = false
    this.behind = false
    const keys = this.#keys
    // Keep a copy: if only the cipher changed, the digest matches both keys, and decrypting in place with the wrong
    // cipher destroys the data.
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
    // If this node encrypts, a datagram that matches no known key and is not a valid plaintext packet uses an unknown
    // key.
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

  /** Classifies a key other than the current one as the next key (`ahead`) or a retired key (`behind`). */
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
    const advice =
      'Encrypt on that node, as corosync-node always does. A daemon joins an unencrypted ring with "secauth: off".'
    line.write(now, `Digest does not match: ${why}. ${advice}`)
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
