// Which members a node watches: its two neighbours in the ring. A C daemon watches no other node, so the search goes on
// behind it, up to the next member that is known to watch. In: the ring, who has sent probes. Out: members.
//
// Example: in the ring 1 2 3 4 5 6, nodes 1, 4 and 5 send probes. Node 1 watches 2, 3, 4 on one side and 6, 5 on the
// other. Node 5 watches 6, 1 and 4. In a ring of this engine alone, each node watches two, whatever its size.

import type { Processor } from '../../base/wire/generation.js'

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
