// A connection to the SA Forum calls of the coordination server, without a socket.

import type { CallMessage } from '../../../src/connection/call-protocol/messages.js'
import { CallSession } from '../../../src/connection/call-protocol/session.js'
import { FIRST_CONNECTION } from '../../../src/coordination/state-machine/envelope.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { SA_BULK_CALLS } from '../../../src/saforum/forwarding/bulk-calls.js'
import type { SaReply } from '../../../src/saforum/server-functions/connection.js'
import { SA_CALLS } from '../../../src/saforum/server-functions/table.js'

let connection = FIRST_CONNECTION

export function connectCalls(cluster: Cluster, pid: number, notify = (_event: CallMessage): void => {}) {
  const session = new CallSession({
    cluster,
    peer: { pid, uid: 1, gid: 1 },
    connection: ++connection,
    authorize: async () => {},
    acceptPosts: () => true,
    notify,
  })
  const { signal } = new AbortController()
  const send = async (name: string, args = {}) =>
    (await (SA_CALLS[name] ?? SA_BULK_CALLS[name])!(args, { session, signal })) as SaReply
  return Object.assign(send, { session })
}
