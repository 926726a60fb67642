// The older generations, and the rules of the protocol in which they differ (spec: legacy 5 to 7, 20).

import type { GenerationBehaviour } from './generation.js'

export const LEGACY_NAMES = ['1.4', '2.4'] as const
export type LegacyName = (typeof LEGACY_NAMES)[number]

export const LEGACY_BEHAVIOUR: Readonly<Record<LegacyName, GenerationBehaviour>> = {
  '1.4': { ignoresRefusals: false, headersPerFrame: 1, hasTrailingBytes: true, hasNotes: false },
  '2.4': { ignoresRefusals: true, headersPerFrame: 2, hasTrailingBytes: false, hasNotes: false },
}
