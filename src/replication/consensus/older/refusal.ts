// Stops a member that does not support the feature level of the log. A release with feature levels reads the refusal
// from the marker. An earlier one understands no refusal, so it gets a snapshot that it cannot restore.

import { FieldWriter } from '../../../connection/codecs/fields.js'
import type { ReplicaContext } from '../context.js'
import { GroupMessage, MarkerFlag } from '../messages.js'
import type { ReplicaId } from '../replica-id.js'
import { writeEmptyLog } from '../stored-history.js'
import type { Term } from '../term.js'
import { DEFAULT_CHUNK_BYTES, OutgoingState } from '../transfer/transfer.js'

export function refuseOlderReplica({ kernel, options, send }: ReplicaContext, term: Term, replica: ReplicaId): void {
  const header = {
    incarnation: options.self.incarnation,
    term,
    counter: MarkerFlag.REFUSAL + kernel.log.features.level,
  }
  const fields = new FieldWriter()
  // With this state's id, a replica that has held the state would keep its copy, and skip the snapshot.
  writeEmptyLog(fields)
  // Two empty lists: the holders of the log, and their stored lengths.
  fields.u32(0)
  fields.u32(0)
  const refusal = new OutgoingState(header.counter, fields.finish(), options.service?.refusal ?? new Uint8Array())
  send({ type: GroupMessage.MARKER, ...header, isForWitnesses: false })
  send({ type: GroupMessage.CHUNK, ...header, ...refusal.take(DEFAULT_CHUNK_BYTES) })
  options.output.refusedOlder?.(replica)
}
