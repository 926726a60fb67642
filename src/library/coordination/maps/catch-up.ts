// What watchers have missed when a snapshot replaces the state. In: the entries before and after, and the changes that
// the snapshot's history has. Out: the differences, and whether those changes account for them.

import type { StoredChange, VersionedValue } from './history.js'

export type EntriesByMap = ReadonlyMap<string, ReadonlyMap<string, VersionedValue>>
export type EntryDifference = Pick<StoredChange, 'map' | 'key' | 'before' | 'after'>

/** True if both are the same write. Values are compared too, because two states may have used the same version. */
export function isSameWrite(a: VersionedValue | undefined, b: VersionedValue | undefined): boolean {
  if (a === b) return true
  if (a === undefined || b === undefined || a.version !== b.version) return false
  const [first, second] = [a.value, b.value]
  if (first.length !== second.length) return false
  for (let i = 0; i < first.length; i++) if (first[i] !== second[i]) return false
  return true
}

/** Returns the differences between two states: deletes first, then writes in version order. */
export function differencesOf(old: EntriesByMap, current: EntriesByMap): readonly EntryDifference[] {
  const differences: EntryDifference[] = []
  for (const [map, entries] of old) {
    for (const [key, before] of entries) {
      if (!current.get(map)?.has(key)) differences.push({ map, key, before, after: undefined })
    }
  }
  for (const [map, entries] of current) {
    for (const [key, after] of entries) {
      const before = old.get(map)?.get(key)
      if (!isSameWrite(before, after)) differences.push({ map, key, before, after })
    }
  }
  return differences.sort((a, b) => (a.after?.version ?? 0) - (b.after?.version ?? 0))
}

/**
 * True if the changes start from the `old` entries and explain every difference. Otherwise `old` is of another state.
 */
export function accountsFor(
  changes: readonly StoredChange[],
  old: EntriesByMap,
  differences: readonly EntryDifference[],
): boolean {
  const changed = new Set<string>()
  for (const { map, key, before } of changes) {
    const id = entryIdOf(map, key)
    if (!changed.has(id) && !isSameWrite(before, old.get(map)?.get(key))) return false
    changed.add(id)
  }
  return differences.every(({ map, key }) => changed.has(entryIdOf(map, key)))
}

export function entryIdOf(map: string, key: string): string {
  return `${map.length}:${map}${key}`
}
