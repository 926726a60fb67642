// Types and constants of the checkpoint service of the SA Forum, B.02.02, under the names of its C header saCkpt.h
// (spec: ais 4.1). Data and ids of sections are bytes. Where C has a buffer and its size, the size may be left out.

import type { SaAisErrorT, SaInvocationT, SaSizeT, SaTimeT } from '../common/ais.js'
import { CheckpointFlag } from './attributes.js'

export type SaCkptHandleT = bigint
export type SaCkptCheckpointHandleT = bigint
export type SaCkptSectionIterationHandleT = bigint
export type SaCkptCheckpointCreationFlagsT = number
export type SaCkptCheckpointOpenFlagsT = number
export type SaCkptSectionIdT = Uint8Array
export type SaCkptSectionStateT = 1 | 2
export type SaCkptSectionsChosenT = 1 | 2 | 3 | 4 | 5

export const SA_CKPT_WR_ALL_REPLICAS = CheckpointFlag.ALL_REPLICAS
export const SA_CKPT_WR_ACTIVE_REPLICA = CheckpointFlag.ACTIVE_REPLICA
export const SA_CKPT_WR_ACTIVE_REPLICA_WEAK = CheckpointFlag.ACTIVE_REPLICA_WEAK
export const SA_CKPT_CHECKPOINT_COLLOCATED = CheckpointFlag.COLLOCATED

export const SA_CKPT_CHECKPOINT_READ = 0x1
export const SA_CKPT_CHECKPOINT_WRITE = 0x2
export const SA_CKPT_CHECKPOINT_CREATE = 0x4

/** The id of the default section, which is the only section of a checkpoint with `maxSections` 1. */
export const SA_CKPT_DEFAULT_SECTION_ID: SaCkptSectionIdT = new Uint8Array()
/** Pass this to `saCkptSectionCreate` to have the service generate an id. */
export const SA_CKPT_GENERATED_SECTION_ID: SaCkptSectionIdT = new Uint8Array()

export const SA_CKPT_SECTION_VALID = 1
/** This state never occurs, because writes are atomic. */
export const SA_CKPT_SECTION_CORRUPTED = 2

export const SA_CKPT_SECTIONS_FOREVER = 1
export const SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME = 2
export const SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME = 3
export const SA_CKPT_SECTIONS_CORRUPTED = 4
export const SA_CKPT_SECTIONS_ANY = 5

export interface SaCkptCheckpointCreationAttributesT {
  readonly creationFlags: SaCkptCheckpointCreationFlagsT
  readonly checkpointSize: SaSizeT
  /** How long the checkpoint is kept while no client has it open. */
  readonly retentionDuration: SaTimeT
  readonly maxSections: number
  readonly maxSectionSize: SaSizeT
  readonly maxSectionIdSize: SaSizeT
}

export interface SaCkptSectionCreationAttributesT {
  readonly sectionId: SaCkptSectionIdT
  /** When the section expires; `SA_TIME_END` for never. */
  readonly expirationTime: SaTimeT
}

export interface SaCkptSectionDescriptorT {
  readonly sectionId: SaCkptSectionIdT
  readonly expirationTime: SaTimeT
  readonly sectionSize: SaSizeT
  readonly sectionState: SaCkptSectionStateT
  readonly lastUpdate: SaTimeT
}

export interface SaCkptIOVectorElementT {
  readonly sectionId: SaCkptSectionIdT
  /** The data to write, or the data that was read. Optional for a read. */
  readonly dataBuffer?: Uint8Array
  /** The number of bytes. By default, the whole buffer is written, or everything after the offset is read. */
  readonly dataSize?: SaSizeT
  readonly dataOffset?: SaSizeT
  /** The number of bytes that were read. */
  readonly readSize?: SaSizeT
}

export interface SaCkptCheckpointDescriptorT {
  readonly checkpointCreationAttributes: SaCkptCheckpointCreationAttributesT
  readonly numberOfSections: number
  readonly memoryUsed: SaSizeT
}

export interface SaCkptCallbacksT {
  /** `checkpointHandle` is `SA_HANDLE_INVALID` if there was an error. */
  readonly saCkptCheckpointOpenCallback?: (
    invocation: SaInvocationT,
    checkpointHandle: SaCkptCheckpointHandleT,
    error: SaAisErrorT,
  ) => void
  readonly saCkptCheckpointSynchronizeCallback?: (invocation: SaInvocationT, error: SaAisErrorT) => void
}
