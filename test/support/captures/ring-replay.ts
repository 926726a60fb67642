// Replays what reached node 1 in a capture of two rings (10.78.0.1 and 10.78.1.1) into the machine of redundant rings.
import { RedundantRings } from '../../../src/engine/rrp/redundant-rings.js'
import type { RrpEvent, RrpMode } from '../../../src/engine/rrp/types.js'
import { RRP_PARAMETERS } from '../engine/redundant-rings.js'
import { loadCapture } from './captures.js'

/** What the machine of node 1 did: an event, or a message about the rings that it sent. */
export interface ReplayedStep {
  /** Since the first frame of the capture. */
  readonly seconds: number
  /** The UDP datagram that caused it, counted from 1; undefined if time did. */
  readonly datagram: number | undefined
  readonly event: RrpEvent | { readonly kind: 'sent'; readonly ring: number; readonly bytes: string }
}

export interface ReplayOptions {
  readonly generation: '1.4' | '2.4'
  readonly mode: RrpMode
  readonly threshold?: number
  readonly autorecoveryCheckTimeoutMs?: number
  /** Datagrams, counted from 1, that were captured but never arrived. */
  readonly without?: readonly number[]
  /** When an administrator enabled all rings, in ms since the first frame. */
  readonly enabledAtMs?: number
}

/** In front of every packet of 2.4: no cipher, no hash. */
const ENVELOPE_24 = 4
const ACTIVATOR: Readonly<Record<ReplayOptions['generation'], number>> = { '1.4': 0x01014e0a, '2.4': 0x0a4e0101 }

export function replayRings(name: string, options: ReplayOptions): ReplayedStep[] {
  const { generation, mode, without = [], enabledAtMs = Number.POSITIVE_INFINITY } = options
  const steps: ReplayedStep[] = []
  let datagram: number | undefined
  let now = 0
  const step = (event: ReplayedStep['event']) => steps.push({ seconds: Math.round(now) / 1000, datagram, event })
  const threshold = options.threshold ?? RRP_PARAMETERS.problemCountThreshold
  const rings = new RedundantRings({
    mode,
    rings: 2,
    parameters: {
      ...RRP_PARAMETERS,
      problemCountThreshold: threshold,
      problemCountMcastThreshold: 10 * threshold,
      autorecoveryCheckTimeoutMs: options.autorecoveryCheckTimeoutMs ?? RRP_PARAMETERS.autorecoveryCheckTimeoutMs,
    },
    activatorId: ACTIVATOR[generation],
    tellsEveryRecovery: generation === '1.4',
    output: {
      deliver() {},
      sendTest: (ring, _nodeId, buf, off, len) =>
        step({ kind: 'sent', ring, bytes: Buffer.from(buf.subarray(off, off + len)).toString('hex') }),
      event: (_now, event) => step(event),
    },
  })
  const { frames, datagrams } = loadCapture(name)
  const begin = frames[0]!.timeMs
  datagrams.forEach(({ timeMs, from, to, payload }, index) => {
    datagram = undefined
    while (rings.nextDeadline() <= timeMs - begin) {
      now = rings.nextDeadline()
      rings.expire(now)
    }
    if (now < enabledAtMs && timeMs - begin >= enabledAtMs) {
      now = enabledAtMs
      rings.enableAll(now)
    }
    now = timeMs - begin
    datagram = index + 1
    const ring = Number(from.split('.')[2])
    const packet = generation === '2.4' ? payload.subarray(ENVELOPE_24) : payload
    // A multicast of node 1 itself also counts: the C engine hands it back to itself on the same ring.
    const arrives = to === `10.78.${ring}.1` || to.startsWith('239.')
    if (arrives && !without.includes(datagram)) rings.receive(now, ring, packet, 0, packet.length, from)
    else if (from === `10.78.${ring}.1`) rings.tokenRings(2)
  })
  return steps
}
