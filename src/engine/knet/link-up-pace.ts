// Decides how quickly the links to an unreachable peer may come up. In: the peers' states and implementations. Out:
// whether early pings are allowed, and whether a link must wait as long as libknet's would.
//
// Among corosync-ts nodes, links come up quickly, and Totem keeps a failed node out. A C daemon admits every node that
// it hears, so there only libknet's pace keeps out a node that is about to fail again. A node that only some members
// hear stalls the ring, so all its links must keep the same pace.

import type { KnetHost } from './host.js'
import type { KnetLink } from './link.js'

export class LinkUpPace {
  hosts: readonly KnetHost[] = []

  /** A libknet peer keeps its normal ping interval, and the ring would stall until its links came up too. */
  get mayHurry(): boolean {
    return !this.hosts.some(({ isLibknet, links }) => isLibknet && links.some(link => link.heartbeat.answered))
  }

  /** Whether only routine pings, at libknet's interval, may bring this link up. */
  followsLibknet(host: KnetHost, link: KnetLink): boolean {
    if (host.reachable) return false
    if (this.hosts.some(other => other.isLibknet && other.reachable)) return link.hasFailed && !host.hasLeft
    // rule: libknet-crash-loop-waits
    return host.isLibknet && this.#shouldWait(host)
  }

  /** Whether the peer failed soon after it came up, and most nodes are connected without it. */
  #shouldWait(host: KnetHost): boolean {
    if (/* rule: clean-stop-is-no-failure */ host.hasLeft || !host.hasRelapsed) return false
    const connected = 1 + this.hosts.filter(other => other !== host && other.reachable).length
    // rule: needed-peer-does-not-wait
    return 2 * connected > this.hosts.length + 1
  }
}
