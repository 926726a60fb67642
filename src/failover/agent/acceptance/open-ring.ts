// Finds out whether any host on the network can send to the ring. In: the node of a cluster handle.

import { OPEN_RING_KEY } from '../../../base/wire/host-report.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { readNodeKeys } from '../../../connection/core/nodelist/node-keys.js'
import { isLoopbackAddress } from '../../../engine/config/ip.js'
import { readExtension } from '../../../replication/stored-hosts.js'

/** True if the node has no key, and an address beyond loopback. */
export async function isRingOpen(cluster: ClusterHandle): Promise<boolean> {
  const reported = await readExtension(cluster, OPEN_RING_KEY)
  return reported === undefined ? mayBeOpen(cluster) : reported === '1'
}

/** C corosync shows only its file. Its releases differ in their defaults, so a silent file counts as having no key. */
async function mayBeOpen({ cmap }: ClusterHandle): Promise<boolean> {
  const textOf = async (key: string): Promise<string | undefined> => (await cmap.get(`totem.${key}`))?.value.toString()
  const hash = await textOf('crypto_hash')
  if (hash === undefined ? (await textOf('secauth')) === 'on' : hash !== 'none') return false
  const addresses = (await readNodeKeys(cmap)).flatMap(keys =>
    [...keys].flatMap(([key, value]) => (/^ring\d+_addr$/.test(key) ? `${value}` : [])),
  )
  return addresses.length === 0 || !addresses.every(isLoopbackAddress)
}
