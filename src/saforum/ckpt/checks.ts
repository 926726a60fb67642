// Validates the parameters of checkpoint calls locally (spec: ais 4.2), and throws an SaError if one is invalid. Must
// not know: handles, the replicated state.

import { SA_AIS_ERR_INVALID_PARAM, SA_TIME_BEGIN, SA_TIME_END, type SaNameT, type SaTimeT } from '../common/ais.js'
import { checkSaFlags, checkSaName, dataOf, SaError } from '../common/session.js'
import type { SectionPiece } from './layout.js'
import type { StoredSection } from './sections.js'
import {
  SA_CKPT_CHECKPOINT_COLLOCATED,
  SA_CKPT_CHECKPOINT_CREATE,
  SA_CKPT_CHECKPOINT_READ,
  SA_CKPT_CHECKPOINT_WRITE,
  SA_CKPT_SECTIONS_ANY,
  SA_CKPT_SECTIONS_CORRUPTED,
  SA_CKPT_SECTIONS_FOREVER,
  SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME,
  SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME,
  SA_CKPT_WR_ACTIVE_REPLICA,
  SA_CKPT_WR_ACTIVE_REPLICA_WEAK,
  SA_CKPT_WR_ALL_REPLICAS,
  type SaCkptCheckpointCreationAttributesT,
  type SaCkptCheckpointOpenFlagsT,
  type SaCkptIOVectorElementT,
  type SaCkptSectionsChosenT,
} from './types.js'

const WRITE_MODES = [SA_CKPT_WR_ALL_REPLICAS, SA_CKPT_WR_ACTIVE_REPLICA, SA_CKPT_WR_ACTIVE_REPLICA_WEAK]
const CREATION_FLAGS = [...WRITE_MODES, ...WRITE_MODES.map(flag => flag | SA_CKPT_CHECKPOINT_COLLOCATED)]

/** The section filter for each kind of iteration. */
const CHOSEN: Readonly<Record<SaCkptSectionsChosenT, (expires: SaTimeT, time: SaTimeT) => boolean>> = {
  [SA_CKPT_SECTIONS_FOREVER]: expires => expires === SA_TIME_END,
  [SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME]: (expires, time) => expires <= time,
  [SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME]: (expires, time) => expires >= time,
  [SA_CKPT_SECTIONS_CORRUPTED]: () => false,
  [SA_CKPT_SECTIONS_ANY]: () => true,
}

const OPEN_FLAGS = SA_CKPT_CHECKPOINT_READ | SA_CKPT_CHECKPOINT_WRITE | SA_CKPT_CHECKPOINT_CREATE

function check(isRight: boolean): void {
  if (!isRight) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
}

export function checkOpening(
  name: SaNameT,
  attributes: SaCkptCheckpointCreationAttributesT | undefined,
  flags: SaCkptCheckpointOpenFlagsT,
): void {
  checkSaFlags(flags, OPEN_FLAGS)
  check(((flags & SA_CKPT_CHECKPOINT_CREATE) !== 0) === (attributes !== undefined))
  if (attributes !== undefined) checkAttributes(attributes)
  checkSaName(name)
}

function checkAttributes(attributes: SaCkptCheckpointCreationAttributesT): void {
  const { creationFlags, checkpointSize, retentionDuration, maxSections, maxSectionSize, maxSectionIdSize } = attributes
  // The standard reserves BAD_FLAGS for the open flags.
  check(CREATION_FLAGS.includes(creationFlags))
  for (const size of [checkpointSize, maxSections, maxSectionSize, maxSectionIdSize]) check(Number.isSafeInteger(size))
  checkSizes(checkpointSize, maxSectionSize, maxSectionIdSize)
  check(maxSections > 0 && checkpointSize <= maxSections * maxSectionSize)
  checkExpiration(retentionDuration)
}

/** Validates an absolute time or a duration. */
export function checkExpiration(time: SaTimeT): void {
  check(typeof time === 'bigint' && time >= SA_TIME_BEGIN && time <= SA_TIME_END)
}

export function checkBytes(...all: readonly Uint8Array[]): void {
  for (const bytes of all) check(bytes instanceof Uint8Array)
}

/** Validates sizes. Undefined means that the caller omitted the size, which is valid. */
export function checkSizes(...sizes: readonly (number | undefined)[]): void {
  for (const size of sizes) check(size === undefined || (Number.isSafeInteger(size) && size >= 0))
}

/** Validates an iteration filter. `time` is the expiration time to compare with, for LEQ and GEQ. */
export function checkSectionsChosen(chosen: SaCkptSectionsChosenT, time: SaTimeT): void {
  check(Number.isInteger(chosen) && Object.hasOwn(CHOSEN, chosen))
  if (chosen === SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME || chosen === SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME) {
    checkExpiration(time)
  }
}

export function isChosen({ expirationTime }: StoredSection, chosen: SaCkptSectionsChosenT, time: SaTimeT): boolean {
  return CHOSEN[chosen](expirationTime, time)
}

/** Converts an I/O vector element to the write that it describes. */
export function pieceOf({ sectionId, dataBuffer, dataSize, dataOffset = 0 }: SaCkptIOVectorElementT): SectionPiece {
  checkBytes(sectionId)
  checkSizes(dataOffset)
  return { section: sectionId, offset: dataOffset, data: dataOf(dataBuffer, dataSize) }
}
