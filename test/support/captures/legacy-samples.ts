// One message of each type of 1.4 and 2.4, without envelope, out of the captures of their rings, for tests of decoders.

import type { LegacyName } from '../../../src/base/wire/legacy-behaviour.js'
import { loadCapture } from './captures.js'

/** In front of everything that 2.4 sends in the clear. */
const ENVELOPE_24_LENGTH = 4

export interface LegacySample {
  readonly generation: LegacyName
  readonly kind: string
  readonly bytes: Uint8Array
}

/** Datagrams by their number. Those of the second capture are from a ring that lost messages. */
const PLACES: Readonly<Record<LegacyName, readonly [string, Readonly<Record<string, number>>][]>> = {
  '1.4': [
    [
      'legacy14-udp-plain-3n',
      { token: 14, mcast: 51, merge: 2, join: 1, leave: 1257, commit: 396, 'full commit': 398, cancel: 149 },
    ],
    ['legacy14-recovery-encap-3n', { 'token with request': 2 }],
  ],
  '2.4': [
    [
      'legacy24-udp-plain-3n',
      { token: 13, mcast: 34, merge: 2, join: 1, leave: 1112, commit: 357, 'full commit': 359, cancel: 108 },
    ],
    ['legacy24-recovery-encap-3n', { 'token with request': 2 }],
  ],
}

export const LEGACY_SAMPLES: readonly LegacySample[] = (['1.4', '2.4'] as const).flatMap(generation =>
  PLACES[generation].flatMap(([capture, places]) => {
    const { datagrams } = loadCapture(capture)
    return Object.entries(places).map(([kind, number]) => {
      const { payload } = datagrams[number - 1]!
      return {
        generation,
        kind,
        bytes: Uint8Array.from(payload.subarray(generation === '2.4' ? ENVELOPE_24_LENGTH : 0)),
      }
    })
  }),
)

export function legacySample(generation: LegacyName, kind: string): Uint8Array {
  const sample = LEGACY_SAMPLES.find(each => each.generation === generation && each.kind === kind)
  if (sample === undefined) throw new Error(`no ${kind} of ${generation}`)
  return sample.bytes
}
