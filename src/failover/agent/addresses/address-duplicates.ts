// Duplicate address detection. It sends its own probes, because the kernel's neighbour cache may be stale. In: a
// floating address. Out: whether another host replies for it.

import { setTimeout as pause } from 'node:timers/promises'
import { readInterfaces } from '../../../base/sys/netlink.js'
import { EthernetReceiver, sendEthernet } from '../../../base/sys/packet-socket.js'
import type { FloatingAddress } from '../../../engine/config/amf/model.js'
import { parseIp } from '../../../engine/config/ip.js'
import { claimsAddress, probeOf } from './address-announcements.js'
import { addressesBeside, linkOfAddress } from './address-interfaces.js'

const PROBES = 3
const REPLY_MS = 250
const POLL_MS = 5

/** Sends nothing unless the address is in the subnet of an Ethernet interface. Rejects if it cannot send. */
export async function isOnAnotherHost(address: FloatingAddress): Promise<boolean> {
  const host = readInterfaces()
  const [own] = addressesBeside(host, address)
  const link = linkOfAddress(host, address)
  if (own === undefined || link?.mac === undefined) return false
  if (!link.hasCarrier) throw new Error(`interface ${link.name} has no carrier`)
  const { bytes } = parseIp(address.ip)!
  const probe = probeOf(bytes, own.address, link.mac)
  const receiver = new EthernetReceiver()
  try {
    receiver.listen(link.index, probe.etherType)
    for (let i = 0; i < PROBES; i++) {
      const end = performance.now() + REPLY_MS
      sendEthernet(link.index, probe)
      do {
        await pause(POLL_MS)
        for (const payload of receiver.read()) if (claimsAddress(payload, bytes)) return true
      } while (performance.now() < end)
    }
    return false
  } finally {
    receiver.close()
  }
}
