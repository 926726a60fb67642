// Runs the writes of a connection (NAME/writes.ts) on the server's replica. In: checked arguments. Out: commands, in
// the order of the calls, with the connection as the owner of its locks, jobs and ephemeral entries.

import { CsError } from '../../base/cs-errors.js'
import type { CallTable, RunningCall } from '../../connection/call-protocol/session.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { OptionChecks } from '../../connection/core/validation/options.js'
import { withMark } from '../fencing/mark-writes.js'
import type { ServedClients } from '../service/served-clients.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { CommandSink, WriteArguments, WriteTable } from '../service/store-access.js'
import { sessionSinkOf } from '../sessions/served-session.js'
import { attachmentOf, hasAttached } from './attachment.js'
import { defineCall } from './define.js'

/** A connection that has not attached, as the owner of ephemeral entries. */
class EntryOwner {
  readonly #clients: ServedClients
  readonly #connection: number
  readonly #writes = new Set<Promise<unknown>>()

  constructor(clients: ServedClients, connection: number) {
    this.#clients = clients
    this.#connection = connection
    this.#clients.owners.set(connection, this.#clients.owners.get(connection))
  }

  track<Result>(write: Promise<Result>): Promise<Result> {
    this.#writes.add(write)
    return write.finally(() => this.#writes.delete(write))
  }

  async close(): Promise<void> {
    // A write that followed the release would leave an entry that is never deleted.
    await Promise.allSettled(this.#writes)
    this.#clients.release(this.#connection)
  }
}

/** The sink of the connection's session. Without one, throws if the write needs it. */
function sessionSink<Result>(
  call: RunningCall,
  replica: AnyServiceReplica,
  isOwner: boolean,
): CommandSink<Result> | undefined {
  const sink = sessionSinkOf<Result>(call, replica)
  // A client on the network may not notice that its connection has closed.
  const isNeeded = call.sequence !== undefined || (isOwner && call.session.credential !== undefined)
  if (sink !== undefined || !isNeeded) return sink
  throw withFate(new ClusterError(CsError.BAD_HANDLE, 'this write needs a session: call session.open first'), 'no')
}

/** Where the write of any connection goes. With `isOwner`, what it creates ends with the session or the connection. */
export function sinkOf<Result>(call: RunningCall, replica: AnyServiceReplica, isOwner = false): CommandSink<Result> {
  const { session } = call
  const sink = sessionSink<Result>(call, replica, isOwner)
  if (sink !== undefined) return sink
  if (hasAttached(session, replica)) return attachmentOf(session).sink(isOwner)
  if (!isOwner) return { service: replica, submit: command => replica.submit(command) }
  const { connection } = session
  const owner = session.state('entry owner', () => new EntryOwner(replica.clients, connection))
  return { service: replica, submit: command => owner.track(replica.submit(command, undefined, connection)) }
}

/** Defines the calls for the writes on a connection's own tickets. It must be attached, or have a session. */
export function ticketCalls<Writes extends WriteTable>(
  serviceOf: (cluster: ClusterHandle) => { readonly replica: AnyServiceReplica },
  writes: Writes,
  checks: { readonly [Name in keyof Writes]?: OptionChecks<WriteArguments<Writes[Name]>> },
  optional: OptionChecks<{ readonly mark?: string }> | Record<string, never> = {},
): CallTable {
  const tables = Object.entries(checks).map(([name, required]) =>
    defineCall<{ readonly mark?: string }>(name, {
      required: required!,
      optional,
      run(args, call) {
        const { replica } = serviceOf(call.session.cluster)
        const sink = sessionSink<never>(call, replica, true) ?? attachmentOf(call.session, replica).sink<never>(true)
        return writes[name]!(withMark(sink, args.mark), args as never)
      },
    }),
  )
  return Object.assign({}, ...tables)
}
