// The sockets of one link (spec: totem 7.1). udpu sends and receives everything through one; udp has one for tokens
// from others, one that sends everything (from the port below) and one bound to the group.

import type { LogSink } from '../../../base/log-types.js'
import { SysError } from '../../../base/sys/errno.js'
import { SocketOption } from '../../../base/sys/layout.js'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { BROADCAST_ADDRESS } from '../../../engine/config/addresses.js'
import { ipFromBytes, parseIp } from '../../../engine/config/ip.js'
import type { RingSocket, SocketLayer } from '../../net/socket-types.js'
import {
  type PlainTransportConfig,
  RECEIVE_BUFFER_BYTES,
  SEND_BUFFER_BYTES,
  TOKEN_PRIORITY,
} from '../../net/transport.js'

const BUFFER_LIMITS: Partial<Record<NodeJS.Platform, string>> = {
  linux: 'the sysctl net.core.rmem_max, which limits ordinary users and the portable engine',
  sunos: 'the tunable udp_max_buf',
}

export interface RingSockets {
  /** Bound to this node's address and port. Receives tokens; with udpu, it sends and receives everything. */
  readonly token: RingSocket
  /** Sends everything; with udpu the same as `token`. */
  readonly sender: RingSocket
  /** With udp: receives the packets sent to the multicast group. */
  readonly group: RingSocket | undefined
  /** Granted bytes of the receive buffer. */
  readonly receiveRoom: number
}

/** Opens the sockets. On failure, closes them all and returns a message that names the address and port. */
export function openRingSockets(
  sockets: SocketLayer,
  config: PlainTransportConfig,
  at: InterfaceAddress,
  log: LogSink,
): RingSockets | string {
  const made: RingSocket[] = []
  const make = () => {
    const socket = sockets.socket(at.family)
    made.push(socket)
    setTypeOfService(socket, config.typeOfService)
    return socket
  }
  try {
    return config.transport === 'udpu' ? openUnicast(config, at, log, make) : openMulticast(config, at, log, make)
  } catch (error) {
    for (const socket of made) socket.close()
    if (error instanceof SysError)
      return `cannot open ${ipFromBytes(at.address).text} port ${config.port} (${config.transport}): ${error.message}`
    throw error
  }
}

export function closeRingSockets(sockets: RingSockets): void {
  sockets.token.close()
  sockets.sender.close()
  sockets.group?.close()
}

function openUnicast(
  config: PlainTransportConfig,
  at: InterfaceAddress,
  log: LogSink,
  make: () => RingSocket,
): RingSockets {
  const token = make()
  token.trySetInt(SocketOption.SOL_SOCKET, SocketOption.SO_PRIORITY, TOKEN_PRIORITY)
  coalesce(token, config)
  token.bind(at.address, config.port, at.index)
  return { token, sender: token, group: undefined, receiveRoom: sizeBuffers(token, token, log) }
}

function openMulticast(
  config: PlainTransportConfig,
  at: InterfaceAddress,
  log: LogSink,
  make: () => RingSocket,
): RingSockets {
  const groupAddress = parseIp(config.group ?? '')
  if (groupAddress === undefined || groupAddress.family !== at.family) {
    throw new TypeError(
      `the transport udp needs a multicast address of the same family as the interface, not '${config.group ?? ''}'`,
    )
  }
  const broadcast = config.group === BROADCAST_ADDRESS

  const token = make()
  token.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_REUSEADDR, 1)
  token.trySetInt(SocketOption.SOL_SOCKET, SocketOption.SO_PRIORITY, TOKEN_PRIORITY)
  token.bind(at.address, config.port, at.index)

  const sender = make()
  sender.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_REUSEADDR, 1)
  sender.bind(at.address, config.port - 1, at.index)
  if (broadcast) sender.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_BROADCAST, 1)
  else sender.sendMulticastThrough(at.address, at.index, config.ttl)

  const group = make()
  group.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_REUSEADDR, 1)
  group.bind(groupAddress.bytes, config.port, at.index)
  if (broadcast) group.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_BROADCAST, 1)
  else group.joinGroup(groupAddress.bytes, at.address, at.index)
  const receiveRoom = sizeBuffers(group, sender, log)
  coalesce(group, config)
  return { token, sender, group, receiveRoom }
}

function setTypeOfService(socket: RingSocket, value: number): void {
  if (value === 0) return
  if (socket.family === 4) socket.trySetInt(SocketOption.SOL_IP, SocketOption.IP_TOS, value)
  else socket.trySetInt(SocketOption.SOL_IPV6, SocketOption.IPV6_TCLASS, value)
}

/** Enables UDP_GRO. On old kernels this fails, and datagrams arrive one by one. */
function coalesce(socket: RingSocket, config: PlainTransportConfig): void {
  if (config.offload) socket.trySetInt(SocketOption.SOL_UDP, SocketOption.UDP_GRO, 1)
}

/** Enlarges the socket buffers. Returns the granted size of the receive buffer. */
function sizeBuffers(receiver: RingSocket, sender: RingSocket, log: LogSink): number {
  const granted = receiver.growReceiveBuffer(RECEIVE_BUFFER_BYTES)
  sender.growSendBuffer(SEND_BUFFER_BYTES)
  if (granted >= RECEIVE_BUFFER_BYTES) {
    log('debug', 'TOTEM', `Receive buffer of the ring socket granted=${granted}`)
  } else {
    const remedy = `raise ${BUFFER_LIMITS[process.platform] ?? 'the sysctl kern.ipc.maxsockbuf'}`
    log(
      'info',
      'TOTEM',
      `Receive buffer of the ring socket granted=${granted} wanted=${RECEIVE_BUFFER_BYTES}: ${remedy}`,
    )
  }
  return granted
}
