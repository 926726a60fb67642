// Packer and reassembly on one queue, as in a node, with a collector as the receiver of every group.

import { Packer } from '../../../src/engine/pg/packer.js'
import { Reassembly } from '../../../src/engine/pg/reassembly.js'
import { type FrameQueue, GroupBits } from '../../../src/engine/pg/types.js'
import { FakeQueue, NET_MTU } from './fake-ring.js'
import { Collector } from './messages.js'

export class PackingLayer {
  readonly receiver = new Collector()
  readonly packer: Packer
  readonly reassembly: Reassembly

  constructor(queue: FrameQueue = new FakeQueue()) {
    this.packer = new Packer(queue, NET_MTU)
    this.reassembly = new Reassembly(queue.littleEndian, {
      services: this.receiver.of(GroupBits.services),
      sync: this.receiver.of(GroupBits.sync),
      ykd: this.receiver.of(GroupBits.ykd),
      syncV2: this.receiver.of(GroupBits.syncV2),
    })
  }
}
