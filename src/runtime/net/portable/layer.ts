// The socket layer of the portable engine, for the daemon and for embedded nodes.

import { NativeMemory } from '../../../base/sys/native.js'
import type { SocketLayer } from '../socket-types.js'
import type { SocketBinder } from './binder.js'
import { PortableBatch, PortableSender } from './datagrams.js'
import { PolledInterfaces } from './interfaces.js'
import { errnoCode, PortableSocket, socketOf } from './socket.js'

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
