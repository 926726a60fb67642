// The writes that place and carry the mark of a holder (../state/holder-marks.ts). In: checked arguments. Out:
// commands.

import { randomBytes } from 'node:crypto'
import { hasRule } from '../../replication/consensus/feature-rules.js'
import { markDigestOf } from '../common/process-roles.js'
import type { CommandSink } from '../common/store-access.js'
import { markedCommand, placeMarkCommand } from '../state/holder-marks.js'
import { markIdsOf, SET_OPERATION } from './mark-sets.js'
import { submitUpgraded } from './upgraded-command.js'

const OPERATION = 'a call under a lock, leadership or job'
const ID_BYTES = 12

export const HOLDER_KINDS = ['lock', 'election', 'job'] as const

export interface HolderName {
  readonly kind: (typeof HOLDER_KINDS)[number]
  /** The name of the lock, the election, or the job's queue. */
  readonly name: string
  /** The id of the job. */
  readonly id?: number | undefined
  readonly shared?: boolean | undefined
}

export function placeMark(
  sink: CommandSink<unknown>,
  { kind, name, id = 0, shared = false }: HolderName,
): Promise<{ readonly mark: string }> {
  const key = markDigestOf(`${kind} ${id} ${name}`)
  const command = placeMarkCommand({ key, id: randomBytes(ID_BYTES).toString('base64url'), isShared: shared })
  return submitUpgraded(sink as CommandSink<{ readonly mark: string }>, 'holderMarks', OPERATION, command)
}

export function withMark<Result>(sink: CommandSink<Result>, mark: string | undefined): CommandSink<Result> {
  if (mark === undefined) return sink
  const { service } = sink
  const ids = markIdsOf(mark)
  return {
    service,
    submit: source =>
      sink.submit(level => {
        if (!hasRule(level, 'holderMarks')) throw service.unsupported(OPERATION)
        if (ids.length > 1 && !hasRule(level, 'lockSets')) throw service.unsupported(SET_OPERATION)
        return markedCommand(ids, typeof source === 'function' ? source(level) : source)
      }),
  }
}
