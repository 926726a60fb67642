// The writes that place and carry the mark of a holder (./holder-marks.ts). In: checked arguments. Out:
// commands.

import { randomBytes } from 'node:crypto'
import type { CommandSink } from '../service/store-access.js'
import { markedCommand, placeMarkCommand } from './holder-marks.js'
import { markIdsOf } from './mark-sets.js'
import { markDigestOf } from './process-roles.js'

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
  return sink.submit(command) as Promise<{ readonly mark: string }>
}

export function withMark<Result>(sink: CommandSink<Result>, mark: string | undefined): CommandSink<Result> {
  if (mark === undefined) return sink
  const ids = markIdsOf(mark)
  return { service: sink.service, submit: command => sink.submit(markedCommand(ids, command)) }
}
