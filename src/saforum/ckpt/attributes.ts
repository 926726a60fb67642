// The creation attributes of a checkpoint (spec: ais 4.1, 4.2): flags, limits, and the comparison of two sets of
// attributes. Must not know: which checkpoints exist.

import type { CheckpointAttributes } from './layout.js'
import { MAX_CHECKPOINT_BYTES } from './sections.js'

/** How writes reach the replicas. Exactly one of the first three is set, optionally with COLLOCATED. */
export const CheckpointFlag = { ALL_REPLICAS: 1, ACTIVE_REPLICA: 2, ACTIVE_REPLICA_WEAK: 4, COLLOCATED: 8 } as const
/** The limits on the attributes of a new checkpoint (spec: ais 2.8). */
export const MAX_SECTIONS = 65_536
export const MAX_SECTION_ID_BYTES = 65_535

export function isBeyondLimits({ checkpointSize, maxSections, maxSectionIdSize }: CheckpointAttributes): boolean {
  return checkpointSize > MAX_CHECKPOINT_BYTES || maxSections > MAX_SECTIONS || maxSectionIdSize > MAX_SECTION_ID_BYTES
}

/** Compares creation attributes, ignoring the retention duration, which can be changed later (spec: ais 4.3). */
export function isSameCheckpoint(a: CheckpointAttributes, b: CheckpointAttributes): boolean {
  return (
    a.creationFlags === b.creationFlags &&
    a.checkpointSize === b.checkpointSize &&
    a.maxSections === b.maxSections &&
    a.maxSectionSize === b.maxSectionSize &&
    a.maxSectionIdSize === b.maxSectionIdSize
  )
}
