// `corosync-services --stopped`: checks that no server of a cluster runs, before a restore. In: a target. Out: a line
// for each server, and a Failure if one accepts a connection. It sends nothing, so a server counts even if it is
// frozen, has no majority, or has other secrets.

import { once } from 'node:events'
import { connect } from 'node:net'
import { escapeControls } from '../../base/printable.js'
import { hasHostName, type ServerAddress } from '../../client/addresses.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import type { Terminal } from '../tool.js'
import { targetSettings } from './admin-connection.js'
import { SERVICES_PROGRAM, ShellOutcome, servicesFailure } from './options.js'
import type { Target } from './target.js'

/** Long enough for two lost packets. */
const CONNECT_MS = 4000
const STOPPED_CODES = ['ECONNREFUSED', 'ENOENT']
/** Any other error is a fault of this machine, and says nothing about the server. */
const UNREACHABLE_CODES = ['EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH', 'ETIMEDOUT', 'EADDRNOTAVAIL', 'EAFNOSUPPORT']

interface Probe {
  readonly state: 'running' | 'unreachable' | 'stopped'
  readonly reason?: string
  readonly isUnresolved?: boolean
}

export async function checkStopped(target: Target | undefined, terminal: Terminal): Promise<void> {
  if (target === undefined) throw servicesFailure('--stopped needs the servers: pass --credential-file or --server')
  const { servers } = await targetSettings({ ...target, token: 'unused' })
  const probes = await Promise.all(servers.map(async server => ({ ...(await probeServer(server)), name: server.text })))
  for (const { name, state, reason } of probes)
    terminal.out(escapeControls(`${name}: ${state}${reason === undefined ? '' : ` (${reason})`}`))
  if (probes.every(({ isUnresolved }) => isUnresolved))
    throw servicesFailure('nothing was checked, because no name resolves; check their spelling, or pass addresses')
  const namesOf = (wanted: Probe['state']): string =>
    probes.flatMap(({ name, state }) => (state === wanted ? name : [])).join(', ')
  const [unreachable, running] = [namesOf('unreachable'), namesOf('running')]
  if (unreachable !== '')
    terminal.err(`${SERVICES_PROGRAM}: cannot reach ${unreachable}: make sure that no node runs or starts there`)
  if (running !== '') throw new ShellOutcome(`still running: ${running}`, 2)
}

/** A name is as far from stopped as any of its addresses. */
async function probeServer(server: ServerAddress): Promise<Probe> {
  if (server.kind === 'socket') return probe(server.text, { path: server.text })
  const { host, port } = server
  const { found, failure } = hasHostName(server)
    ? await addressesOfName(host, { timeoutMs: CONNECT_MS })
    : { found: [host], failure: undefined }
  const probes = await Promise.all(found.map(address => probe(server.text, { host: address, port })))
  const worst = (['running', 'unreachable', 'stopped'] as const).flatMap(state => probes.filter(p => p.state === state))
  return worst[0] ?? { state: 'unreachable', reason: failure ?? 'the name does not resolve', isUnresolved: true }
}

async function probe(name: string, place: { path: string } | { host: string; port: number }): Promise<Probe> {
  const socket = connect(place)
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_MS) })
    return { state: 'running' }
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    // EAGAIN: the backlog of a frozen server's socket is full.
    if (code === 'EAGAIN' || code === 'ECONNRESET') return { state: 'running' }
    if (STOPPED_CODES.includes(code)) return { state: 'stopped' }
    if (code === 'ABORT_ERR') return { state: 'unreachable', reason: 'no reply' }
    if (UNREACHABLE_CODES.includes(code)) return { state: 'unreachable', reason: code }
    throw servicesFailure(escapeControls(`cannot check ${name}: ${message}`))
  } finally {
    socket.destroy()
  }
}
