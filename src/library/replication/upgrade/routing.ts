// Passes a delivered message to a replica. Once an algorithm has a successor, ordinary log traffic goes there directly.

import type { Member } from '../../core/events.js'
import type { ReplicationAlgorithm } from '../machine/types.js'
import { concernsUpgrade } from './messages.js'

export function routeMessage(front: ReplicationAlgorithm<unknown>, from: Member, bytes: Uint8Array): void {
  const { successor } = front
  const receiver = successor === undefined || concernsUpgrade(bytes) ? front : successor
  receiver.messageDelivered(from, bytes)
}
