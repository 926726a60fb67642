// Types and constants of the checkpoint service of the SA Forum, B.02.02, under the names of its C header saCkpt.h
// (spec: ais 4.1). Data and ids of sections are bytes. Where C has a buffer and its size, the size may be left out.

import type { SaAisErrorT, SaInvocationT, SaSizeT, SaTimeT } from '../common/ais.js'
import { CheckpointFlag } from './attributes.js'

/** A handle of the checkpoint service, from `saCkptInitialize`. */
export type SaCkptHandleT = bigint
/** A handle of an open checkpoint, from `saCkptCheckpointOpen`. */
export type SaCkptCheckpointHandleT = bigint
/** A handle of an iteration over sections, from `saCkptSectionIterationInitialize`. */
export type SaCkptSectionIterationHandleT = bigint
/** Exactly one of the `SA_CKPT_WR_` flags, optionally with `SA_CKPT_CHECKPOINT_COLLOCATED`. */
export type SaCkptCheckpointCreationFlagsT = number
/** A combination of `SA_CKPT_CHECKPOINT_READ`, `SA_CKPT_CHECKPOINT_WRITE` and `SA_CKPT_CHECKPOINT_CREATE`. */
export type SaCkptCheckpointOpenFlagsT = number
/** The bytes that identify a section within its checkpoint. */
export type SaCkptSectionIdT = Uint8Array
/** The state of a section. It is always `SA_CKPT_SECTION_VALID`. */
export type SaCkptSectionStateT = 1 | 2
/** The sections that an iteration returns: one of the `SA_CKPT_SECTIONS_` constants. */
export type SaCkptSectionsChosenT = 1 | 2 | 3 | 4 | 5

/** Creation flag: the standard's synchronous updates. `saCkptCheckpointSynchronize` refuses such a checkpoint. */
export const SA_CKPT_WR_ALL_REPLICAS = CheckpointFlag.ALL_REPLICAS
/** Creation flag: the standard's asynchronous updates. */
export const SA_CKPT_WR_ACTIVE_REPLICA = CheckpointFlag.ACTIVE_REPLICA
/** Creation flag: the standard's asynchronous, non-atomic updates. Here, writes are still atomic. */
export const SA_CKPT_WR_ACTIVE_REPLICA_WEAK = CheckpointFlag.ACTIVE_REPLICA_WEAK
/** Creation flag: the sections are usable only after `saCkptActiveReplicaSet`. */
export const SA_CKPT_CHECKPOINT_COLLOCATED = CheckpointFlag.COLLOCATED

/** Open flag: the handle may read. */
export const SA_CKPT_CHECKPOINT_READ = 0x1
/** Open flag: the handle may write. */
export const SA_CKPT_CHECKPOINT_WRITE = 0x2
/** Open flag: create the checkpoint if it does not exist. */
export const SA_CKPT_CHECKPOINT_CREATE = 0x4

/** The id of the default section, which is the only section of a checkpoint with `maxSections` 1. */
export const SA_CKPT_DEFAULT_SECTION_ID: SaCkptSectionIdT = new Uint8Array()
/** Pass this to `saCkptSectionCreate` to have the service generate an id. */
export const SA_CKPT_GENERATED_SECTION_ID: SaCkptSectionIdT = new Uint8Array()

/** Section state: the data is intact. */
export const SA_CKPT_SECTION_VALID = 1
/** A section state that never occurs, because writes are atomic. */
export const SA_CKPT_SECTION_CORRUPTED = 2

/** Iterate over the sections that never expire. */
export const SA_CKPT_SECTIONS_FOREVER = 1
/** Iterate over the sections that expire at or before the given time. */
export const SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME = 2
/** Iterate over the sections that expire at or after the given time. */
export const SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME = 3
/** Iterate over the corrupted sections, of which there are none. */
export const SA_CKPT_SECTIONS_CORRUPTED = 4
/** Iterate over all sections. */
export const SA_CKPT_SECTIONS_ANY = 5

/** The limits and the retention time of a new checkpoint. `checkpointSize` is not enforced. */
export interface SaCkptCheckpointCreationAttributesT {
  readonly creationFlags: SaCkptCheckpointCreationFlagsT
  readonly checkpointSize: SaSizeT
  /** How long the checkpoint is kept while no client has it open. */
  readonly retentionDuration: SaTimeT
  readonly maxSections: number
  readonly maxSectionSize: SaSizeT
  readonly maxSectionIdSize: SaSizeT
}

/** The id and the expiration time of a new section. */
export interface SaCkptSectionCreationAttributesT {
  readonly sectionId: SaCkptSectionIdT
  /** When the section expires; `SA_TIME_END` for never. */
  readonly expirationTime: SaTimeT
}

/** A section, as `saCkptSectionIterationNext` describes it. */
export interface SaCkptSectionDescriptorT {
  readonly sectionId: SaCkptSectionIdT
  readonly expirationTime: SaTimeT
  readonly sectionSize: SaSizeT
  readonly sectionState: SaCkptSectionStateT
  readonly lastUpdate: SaTimeT
}

/** A range of one section, to read or to write. */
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

/** The status of a checkpoint, from `saCkptCheckpointStatusGet`. */
export interface SaCkptCheckpointDescriptorT {
  readonly checkpointCreationAttributes: SaCkptCheckpointCreationAttributesT
  readonly numberOfSections: number
  readonly memoryUsed: SaSizeT
}

/** The callbacks for `saCkptInitialize`. Only the asynchronous calls need them. */
export interface SaCkptCallbacksT {
  /** `checkpointHandle` is `SA_HANDLE_INVALID` if there was an error. */
  readonly saCkptCheckpointOpenCallback?: (
    invocation: SaInvocationT,
    checkpointHandle: SaCkptCheckpointHandleT,
    error: SaAisErrorT,
  ) => void
  readonly saCkptCheckpointSynchronizeCallback?: (invocation: SaInvocationT, error: SaAisErrorT) => void
}
