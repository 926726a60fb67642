// What the transport of wires 1.4 and 2.4 needs of one ring: a udp or udpu link, or an RDMA link.

import type { LinkState } from '../../net/link-state.js'
import type { PlainLink } from './plain-link.js'
import type { Receiver } from './plain-receive.js'
import type { Transmitter } from './plain-transmit.js'

export interface RingLink
  extends Pick<
    PlainLink,
    'arenas' | 'receiveRoom' | 'dropped' | 'attach' | 'update' | 'setMembers' | 'sendTo' | 'close'
  > {
  readonly state: Pick<LinkState, 'state' | 'nextCheck' | 'setDowncheck'>
  readonly transmitter: Pick<Transmitter, 'multicast' | 'flush' | 'lossReported' | 'retryAt'>
  readonly receiver: Pick<Receiver, 'drain' | 'discard' | 'blockUnlisted'>
}
