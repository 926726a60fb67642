// The calls that place the mark of a holder, and the argument with which writes carry it (spec: sessions 3).

import type { CallTable } from '../../connection/call-protocol/session.js'
import { ArgumentError, checkBoolean, checkWord, wrongArgument } from '../../connection/core/validation/arguments.js'
import { checkName } from '../../connection/core/validation/values.js'
import { defineCall } from '../calls/define.js'
import { calledReplica } from '../calls/services.js'
import { sinkOf } from '../calls/writes.js'
import { checkJobId } from '../queues/options.js'
import { MARK_LENGTH } from './holder-marks.js'
import { markIdsOf, WRITE_MARKS_MAX } from './mark-sets.js'
import { HOLDER_KINDS, type HolderName, placeMark } from './mark-writes.js'
import { ROLE_MARK_PREFIX } from './role-marks.js'

export interface Marked {
  readonly mark?: string | undefined
}

export const MARK_CHECKS = {
  mark(name: string, value: unknown): void {
    checkName(name, value)
    const ids = markIdsOf(value)
    const ofRoles = ids.at(-1)!.startsWith(ROLE_MARK_PREFIX) ? 1 : 0
    if (ids.length > WRITE_MARKS_MAX + ofRoles || ids.some(id => id.length > MARK_LENGTH))
      throw wrongArgument(name, `the result of map.mark or queue.mark, or up to ${WRITE_MARKS_MAX} of them`, value)
  },
}

export function markCall(name: string, service: string): CallTable {
  return defineCall<HolderName>(name, {
    required: { kind: (field, kind) => checkWord(field, kind, HOLDER_KINDS), name: checkName },
    optional: { id: checkJobId, shared: checkBoolean },
    run(holder, call) {
      if ((holder.kind === 'job') !== (holder.id !== undefined))
        throw new ArgumentError(`${name} needs the argument 'id' for a job, and only for a job`)
      if (holder.shared && holder.kind !== 'lock') throw new ArgumentError('only a lock can be shared')
      return placeMark(sinkOf(call, calledReplica(call.session.cluster, service)), holder)
    },
  })
}
