// Detects changes of the host's addresses by polling, because Node.js has no notification for them.

import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { hostAddresses } from '../host-addresses.js'
import type { Interfaces } from '../socket-types.js'
import { PollSource } from './poll.js'
import { systemCall } from './socket.js'

/** An outage of an interface lasts up to this much longer for the ring, so it is well below any usual token timeout. */
const POLL_MS = 200

export class PolledInterfaces extends PollSource implements Interfaces {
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
