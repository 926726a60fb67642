// An Ethernet segment for qemu guests: a hub in this process, on loopback, which can drop frames.

import { createSocket } from 'node:dgram'

export class Segment {
  /** The share of frames that are lost. */
  loss = 0
  readonly socket = createSocket({ type: 'udp4', recvBufferSize: 4 << 20 })

  constructor() {
    const ports = new Set<number>()
    this.socket.on('message', (frame, sender) => {
      ports.add(sender.port)
      if (Math.random() < this.loss) return
      for (const port of ports) if (port !== sender.port) this.socket.send(frame, port, '127.0.0.1')
    })
    this.socket.bind(0, '127.0.0.1').unref()
  }

  /** qemu's options for a card on this segment, once the socket listens. The MAC address ends with both numbers. */
  device(node: number, card = 0): string[] {
    return [
      ...['-netdev', `socket,id=n${card},udp=127.0.0.1:${this.socket.address().port},localaddr=127.0.0.1:0`],
      ...['-device', `virtio-net-pci,netdev=n${card},mac=52:54:00:00:0${card}:0${node},romfile=`],
    ]
  }
}
