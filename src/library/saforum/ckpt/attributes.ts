// What a checkpoint is created with (spec: ais 4.1, 4.2): its flags, its limits, and when two programs mean the same
// one. In: attributes. Out: yes or no. Must not know: checkpoints that are there.

import type { CheckpointAttributes } from './layout.js'
import { MAX_CHECKPOINT_BYTES } from './sections.js'

/** How writes reach the copies. Exactly one of the first three, and perhaps COLLOCATED. */
export const CheckpointFlag = { ALL_REPLICAS: 1, ACTIVE_REPLICA: 2, ACTIVE_REPLICA_WEAK: 4, COLLOCATED: 8 } as const
/** Limits of what a program may create (spec: ais 2.8). */
export const MAX_SECTIONS = 65_536
export const MAX_SECTION_ID_BYTES = 65_535

export function isBeyondLimits({ checkpointSize, maxSections, maxSectionIdSize }: CheckpointAttributes): boolean {
  return checkpointSize > MAX_CHECKPOINT_BYTES || maxSections > MAX_SECTIONS || maxSectionIdSize > MAX_SECTION_ID_BYTES
}

/** The retention of a checkpoint is what it was created with, or set to (spec: ais 4.3). */
export function isSameCheckpoint(a: CheckpointAttributes, b: CheckpointAttributes): boolean {
  return (
    a.creationFlags === b.creationFlags &&
    a.checkpointSize === b.checkpointSize &&
    a.maxSections === b.maxSections &&
    a.maxSectionSize === b.maxSectionSize &&
    a.maxSectionIdSize === b.maxSectionIdSize
  )
}
