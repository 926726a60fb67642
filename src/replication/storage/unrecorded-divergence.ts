// The directories whose replica has stopped as diverged, and whose manifest could not record that. In: the result of
// that write. Out: the flag for the next replica that this process starts there.

import type { ReplicaId } from '../consensus/replica-id.js'

/** A new directory at the same path has another id. */
const directories = new Set<string>()

function keyOf(path: string, { nodeId, pid, incarnation }: ReplicaId): string {
  return `${nodeId} ${pid} ${incarnation} ${path}`
}

export function setUnrecordedDivergence(path: string, directoryId: ReplicaId, isUnrecorded: boolean): void {
  if (isUnrecorded) directories.add(keyOf(path, directoryId))
  else directories.delete(keyOf(path, directoryId))
}

export function hasUnrecordedDivergence(path: string, directoryId: ReplicaId): boolean {
  return directories.has(keyOf(path, directoryId))
}
