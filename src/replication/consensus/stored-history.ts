// The history in a stored image: a log without its committed entries. Bytes to objects and back.

import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { FEATURE_LEVEL, featureLevelOf, isUnreleasedLevel, supportsLevel } from './feature-rules.js'
import { type ReadonlyLog, ReplicaLog } from './log.js'

export function encodeHistory(log: ReadonlyLog): Uint8Array {
  const fields = new FieldWriter()
  log.write(fields)
  log.writeExtension(fields)
  return fields.finish()
}

export function writeEmptyLog(fields: FieldWriter): void {
  new ReplicaLog().write(fields)
}

/** Throws a RangeError if the history is malformed. */
export function decodeHistory(history: Uint8Array): ReplicaLog {
  const fields = new FieldReader(history)
  const log = ReplicaLog.read(fields)
  log.readExtension(fields)
  const level = featureLevelOf(log.features.level)
  // A later release may add fields. `resume` refuses its log because of the level.
  if (!fields.isWhole && supportsLevel(FEATURE_LEVEL, level)) throw new RangeError('the stored log is malformed')
  if (isUnreleasedLevel(level)) {
    throw new RangeError(`the stored log has feature level ${level} of a development build: run version 0.1.0 first`)
  }
  return log
}
