// What the loop and the transports need of the host's network. The native engine provides it with system calls
// (base/sys/), and the portable engine with node:dgram (portable/). Error numbers and socket options are Linux's.

import type { DatagramSender, ReceiveBatch } from '../../base/sys/datagrams.js'
import type { EventPoll } from '../../base/sys/epoll.js'
import type { ErrorQueue } from '../../base/sys/error-queue.js'
import type { NativeMemory } from '../../base/sys/native.js'
import type { InterfaceMonitor } from '../../base/sys/netlink.js'
import type { UdpSocket } from '../../base/sys/socket.js'

type PublicPart<Class> = Pick<Class, keyof Class>

/** Buffer sizes, broadcast and multicast are set after `bind`, because node:dgram has no socket before it. */
export type RingSocket = Omit<UdpSocket, 'sendEmpty' | 'port' | 'getInt'>
export type SlabSender = PublicPart<DatagramSender>
export type Batch = PublicPart<ReceiveBatch>
export type PollSet = Omit<EventPoll, 'fd'>
export type Interfaces = Omit<PublicPart<InterfaceMonitor>, 'drain'> & { drain(): void }

export interface SocketLayer {
  /** Whether the transport may use native code: for echo requests, encryption and compression. */
  readonly isNative: boolean
  memory(size: number): NativeMemory
  socket(family: 4 | 6): RingSocket
  sender(slab: NativeMemory, addresses: NativeMemory, lengths: Uint8Array): SlabSender
  batch(size: number, slotSize?: number): Batch
  /** Undefined if the errors of earlier datagrams cannot be read. */
  errorQueue(): ErrorQueue | undefined
  interfaces(): Interfaces
  /** The MTU to assume instead of sending a probe of this length; 0 if the probe may be sent. */
  assumedMtu(fd: number, length: number): number
  /** The text for the error number of a failed send. */
  sendProblem(errno: number): string
}
