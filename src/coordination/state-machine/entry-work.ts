// The cost of visiting the entries of maps, and their comparison. Clients need these without the layout of entries.

type VersionedValue = { readonly version: number; readonly value: Uint8Array }

/** The work of one step, in the units of `entryWork`. It takes a few milliseconds. */
export const ENTRY_WORK_PER_STEP = 500

/** The work of visiting an entry: 1 for a small one. */
export function entryWork(entry: { readonly key?: string; readonly value: Uint8Array } | undefined): number {
  return 1 + (((entry?.key?.length ?? 0) + (entry?.value.length ?? 0)) >> 11)
}

/** True if both are the same write. Values are compared too, because two states may have used the same version. */
export function isSameWrite(a: VersionedValue | undefined, b: VersionedValue | undefined): boolean {
  if (a === b) return true
  if (a === undefined || b === undefined || a.version !== b.version) return false
  const [first, second] = [a.value, b.value]
  if (first.length !== second.length) return false
  for (let i = 0; i < first.length; i++) if (first[i] !== second[i]) return false
  return true
}
