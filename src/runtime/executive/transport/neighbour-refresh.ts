// Makes the other hosts of a multicast ring learn this host's MAC address. A joining node only multicasts, so a peer
// that has cached the MAC address of a replaced card keeps sending it tokens there, and the whole ring stalls until
// that entry expires. In: the senders of the first datagrams. Out: unicasts, for which the kernel asks its neighbours.

import { networkInterfaces } from 'node:os'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { PROCESSOR_COUNT_MAX } from '../../../base/wire/generation.js'
import type { DatagramTaker, Receiver } from './plain-receive.js'

/** All members send joins within this time after the first datagram. */
const REFRESH_MS = 60_000
/** The kernel's request may be lost. The pause before a repetition starts at this, and grows with the time passed. */
const REPEAT_MIN_MS = 1000

/** Undefined while the interface has no carrier, or the list cannot be read. */
export function macAddressOf({ name, label }: InterfaceAddress): string | undefined {
  try {
    return networkInterfaces()[label ?? name]?.[0]?.mac
  } catch {
    return undefined
  }
}

/**
 * Passes the datagrams of `receiver` to `taker`, and calls `send` a few times for each of the first senders. One is not
 * enough: the kernel does not ask for a neighbour that it knows already.
 */
export function refreshNeighbours(
  receiver: Pick<Receiver, 'attach'>,
  taker: DatagramTaker,
  send: (address: string) => void,
): void {
  const dueAt = new Map<string, number>()
  let beganAt: number | undefined
  receiver.attach({
    receive: (now, buf, off, len, from) => {
      beganAt ??= now
      if (now - beganAt > REFRESH_MS || dueAt.size >= PROCESSOR_COUNT_MAX) receiver.attach(taker)
      else if (now >= (dueAt.get(from) ?? now)) {
        dueAt.set(from, now + Math.max(REPEAT_MIN_MS, (now - beganAt) / 2))
        send(from)
      }
      taker.receive(now, buf, off, len, from)
    },
  })
}
