// What can be learned about this host's daemon when a query to it has failed: whether it waits, is not running or does
// not respond, and the membership changes in its flight data. In: the query's error, and the state directory.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LOG_LEVELS } from '../base/log-types.js'
import { escapeControls, printableJson } from '../base/printable.js'
import { Errno } from '../base/sys/errno.js'
import { type FlightData, readFlightData } from '../base/wire/flight-data.js'
import type { ClusterError } from '../connection/core/errors.js'
import { connectErrno, isDaemonAbsent } from '../connection/daemon-ipc/daemon-access.js'
import { readWaitNotice } from '../daemon/wait-notice.js'
import { explainRecords } from '../node/health/explain/membership.js'
import { EXPLAIN_SCHEMA } from '../node/health/explain/options.js'
import { explanationText } from '../node/health/explain/session.js'
import { recordedObjects } from '../runtime/log/flight-text.js'
import { MEMBERSHIP_SCHEMA, type MembershipRecord } from '../runtime/observe/membership-record.js'
import { errorOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-explain'
/** Short, because a missing daemon refuses at once, and the query has already waited for a stalled one. */
const HANDSHAKE_MS = 500
const LAST_ERROR_MS = 5000

export interface DaemonSilence {
  readonly state: 'waiting' | 'not_running' | 'not_responding' | 'access_denied'
  /** A complete sentence. */
  readonly summary: string
  /** Evidence and remedies. */
  readonly details: readonly string[]
}

/** Says why the local daemon did not answer. `error` is that of the failed query. Never rejects. */
export async function whyDaemonIsSilent(error: ClusterError): Promise<DaemonSilence> {
  const errno = await connectErrno(HANDSHAKE_MS)
  if (errno === Errno.EACCES || errno === Errno.EPERM) {
    const details = ['run the command as root, or allow this user in a uidgid section']
    return { state: 'access_denied', summary: 'This user may not query the daemon.', details }
  }
  const wait = isDaemonAbsent(errno) ? await readWaitNotice(await stateDirectory()) : 'silent'
  if (wait === undefined) {
    const advice = 'no process listens on its sockets; if it was started, see its log, corosync -t or corosync-blackbox'
    const details = [advice, ...(await lastError())]
    return { state: 'not_running', summary: 'The daemon is not running.', details }
  }
  if (wait === 'denied') {
    const details = ['only a user with access to its state directory can tell which: run the command as root']
    return { state: 'access_denied', summary: 'The daemon is not running, or is waiting to start.', details }
  }
  if (wait === 'silent') {
    const details = [`the query failed: ${error.message}`, 'it may be starting, stopping or stalled; see its log']
    return { state: 'not_responding', summary: 'The daemon is running, but did not answer the query.', details }
  }
  const summary = escapeControls(`The daemon is waiting for ${wait.awaited}. Until then, this node is in no cluster.`)
  return { state: 'waiting', summary, details: wait.details.map(escapeControls) }
}

/** The state directory in the configuration. */
export async function stateDirectory(): Promise<string> {
  // Imported lazily: queries to a running daemon do not need the configuration parser.
  const { configurationSource } = await import('../daemon/configuration-source.js')
  const { findStateDirectory } = await import('../engine/config/load.js')
  return findStateDirectory(await configurationSource(undefined, process.env))
}

/** The notice that the output comes from an earlier file because the daemon did not respond. */
export function leftBehind({ records }: FlightData): string {
  const last = records.at(-1)
  const until = last === undefined ? '' : `, until ${new Date(last.timeMs).toLocaleString('sv-SE')}`
  return `the daemon is not responding; these are the last records that it wrote${until}`
}

interface LeftChanges {
  /** Newest first. */
  readonly records: readonly MembershipRecord[]
  readonly notice: string
}

/** Undefined if the file is unreadable. */
async function leftFlightData(): Promise<FlightData | undefined> {
  try {
    return readFlightData(readFileSync(join(await stateDirectory(), 'fdata')))
  } catch {
    return undefined
  }
}

/** The first of the errors that the daemon logged just before it exited. Later ones are usually its consequences. */
async function lastError(): Promise<readonly string[]> {
  const records = (await leftFlightData())?.records ?? []
  const since = (records.at(-1)?.timeMs ?? 0) - LAST_ERROR_MS
  const error = records.find(({ priority, timeMs }) => priority <= LOG_LEVELS.indexOf('error') && timeMs >= since)
  return error === undefined ? [] : [`shortly before its last exit, it logged: ${escapeControls(error.message)}`]
}

/** The last membership changes in the flight data file. Undefined if it has none, or is unreadable. */
async function leftChanges(count: number): Promise<LeftChanges | undefined> {
  const data = await leftFlightData()
  if (data === undefined) return undefined
  const records = recordedObjects(data.records, MEMBERSHIP_SCHEMA) as MembershipRecord[]
  return records.length === 0 ? undefined : { records: records.slice(-count).reverse(), notice: leftBehind(data) }
}

/**
 * The output of `corosync-explain` for a daemon that did not answer, with up to `count` of its last membership changes.
 * Returns the exit status, which is 0 if there were any.
 */
export async function explainSilence(
  terminal: Terminal,
  error: ClusterError,
  { topic, count, json }: { readonly topic: string | undefined; readonly count: number; readonly json: boolean },
): Promise<number> {
  const daemon = await whyDaemonIsSilent(error)
  // The overview of a waiting daemon omits the previous run, which does not explain the wait.
  const wantsChanges = topic === 'membership' || (topic === undefined && daemon.state !== 'waiting')
  const left = wantsChanges ? await leftChanges(topic === undefined ? 1 : count) : undefined
  const changes = left && explainRecords(left.records)
  terminal.err(`${PROGRAM}: ${left?.notice ?? `cannot query the daemon: ${errorOf(error).name}`}`)
  terminal.err(explanationText(daemon))
  if (json) terminal.out(printableJson({ schema: EXPLAIN_SCHEMA, daemon, ...changes?.json }, 2))
  else if (changes !== undefined) terminal.out(changes.text)
  return changes === undefined ? 1 : 0
}
