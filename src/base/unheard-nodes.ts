// Decides whether `totem.remove_slow_nodes: auto` applies. The engine and the holders of leases must agree on that.

/** Timeouts that add up to no more than this remove a silent node about as soon as the setting would. */
const SHORT_ROUND_MS = 4000

/** `setting` is the value of the key, and `roundMs` the token timeout plus the consensus timeout. */
export function removesUnheardNodes(setting: unknown, roundMs: number): boolean {
  return setting === 'auto' && roundMs > SHORT_ROUND_MS
}
