// Chooses the sockets below the transports: those of the native engine, or of the portable one.

import { DatagramSender, ReceiveBatch } from '../../base/sys/datagrams.js'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { ErrorQueue } from '../../base/sys/error-queue.js'
import { NativeMemory, sysError } from '../../base/sys/native.js'
import { InterfaceMonitor } from '../../base/sys/netlink.js'
import { UdpSocket } from '../../base/sys/socket.js'
import { PortableBatch, PortableSender } from './portable/datagrams.js'
import { PolledInterfaces } from './portable/interfaces.js'
import { errnoCode, PortableSocket, socketOf } from './portable/socket.js'
import type { SocketLayer } from './socket-types.js'

const NATIVE: SocketLayer = {
  isNative: true,
  memory: size => new NativeMemory(size),
  socket: family => new UdpSocket(family),
  sender: (slab, addresses, lengths) => new DatagramSender(slab, addresses, lengths),
  batch: (size, slotSize) => new ReceiveBatch(size, slotSize),
  errorQueue: () => new ErrorQueue(),
  interfaces: () => new InterfaceMonitor(),
  assumedMtu: () => 0,
  sendProblem: errno => sysError(errno, 'sendmsg').message,
}

const PORTABLE: SocketLayer = {
  isNative: false,
  memory: size => new NativeMemory(size, false),
  socket: family => new PortableSocket(family),
  sender: (slab, addresses) => new PortableSender(slab, addresses),
  batch: (size, slotSize) => new PortableBatch(size, slotSize),
  errorQueue: () => undefined,
  interfaces: () => new PolledInterfaces(),
  assumedMtu: (fd, length) => socketOf(fd)?.assumedMtu(length) ?? 0,
  sendProblem: errnoCode,
}

export function socketLayer(): SocketLayer {
  return isPortableEngine() ? PORTABLE : NATIVE
}
