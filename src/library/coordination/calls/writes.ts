// Runs the writes of a connection (NAME/writes.ts) on the server's replica. In: checked arguments. Out: commands, in
// the order of the calls, with the connection as the owner of its locks, jobs and ephemeral entries.

import type { CallSession, CallTable } from '../../calls/session.js'
import type { ClusterHandle } from '../../core/handle.js'
import type { OptionChecks } from '../../core/options.js'
import type { CommandSink, WriteArguments, WriteTable } from '../common/store-access.js'
import type { ServedClients } from '../replica/served-clients.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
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

/** Where the write of any connection goes. With `isOwner`, what it creates is released when the connection closes. */
export function sinkOf<Result>(session: CallSession, replica: AnyServiceReplica, isOwner = false): CommandSink<Result> {
  if (hasAttached(session, replica)) return attachmentOf(session).sink(isOwner)
  if (!isOwner) return { service: replica, submit: command => replica.submit(command) }
  const { connection } = session
  const owner = session.state('entry owner', () => new EntryOwner(replica.clients, connection))
  return { service: replica, submit: command => owner.track(replica.submit(command, undefined, connection)) }
}

/** Defines the calls for the writes on a connection's own tickets. It must be attached, to receive their changes. */
export function ticketCalls<Writes extends WriteTable>(
  serviceOf: (cluster: ClusterHandle) => { readonly replica: AnyServiceReplica },
  writes: Writes,
  checks: { readonly [Name in keyof Writes]?: OptionChecks<WriteArguments<Writes[Name]>> },
): CallTable {
  const tables = Object.entries(checks).map(([name, required]) =>
    defineCall<object>(name, {
      required: required!,
      run(args, { session }) {
        const attachment = attachmentOf(session, serviceOf(session.cluster).replica)
        return writes[name]!(attachment.sink(true), args as never)
      },
    }),
  )
  return Object.assign({}, ...tables)
}
