// Chooses the members that a node monitors: its two neighbours in the ring. A C daemon monitors no other node, so the
// search continues past it to the next member that is known to monitor. In: the ring, and which members send probes.
// Out: the members to monitor.
//
// Example: in the ring 1 2 3 4 5 6, nodes 1, 4 and 5 send probes. Node 1 monitors 2, 3, 4 on one side and 6, 5 on the
// other. Node 5 monitors 6, 1 and 4. In a ring of only corosync-ts nodes, each node monitors two, regardless of ring
// size.

import type { Processor } from '../../../base/wire/generation.js'

export function neighboursOf(
  self: Processor,
  members: readonly Processor[],
  watches: (member: Processor) => boolean,
): Processor[] {
  const { length } = members
  const place = members.indexOf(self)
  const neighbours: Processor[] = []
  for (const direction of [1, -1]) {
    for (let step = 1; step < length && neighbours.length < length - 1; step++) {
      const member = members[(place + length + direction * step) % length] as Processor
      neighbours.push(member)
      if (watches(member)) break
    }
  }
  return neighbours
}
