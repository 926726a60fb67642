// What the native and the portable knet transport both read: the measurements of an endpoint's links, and the
// datagrams that it rejected. Read-only.

import { sameAddress } from '../../../engine/config/addresses.js'
import type { KnetEndpoint } from '../../../engine/knet/endpoint.js'
import type { TransportMember } from '../../net/transport.js'
import type { ListedRefusal, MeasuredLink } from './transport.js'

export function linkReadings(endpoint: KnetEndpoint, ownNodeId: number): MeasuredLink[] {
  const others = endpoint.hosts().filter(host => host.nodeId !== ownNodeId)
  return others.flatMap(({ nodeId, links }) =>
    links.map(({ link, connected, down, failedAt, avoided, avoidedLoss, pings, mtu, blackHoleMtu = 0, stats }) => ({
      nodeId,
      link,
      connected,
      pings,
      pongs: stats.rx_pong_packets,
      down,
      failedAt,
      avoided,
      avoidedLoss,
      loss: stats.loss_between_outages,
      shownLoss: stats.loss,
      latency: stats.latency_ave,
      mtu,
      blackHoleMtu,
    })),
  )
}

export function listedRefusals(endpoint: KnetEndpoint, members: readonly TransportMember[]): ListedRefusal[] {
  return endpoint.refusals.list.map(refusal => {
    const has = ({ addresses }: TransportMember): boolean =>
      addresses.some(address => sameAddress(address, refusal.from))
    return { ...refusal, listedAs: members.find(has)?.nodeId }
  })
}
