// `corosync-explain health` as a monitoring plugin. In: a target, and perhaps a node that is to stop. Out: the result.
// A failure of the check itself is a finding too, because monitoring systems read only standard output.

import type { ClientSettings } from '../client/settings.js'
import { ClusterError, ConnectionLostError } from '../connection/core/errors.js'
import { daemonOptions } from '../connection/daemon-ipc/daemon-access.js'
import { checkHealth } from '../node/health/check/check.js'
import { type Finding, type HealthResult, healthResult, unfinishedCheck } from '../node/health/check/findings.js'
import { SEE_SERVICES } from '../node/health/check/service-findings.js'
import { withDaemonClients } from '../node/health/explain/daemon-clients.js'
import { ExplainError, type Explained, explainSession } from '../node/health/explain/session.js'
import { serverChecks } from '../node/health/server-checks.js'
import { isAccessRefused, targetSettings, withServer } from './services/admin-connection.js'
import { chooseTarget, type Target } from './services/target.js'
import { whyDaemonIsSilent } from './silent-daemon.js'
import { resultUnlessLate } from './time-limit.js'
import { exitWhenDone } from './tool.js'

type StoppingNode = number | string | undefined

/** How long the daemon may take for one request, and a server to accept a connection. */
const REPLY_MS = 4000
/** The default limits. NRPE allows a plugin 10 s. A stop may need the next vote of a quorum device. */
const LIMIT_S = { health: 9, stop: 20 }
/** The parts of the check end this long before the limit, so that their findings are printed. */
const MARGIN_MS = 400

/** Never rejects. */
export async function healthOfTarget(
  given: Target | undefined,
  without: StoppingNode,
  limitS = without === undefined ? LIMIT_S.health : LIMIT_S.stop,
): Promise<HealthResult> {
  const limitMs = 1000 * limitS
  const late = unfinishedCheck(limitMs)
  const check = async (): Promise<HealthResult> => {
    const target = chooseTarget(given)
    if (target === undefined) return askDaemon(without, limitMs - MARGIN_MS)
    return askServers(await targetSettings(target), without, limitMs - MARGIN_MS, late)
  }
  const result = await resultUnlessLate(limitMs, check()).catch(({ message }: Error) =>
    failedCheck(message, 'see corosync-explain --help'),
  )
  // The abandoned parts of a check may still be waiting.
  exitWhenDone()
  return result ?? healthResult([late])
}

export function failedCheck(problem: string, remedy: string): HealthResult {
  const summary = `the check failed: ${problem}`
  return healthResult([{ status: 'unknown', kind: 'node_unchecked', nodeIds: [], summary, remedy }])
}

async function askDaemon(without: StoppingNode, limitMs: number): Promise<HealthResult> {
  try {
    const services = serverChecks(daemonOptions().prefix ?? '')
    const stopVerdicts: typeof services.stopVerdicts = async nodeId => {
      const served = await services.stopVerdicts(nodeId)
      return served.length > 0 ? served : (await import('./explain-stop.js')).stopVerdictsWithoutServer(nodeId)
    }
    return await withDaemonClients({ timeoutMs: REPLY_MS }, clients =>
      checkHealth(explainSession(clients), { ...services, stopVerdicts }, without, limitMs),
    )
  } catch (error) {
    if (!(error instanceof ClusterError) || error instanceof ExplainError) throw error
    const { state, summary } = await whyDaemonIsSilent(error)
    const isUnknown = state === 'access_denied' || without !== undefined
    const remedy =
      state === 'access_denied'
        ? 'run it as root, or let monitoring read /explain/health from the status port (system.status_listen)'
        : 'run corosync-explain, and this check on another node; for corosync-node, add --credential-file'
    const text = summary.charAt(0).toLowerCase() + summary.slice(1).replace(/\.$/, '')
    return healthResult([
      { status: isUnknown ? 'unknown' : 'critical', kind: 'daemon', nodeIds: [], summary: text, remedy },
    ])
  }
}

/** One server checks the ring. Each listed server must also pass the check of `--ready`. */
async function askServers(
  settings: ClientSettings,
  without: StoppingNode,
  limitMs: number,
  late: Finding,
): Promise<HealthResult> {
  if (without !== undefined) return askOneServer(settings, without)
  const { whyServersAreUnready } = await import('./services/ready.js')
  const readiness = whyServersAreUnready(settings).then(unready => ({ unready }))
  const [health = healthResult([late]), ready] = await Promise.all([
    resultUnlessLate(limitMs, askOneServer(settings, undefined)),
    resultUnlessLate(limitMs, readiness),
  ])
  if (ready === undefined) return healthResult([...new Set([...health.findings, late])], '', health.uncovered)
  const { unready } = ready
  // These faults also fail that check, which would seem to blame the servers that it has asked.
  const isCause = ({ kind, status }: Finding): boolean => status === 'critical' || kind === 'storage' || kind === 'link'
  if (unready === undefined || health.findings.some(isCause)) return health
  const isRepeated = ({ kind, status }: Finding): boolean => kind === 'services' && status === 'warning'
  const summary = `corosync-services --ready fails: ${unready}`
  const remedy = `${SEE_SERVICES}; if one was removed, update the credential file`
  const finding: Finding = { status: 'warning', kind: 'services', nodeIds: [], summary, remedy }
  return healthResult([...health.findings.filter(one => !isRepeated(one)), finding], '', health.uncovered)
}

async function askOneServer(settings: ClientSettings, without: StoppingNode): Promise<HealthResult> {
  try {
    const { json } = await withServer(
      settings,
      server => server.call<Explained>('node.explain', { topic: 'health', without }),
      { connectMs: REPLY_MS },
    )
    return (json as { readonly health: HealthResult }).health
  } catch (error) {
    if (error instanceof ConnectionLostError) {
      if (isAccessRefused(error) || without !== undefined) throw error
      const remedy = 'start corosync-node, or check the addresses and the network'
      return healthResult([{ status: 'critical', kind: 'daemon', nodeIds: [], summary: error.message, remedy }])
    }
    throw error
  }
}
