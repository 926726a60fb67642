// `corosync-services --ready`: waits until this node has the state of all services and a node may be restarted. In: a
// time limit. Out: a line, or a failure that names what is missing.

import { setTimeout as pause } from 'node:timers/promises'
import { CsError } from '../../base/cs-errors.js'
import type { ServerAddress } from '../../client/addresses.js'
import { joinServerReasons } from '../../client/server-reasons.js'
import type { ClientSettings } from '../../client/settings.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import type { ServedHistory } from '../../connection/call-protocol/served-history.js'
import { ClusterError, ConnectionLostError, WaitTimeoutError } from '../../connection/core/errors.js'
import { ConfiguredNodes } from '../../connection/core/nodelist/configured-nodes.js'
import { warningLines } from '../../coordination/service/service-status.js'
import type { Cluster } from '../../node/cluster/cluster.js'
import type { HealthCheck } from '../../node/health/api.js'
import { serverReadings, serverUsage } from '../../node/health/replicas.js'
import { isHeldByOthers, statusOnServer, untilReady, whatIsMissing } from '../../node/operations/readiness.js'
import { type UncoveredReplica, uncoveredLine, uncoveredReplicas } from '../../replication/uncovered.js'
import { resultUnlessLate } from '../time-limit.js'
import { Failure, type Terminal } from '../tool.js'
import { isAccessRefused, nodeStatusOf, targetSettings, withServer } from './admin-connection.js'
import { connectToDaemon } from './administration.js'
import { grantPauseLine } from './lines.js'
import { secondClusterIn } from './second-cluster.js'
import type { Target } from './target.js'

const NOT_READY = 2
const RECONNECT_MS = 250
/** Longer than a server without a majority takes to say so. */
const CONNECT_MS = 4000
/** How long the last check may continue after the timeout. It covers `CONNECT_MS`, whose error names the server. */
const LAST_CHECK_MS = 5000

/** The notes that follow a passed check. */
interface Notes {
  /** When the servers expect to grant locks again, as a time of `performance.now()`. */
  pauseEndsAt: number
  /** The replicas that no check has covered. Undefined before the first check of a round. */
  uncovered?: readonly UncoveredReplica[] | undefined
  warnings?: readonly string[] | undefined
}

export async function waitUntilReady(target: Target | undefined, waitMs: number, terminal: Terminal): Promise<void> {
  const notes: Notes = { pauseEndsAt: 0 }
  const waiting = target ? waitForServers(target, waitMs, notes) : waitForDaemon(waitMs, notes)
  const line = await resultUnlessLate(
    waitMs + LAST_CHECK_MS,
    waiting.then(() => 'ready'),
  ).catch(error => {
    throw error instanceof WaitTimeoutError ? notReady(error.message) : error
  })
  if (line === undefined)
    throw notReady(`not ready after ${waitMs} ms: ${target ? 'a server' : 'the daemon'} is not responding`)
  terminal.out(line)
  // Scripts compare the output, so this goes to standard error.
  for (const replica of notes.uncovered ?? []) terminal.err(`corosync-services: ${uncoveredLine(replica)}`)
  for (const warning of notes.warnings ?? []) terminal.err(`corosync-services: warning: ${warning}`)
  const pauseMs = notes.pauseEndsAt - performance.now()
  if (pauseMs > 0) terminal.err(`corosync-services: ${grantPauseLine(pauseMs)}; maps and queues are not affected`)
}

function notePause(notes: Notes, remainingMs = 0): void {
  notes.pauseEndsAt = Math.max(notes.pauseEndsAt, performance.now() + remainingMs)
}

function notReady(message: string): Failure {
  return new Failure(`corosync-services: ${message}`, NOT_READY)
}

async function waitForServers(target: Target, waitMs: number, notes: Notes): Promise<void> {
  const settings = await targetSettings(target)
  await untilReady(() => findMissingOnServers(settings, notes), { waitMs })
}

