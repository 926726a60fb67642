// Our daemon in rings of real 1.4.10 daemons. The rings cover all pairs of transport, security, number of redundant
// rings, and position of our node.
import { describeLegacyCombination } from '../support/testbed/legacy-combination.js'
import type { LegacyRing } from '../support/testbed/legacy-peers.js'

const SECURITY = {
  clear: '  secauth: off\n',
  sober: '',
  nss: '  secauth: on\n  crypto_accept: new\n  crypto_type: nss\n',
} as const

type Cell = readonly [LegacyRing['transport'], 4 | 6, keyof typeof SECURITY, LegacyRing['rrp'], 'lowest' | 'highest']

const CELLS: readonly Cell[] = [
  ['udp', 4, 'clear', undefined, 'lowest'],
  ['udp', 4, 'sober', 'passive', 'highest'],
  ['udp', 4, 'nss', 'active', 'lowest'],
  ['udpu', 4, 'clear', 'passive', 'lowest'],
  ['udpu', 4, 'sober', 'active', 'highest'],
  ['udpu', 4, 'nss', undefined, 'highest'],
  ['broadcast', 4, 'clear', 'active', 'highest'],
  ['broadcast', 4, 'sober', undefined, 'lowest'],
  ['broadcast', 4, 'nss', 'passive', 'highest'],
  ['udp', 6, 'clear', undefined, 'highest'],
  ['udp', 6, 'sober', 'passive', 'lowest'],
  ['udp', 6, 'nss', 'active', 'highest'],
]

for (const [i, [transport, ip, security, rrp, ours]] of CELLS.entries()) {
  const ring = { transport, ip, totem: SECURITY[security], ...(rrp === undefined ? {} : { rrp }) }
  // Inject faults into one cluster for each number of redundant rings.
  const faults = i < 3 ? 20 : 0
  describeLegacyCombination({ version: '1.4', ours, ring, security, faults })
}
