// Things of which a program has one per cluster, whoever asks first: a process can be in a group once.

import type { Cluster } from '../cluster.js'

const kept = new WeakMap<Cluster, Map<string, unknown>>()

/** `kind` names what `create` gives. */
export function onePerCluster<Kept>(cluster: Cluster, kind: string, create: () => Kept): Kept {
  const things = kept.get(cluster) ?? new Map<string, unknown>()
  kept.set(cluster, things)
  if (!things.has(kind)) things.set(kind, create())
  return things.get(kind) as Kept
}
