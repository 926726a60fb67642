// Chooses the sockets of a daemon's loop: those of the native engine, or of the portable one.

import { DatagramSender, ReceiveBatch } from '../../base/sys/datagrams.js'
import { isPortableEngine } from '../../base/sys/engine-choice.js'
import { ErrorQueue } from '../../base/sys/error-queue.js'
import { NativeMemory, sysError } from '../../base/sys/native.js'
import { InterfaceMonitor } from '../../base/sys/netlink.js'
import { UdpSocket } from '../../base/sys/socket.js'
import { SocketBinder } from './portable/binder.js'
import { portableLayer } from './portable/layer.js'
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

export function socketLayer(): SocketLayer {
  // The loop keeps the thread alive, so that it can exit after a fatal error.
  return isPortableEngine() ? portableLayer(new SocketBinder(false), true) : NATIVE
}
