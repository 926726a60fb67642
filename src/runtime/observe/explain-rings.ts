// Redundant rings of 1.x and 2.x that are FAULTY. The other ring carries everything, so the fault stays unnoticed until
// that one fails too. In: the rings of this node. Out: a sentence and a line for each, or nothing if all rings work.

import type { Explanation } from './explain-quorum.js'
import type { RingReading } from './snapshot.js'

export function explainRings(rings: readonly RingReading[]): Explanation | undefined {
  const faulty = rings.filter(ring => ring.faulty)
  if (faulty.length === 0) return undefined
  const details = faulty.map(({ number, address, status }) => {
    const reason =
      /FAULTY(: .+)/.exec(status)?.[1] ??
      ', because packets of other nodes did not arrive on it: check its interface, cable and switch on every node'
    return `ring ${number} (${address}) is FAULTY${reason}`
  })
  if (faulty.length === rings.length) {
    return { summary: 'All rings are FAULTY. Ring 0 is used nevertheless.', details }
  }
  const [working] = rings.filter(ring => !ring.faulty)
  return {
    summary: `The cluster depends on ring ${working!.number} alone.`,
    details: [...details, 'this node tests it, and uses it again once a test has passed every node'],
  }
}
