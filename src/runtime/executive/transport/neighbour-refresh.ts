// Makes the other hosts of a multicast ring learn this host's MAC address. A starting node only multicasts, so a peer
// that has cached the MAC address of a replaced card keeps sending it tokens there, and the whole ring stalls until
// that entry expires. In: the senders of the first datagrams. Out: unicasts, for which the kernel asks its neighbours.

import { PROCESSOR_COUNT_MAX } from '../../../base/wire/generation.js'
import type { DatagramTaker, Receiver } from './plain-receive.js'

/** All members send joins within this time after the first datagram. */
const REFRESH_MS = 10_000
/** An ARP request updates every cache in the network, but a neighbour solicitation only that of its target. */
const TARGETS_MAX = { 4: 1, 6: PROCESSOR_COUNT_MAX } as const

/** Passes the datagrams of `receiver` to `taker`, and calls `send` for their first senders. */
export function refreshNeighbours(
  receiver: Pick<Receiver, 'attach'>,
  taker: DatagramTaker,
  family: 4 | 6,
  send: (address: string) => void,
): void {
  const targets = new Set<string>()
  let endMs: number | undefined
  receiver.attach({
    receive: (now, buf, off, len, from) => {
      endMs ??= now + REFRESH_MS
      if (now > endMs || targets.size >= TARGETS_MAX[family]) receiver.attach(taker)
      else if (!targets.has(from)) {
        targets.add(from)
        send(from)
      }
      taker.receive(now, buf, off, len, from)
    },
  })
}
