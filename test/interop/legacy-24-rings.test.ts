// Our daemon in rings of real 2.4.6 daemons. Each transport is in one of these rings with each number of rings, and
// with three securities; each security is in two.
import { describeLegacyCombination } from '../support/testbed/legacy-combination.js'
import type { LegacyRing } from '../support/testbed/legacy-peers.js'

type Cell = readonly [LegacyRing['transport'], 4 | 6, string, LegacyRing['rrp'], 'lowest' | 'highest']

const CELLS: readonly Cell[] = [
  ['udp', 4, 'clear', undefined, 'lowest'],
  ['udp', 4, 'aes256 sha1', 'passive', 'highest'],
  ['udp', 4, 'aes192 sha256', 'active', 'lowest'],
  ['udpu', 4, 'aes128 sha512', undefined, 'highest'],
  ['udpu', 4, '3des md5', 'passive', 'lowest'],
  ['udpu', 4, 'none sha384', 'active', 'highest'],
  ['broadcast', 4, 'aes256 sha1', undefined, 'lowest'],
  ['broadcast', 4, 'clear', 'passive', 'highest'],
  ['broadcast', 4, '3des md5', 'active', 'highest'],
  ['udp', 6, 'none sha384', undefined, 'highest'],
  ['udp', 6, 'aes128 sha512', 'passive', 'lowest'],
  ['udp', 6, 'aes192 sha256', 'active', 'highest'],
]

for (const [i, [transport, ip, security, rrp, ours]] of CELLS.entries()) {
  const [cipher, hash] = security.split(' ')
  const totem = hash === undefined ? '  secauth: off\n' : `  crypto_cipher: ${cipher}\n  crypto_hash: ${hash}\n`
  const ring = { transport, ip, totem, ...(rrp === undefined ? {} : { rrp }) }
  // Inject faults into one cluster for each number of redundant rings.
  const faults = i < 3 ? 20 : 0
  describeLegacyCombination({ version: '2.4', ours, ring, security, faults })
}
