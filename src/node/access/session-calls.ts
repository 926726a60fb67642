// The calls that list and end sessions (spec: sessions 7). In: requests of operators. Out: what their credential may
// see, and a log line for each session that is ended.

import { CsError } from '../../base/cs-errors.js'
import type { CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError } from '../../connection/core/errors.js'
import { checkName } from '../../connection/core/validation/values.js'
import { defineCall } from '../../coordination/calls/define.js'
import { longResult } from '../../coordination/calls/long-results.js'
import { mayUseName } from '../../coordination/calls/name-access.js'
import { ConnectionShare } from '../../coordination/calls/share.js'
import { endSession, listSessions } from '../operations/sessions.js'
import { callerOf } from './admin-calls.js'
import { reasonToDeny } from './rules.js'

export const SESSION_ADMIN_CALLS: CallTable = {
  ...defineCall<{ readonly name?: string }>('session.list', {
    optional: { name: checkName },
    async run({ name }, { session }) {
      const { cluster, credential: own } = session
      const denial = own && name !== undefined && reasonToDeny({ role: 'read', scope: 'name' }, own, { name })
      if (denial)
        throw new ClusterError(CsError.ACCESS, `the credential '${own.name}' may not call session.list: ${denial}`)
      const isWanted = (held: string): boolean => held === (name ?? held) && (!own || mayUseName(own, held))
      const all = await listSessions(cluster, isWanted, ConnectionShare.of(session).scanTurn)
      const sessions = all.sessions.filter(
        ({ credential, holdCount }) =>
          (!own?.prefix || credential === own.name) && (name === undefined || holdCount > 0),
      )
      return longResult<object>(session, { sessions, processes: all.processes })
    },
  }),
  ...defineCall<{ readonly id: string }>('session.end', {
    required: { id: checkName },
    async run({ id }, { session }) {
      const { cluster } = session
      if (session.credential === undefined) await session.authorize('administration')
      return endSession(cluster, id, ({ label, credential }) => {
        const client = `the client '${label}'${credential === undefined ? '' : ` with the credential '${credential}'`}`
        cluster.context.log('notice', `${callerOf(session)} is ending the session ${id} of ${client}.`)
      })
    },
  }),
}
