import { describe, it } from 'node:test'
import { REPLICA_HISTORIES } from '../../../support/replication/replica-histories.js'
import { ReplicaStage } from '../../../support/replication/replica-stage.js'

const DELIVERIES = {
  'Totem safe delivery': 'direct',
  'group membership views built on Totem safe delivery': 'safe',
  'explicit delivery confirmations': 'agreed',
} as const

/** Agreed delivery does not report gaps. Messages after a gap are never committed. */
const NEEDS_SAFE_DELIVERY = 'messages are delivered after a gap in the message sequence numbers'
/** Only the views keep replicas that have just joined from opening a second term. */
const NEEDS_VIEWS = 'a majority restarts while the remaining replica is sending its snapshot'

for (const [words, delivery] of Object.entries(DELIVERIES)) {
  describe(`with ${words}, replicas lose no acknowledged command`, () => {
    for (const [name, play] of Object.entries(REPLICA_HISTORIES)) {
      if (delivery === 'agreed' && name === NEEDS_SAFE_DELIVERY) continue
      if (delivery === 'direct' && name === NEEDS_VIEWS) continue
      it(`when ${name}`, () => {
        ReplicaStage.delivery = delivery
        play()
      })
    }
  })
}
