// Watches this host's network interfaces for the transports that bind to them. In: kernel notifications. Out: the
// current addresses, and a flag that they have changed.

import { SysError } from '../../../base/sys/errno.js'
import { Epoll } from '../../../base/sys/layout.js'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import type { Interfaces } from '../../net/socket-types.js'
import type { TransportEnvironment } from './transport.js'

export class InterfaceWatch {
  /** Something changed since `list` was called last. */
  changed = true
  readonly #host: TransportEnvironment
  readonly #monitor: Interfaces
  #last: readonly InterfaceAddress[] | undefined

  constructor(host: TransportEnvironment) {
    this.#host = host
    this.#monitor = host.sockets.interfaces()
    host.addFd(this.#monitor.fd, Epoll.IN, () => {
      this.#monitor.drain()
      this.changed = true
    })
  }

  /** Lists the interface addresses. If the kernel refuses, returns the previous list; links are checked again soon. */
  list(): readonly InterfaceAddress[] {
    this.changed = false
    try {
      this.#last = this.#monitor.list()
    } catch (error) {
      if (!(error instanceof SysError) || this.#last === undefined) throw error
      this.#host.log('warning', 'TOTEM', `Cannot list the network interfaces: ${error.message}`)
    }
    return this.#last
  }

  close(): void {
    this.#host.removeFd(this.#monitor.fd)
    this.#monitor.close()
  }
}
