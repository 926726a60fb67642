// The clusters on which the campaign runs: their nodes, their quorum, and their fencing.

import type { QuorumRule } from '../../../../src/failover/manager/state.js'

export interface Site {
  readonly nodes: readonly string[]
  readonly quorum: QuorumRule
  readonly fencing: keyof typeof FENCING_KEYS
}

export const FENCING_KEYS = {
  none: [],
  /** No fencing, and no `fencing = none` either. */
  undeclared: [],
  fence: ['fence = /app/fence', 'fence_test_interval = 0', 'fence_timeout = 800'],
  watchdog: ['watchdog = /dev/watchdog', 'watchdog_timeout = 2000'],
} as const

/** The line for the top level of amf.conf. */
export function declarationOf(fencing: Site['fencing']): string {
  return fencing === 'none' ? 'fencing = none\n' : ''
}

const THREE = { nodes: ['n1', 'n2', 'n3'], quorum: 'majority' } as const
const WITH_DEVICE = { nodes: ['n1', 'n2'], quorum: 'follow' } as const
/** `two_node`: both sides of a partition are quorate. */
const TWO = { nodes: ['n1', 'n2'], quorum: 'split' } as const

export const SITES = {
  none: { ...THREE, fencing: 'none' },
  fence: { ...THREE, fencing: 'fence' },
  watchdog: { ...THREE, fencing: 'watchdog' },
  primary: { ...THREE, quorum: 'primary', fencing: 'none' },
  'primary-fence': { ...THREE, quorum: 'primary', fencing: 'fence' },
  device: { ...WITH_DEVICE, fencing: 'none' },
  'device-fence': { ...WITH_DEVICE, fencing: 'fence' },
  two: { ...TWO, fencing: 'none' },
  'two-fence': { ...TWO, fencing: 'fence' },
  undeclared: { ...THREE, fencing: 'undeclared' },
  'device-undeclared': { ...WITH_DEVICE, fencing: 'undeclared' },
} as const satisfies Record<string, Site>

export type SiteName = keyof typeof SITES
