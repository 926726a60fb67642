// Links to members that are down or lose packets. The ring continues over the other links, so the fault stays unnoticed
// until those fail too. In: the state of the links. Out: a sentence and a line for each, or nothing if all links work.

import { LOSS_WORTH_TELLING } from './explain-membership.js'
import type { Explanation } from './explain-quorum.js'
import { named } from './words.js'

export interface MemberLinks {
  readonly nodeId: number
  readonly name: string
  readonly links: readonly {
    readonly link: number
    readonly connected: boolean
    /** Share of pings without an answer, in thousandths. */
    readonly loss: number
  }[]
}

/** A link that is up, but carries no traffic while another one is better. */
export interface AvoidedLink {
  readonly nodeId: number
  readonly link: number
  /** Share of pings without an answer, in thousandths; undefined if the link is silent. */
  readonly loss?: number | undefined
}

/** Explains links that are down or lossy. `others` are the members except this node. */
export function explainLinks(
  others: readonly MemberLinks[],
  avoided: readonly AvoidedLink[] = [],
): Explanation | undefined {
  const down: string[] = []
  const lossy: string[] = []
  const numbers = new Set(others.flatMap(({ links }) => links.map(({ link }) => link)))
  for (const number of numbers) {
    const ends = others.flatMap(({ nodeId, name, links }) => {
      const link = links.find(candidate => candidate.link === number)
      return link === undefined ? [] : [{ ...link, nodeId, who: named({ nodeId, name }) }]
    })
    const cut = ends.filter(({ connected }) => !connected)
    if (cut.length > 1 && cut.length === ends.length) {
      down.push(`link ${number} is down to every node: check this host's interface, cable and switch`)
    } else down.push(...cut.map(({ who }) => `link ${number} to ${who} is down`))
    for (const { connected, loss, nodeId, who } of ends) {
      const spared = avoided.find(one => one.nodeId === nodeId && one.link === number)
      if (spared !== undefined) {
        const why = spared.loss === undefined ? 'is silent' : `loses ${Math.round(spared.loss / 10)} % of pings`
        lossy.push(`link ${number} to ${who} ${why}, so traffic uses another link`)
      } else if (connected && loss >= LOSS_WORTH_TELLING)
        lossy.push(`link ${number} to ${who} loses ${Math.round(loss / 10)} % of pings`)
    }
  }
  if (down.length + lossy.length === 0) return undefined
  const summary = down.length > 0 ? 'Some links are down.' : 'The network loses packets.'
  return { summary, details: [...down, ...lossy] }
}
