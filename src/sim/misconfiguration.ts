// Nodes whose configuration differs from the rest of the cluster: different timeouts, a different window or an
// incomplete member list. This file defines the data, its generator and its description. Such a cluster need not
// converge, but its deliveries must still be correct.

import type { TotemParameters } from '../engine/totem/parameters.js'
import type { Prng } from './prng.js'

/** A host index and the settings that differ on that host. */
export interface Misconfiguration {
  readonly host: number
  readonly totem?: Partial<TotemParameters>
  /** The indexes of hosts missing from this host's member list. It neither sends to them nor receives from them. */
  readonly unlisted?: readonly number[]
}

export function chooseMisconfigurations(prng: Prng, nodes: number, totem: TotemParameters): Misconfiguration[] {
  const hosts = prng.shuffled(Array.from({ length: nodes }, (_, index) => index))
  const count = nodes > 2 && prng.chance(0.4) ? 2 : 1
  return hosts.slice(0, count).map((host, place) => {
    const kind = prng.pick(nodes > 1 ? (['timeouts', 'window', 'list'] as const) : (['timeouts', 'window'] as const))
    if (kind === 'timeouts') return { host, totem: otherTimeouts(prng, totem) }
    if (kind === 'list') return { host, unlisted: [hosts[(place + 1) % nodes]!] }
    const windowSize = prng.pick([5, 20, 100, 300])
    return { host, totem: { windowSize, maxMessages: Math.min(windowSize, prng.pick([1, 5, 17, 50])), windowOffer: 0 } }
  })
}

/**
 * Scales all token-related timeouts, as a different `token` setting would, or makes the consensus timeout illegally
 * short.
 */
function otherTimeouts(prng: Prng, totem: TotemParameters): Partial<TotemParameters> {
  if (prng.chance(0.3)) return { consensusMs: Math.ceil(totem.consensusMs * prng.between(0.1, 0.9)) }
  const factor = prng.chance(0.5) ? prng.between(0.3, 0.9) : prng.between(1.2, 4)
  const scaled = (ms: number) => Math.ceil(ms * factor)
  return {
    tokenTimeoutMs: scaled(totem.tokenTimeoutMs),
    tokenWarningMs: scaled(totem.tokenWarningMs),
    tokenRetransmitMs: scaled(totem.tokenRetransmitMs),
    holdMs: scaled(totem.holdMs),
    consensusMs: scaled(totem.consensusMs),
  }
}

export function describeMisconfiguration(nodeIds: readonly number[], different: Misconfiguration): string {
  const parts = Object.entries(different.totem ?? {}).map(([name, value]) => `${name} ${value}`)
  if (different.unlisted !== undefined) {
    parts.push(`no ${different.unlisted.map(host => nodeIds[host]).join(', ')} in its member list`)
  }
  return `node ${nodeIds[different.host]} has a different configuration: ${parts.join(', ')}`
}
