// The socket layer of the portable engine, for the daemon and for embedded nodes.

import { NativeMemory } from '../../../base/sys/native.js'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { hostAddresses } from '../host-addresses.js'
import type { Interfaces, SocketLayer } from '../socket-types.js'
import type { SocketBinder } from './binder.js'
import { PortableBatch, PortableSender } from './datagrams.js'
import { PollSource } from './poll.js'
import { errnoCode, PortableSocket, socketOf, systemCall } from './socket.js'

/** Without `watchesInterfaces`, an interface that goes down only makes sends fail. */
export function portableLayer(binder: SocketBinder, watchesInterfaces: boolean): SocketLayer {
  return {
    isNative: false,
    memory: size => new NativeMemory(size, false),
    socket: family => new PortableSocket(family, binder),
    sender: (slab, addresses) => new PortableSender(slab, addresses),
    batch: (size, slotSize) => new PortableBatch(size, slotSize),
    errorQueue: () => undefined,
    interfaces: () => new PolledInterfaces(watchesInterfaces),
    assumedMtu: (fd, length) => socketOf(fd)?.assumedMtu(length) ?? 0,
    sendProblem: errnoCode,
  }
}

// Detects changes of the host's addresses by polling, because Node.js has no notification for them.

/** An outage of an interface lasts up to this much longer for the ring, so it is well below any usual token timeout. */
const POLL_MS = 200

class PolledInterfaces extends PollSource implements Interfaces {
  readonly #timer: NodeJS.Timeout | undefined
  #listed = ''

  constructor(isPolling: boolean) {
    super()
    this.#timer = isPolling ? setInterval(() => this.#poll(), POLL_MS).unref() : undefined
  }

  drain(): void {
    this.pending = 0
  }

  list(): InterfaceAddress[] {
    const addresses = systemCall('getifaddrs', hostAddresses)
    this.#listed = JSON.stringify(addresses)
    return addresses
  }

  override close(): void {
    super.close()
    clearInterval(this.#timer)
  }

  #poll(): void {
    try {
      if (JSON.stringify(hostAddresses()) !== this.#listed) this.signal()
    } catch {
      // Listing needs a free file descriptor. The next poll tries again.
    }
  }
}