async function waitForDaemon(waitMs: number, notes: Notes): Promise<void> {
  let cluster: Cluster | undefined
  const check = async (): Promise<string | undefined> => {
    try {
      cluster ??= await connectToDaemon()
    } catch (error) {
      // The daemon is starting or frozen.
      if (error instanceof ClusterError && error.number === CsError.TRY_AGAIN) return error.message
      throw error
    }
    const missing = await findMissing(cluster)
    if (missing !== undefined) return missing
    notePause(notes, (await serverUsage(cluster.context.serverSocket))?.grantPauseMs)
    notes.warnings = warningLines((await serverReadings(cluster.context.serverSocket)) ?? [])
    notes.uncovered = await uncoveredReplicas(cluster)
    return undefined
  }
  await untilReady(check, { waitMs }).finally(() => cluster?.close())
}

/** One round of `--ready`. Undefined if all servers are ready. */
export function whyServersAreUnready(settings: ClientSettings): Promise<string | undefined> {
  return findMissingOnServers(settings, { pauseEndsAt: 0 })
}

/** Every server must be ready. One that cannot be reached may be restarting. */
async function findMissingOnServers(settings: ClientSettings, notes: Notes): Promise<string | undefined> {
  const histories = new Map<string, ServedHistory>()
  notes.uncovered = undefined
  notes.warnings = undefined
  const check = async (server: CallClient): Promise<string | undefined> => {
    const missing = await askServer(server, notes)
    if (server.history !== undefined) histories.set(server.name, server.history)
    return missing
  }
  const ask = async (address: ServerAddress): Promise<string | undefined> => {
    const missing = await withServer({ ...settings, servers: [address] }, check, { connectMs: CONNECT_MS })
    return missing && `${address.text}: ${missing}`
  }
  const ofNames = await Promise.all(settings.servers.map(listed => findMissingOnName(listed, ask).catch(reasonToWait)))
  const reasons = ofNames.flat()
  const secondCluster = secondClusterIn(histories)
  if (reasons.length === 0 && secondCluster === undefined) return undefined
  await pause(RECONNECT_MS)
  return secondCluster ?? joinServerReasons(reasons)
}

async function findMissingOnName(
  listed: ServerAddress,
  ask: (address: ServerAddress) => Promise<string | undefined>,
): Promise<readonly string[]> {
  const { byIpVersion, resolveServer } = await import('../../client/addresses.js')
  const servers = await Promise.all(
    (await resolveServer(listed)).map(async address => ({ address, missing: await ask(address).catch(reasonToWait) })),
  )
  if (byIpVersion(servers).some(ofVersion => ofVersion.every(({ missing }) => missing === undefined))) return []
  return servers.flatMap(({ missing }) => missing ?? [])
}

async function askServer(server: CallClient, notes: Notes): Promise<string | undefined> {
  const { hasStarted } = await nodeStatusOf(server)
  if (!hasStarted) return 'the node is starting'
  const check = await server.call<HealthCheck>('node.checkRestart')
  if (!check.isOk) return reasonOf(check)
  const { uncovered = [], warnings } = check
  notes.warnings ??= warnings
  notes.uncovered = notes.uncovered?.filter(({ name }) => uncovered.some(other => other.name === name)) ?? uncovered
  // The pause may have begun during the check.
  notePause(notes, (await nodeStatusOf(server)).grantPauseMs)
  return undefined
}

function reasonOf({ isOk, reasons }: HealthCheck): string | undefined {
  return isOk ? undefined : reasons.join('; ')
}

/** Throws the error unless waiting may help. */
function reasonToWait(error: unknown): string {
  if (!(error instanceof ConnectionLostError)) throw error
  if (isAccessRefused(error)) throw error
  return error.message
}

async function findMissing(cluster: Cluster): Promise<string | undefined> {
  const status = await statusOnServer(cluster)
  if (typeof status === 'object') return whatIsMissing(status) ?? reasonOf(await cluster.health.checkRestart())
  if (status === undefined) {
    const { lists } = await ConfiguredNodes.of(cluster)
    if (lists?.voters.includes(cluster.nodeId) === false) return undefined
    if (!(await isHeldByOthers(cluster))) return 'no coordination server (corosync-services serve) runs on this node'
  }
  return reasonOf(await cluster.health.checkRestart())
}
