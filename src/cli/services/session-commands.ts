// The commands `session ...` of corosync-services. In: parsed arguments. Out: calls on one server, and their results.

import { CsError } from '../../base/cs-errors.js'
import { tableLines } from '../../base/table.js'
import { completeResult } from '../../coordination/calls/protocol.js'
import { LEASE_MARGIN_MS } from '../../coordination/leases/lease.js'
import type { Holdings, ListedSession, SessionListing } from '../../node/operations/sessions.js'
import { type AdminCommands, type AdminOutput, type AdminRequest, adminOutput } from './admin-command.js'
import { changeOn, withServer } from './admin-connection.js'
import { ShellOutcome } from './options.js'
import { NOT_FOUND_STATUS } from './shell-data.js'

export const SESSION_COMMANDS: AdminCommands = {
  'session list': {
    operands: ['[NAME]'],
    help: `Lists the sessions with their locks, leaderships and jobs: all, or the holders of the lock, election or queue
NAME. A client has one session for each service that it writes to. Holders without a session are listed too.
It needs the role read. A credential with a prefix sees only its own sessions.`,
    run: listSessions,
  },
  'session end': {
    operands: ['ID'],
    help: `Ends a session of 'session list'. It can no longer be renewed.
Its locks and jobs are released when its lease expires.
The client keeps its sessions of other services, and may open a new one.
The exit status is 2 if there is no such session.
It needs the role admin without a prefix, or the Unix socket of a node as its user or root. The server logs it.`,
    run: endSession,
  },
}

async function listSessions({ operands: [name], settings }: AdminRequest): Promise<AdminOutput> {
  const { sessions, processes } = await withServer(settings, async server =>
    completeResult(server, await server.call<SessionListing>('session.list', { name })),
  )
  const rows = sessions.map(session => [
    session.id,
    session.label,
    session.credential ?? '(socket)',
    `${session.nodeId}`,
    `${session.leaseMs / 1000} s`,
    session.isEnded ? 'ended' : 'open',
    holdingsText(session),
  ])
  const table = tableLines([['ID', 'CLIENT', 'CREDENTIAL', 'NODE', 'LEASE', 'STATE', 'HOLDS'], ...rows])
  const others = processes.map(each => `  process ${each.pid} on node ${each.nodeId}: ${holdingsText(each)}`)
  return adminOutput('sessions', { sessions, processes }, [
    ...(rows.length > 0 ? table : [`found no session${name === undefined ? '' : ` that holds '${name}'`}`]),
    ...(others.length > 0 ? ['These holders have no session to end. If one hangs, stop its process:', ...others] : []),
  ])
}

function holdingsText({ holds, holdCount }: Holdings): string {
  const texts = holds.map(
    ({ kind, name, jobId, since }) => `${kind === 'job' ? `job ${jobId} of` : kind} '${name}' since ${since}`,
  )
  return `${texts.join(', ')}${holdCount > holds.length ? ` and ${holdCount - holds.length} more` : ''}`
}

async function endSession({ operands: [id], settings }: AdminRequest): Promise<AdminOutput> {
  const session = await withServer(settings, server =>
    changeOn<ListedSession>(server, 'session.end', { id }).catch(error => {
      throw error.number === CsError.NOT_EXIST ? new ShellOutcome(error.message, NOT_FOUND_STATUS) : error
    }),
  )
  const seconds = Math.ceil((session.leaseMs + LEASE_MARGIN_MS) / 1000)
  return adminOutput('session-end', session, [
    `ended the session ${id} of '${session.label}'; its locks and jobs are released when its lease expires, in ` +
      `about ${seconds} s`,
  ])
}
