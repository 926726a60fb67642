// `corosync-services --force-recovery`. In: one node that is to continue. Out: the recovered services, or a failure
// unless a majority has confirmed a write of every service.

import { linesByText } from '../../library/coordination/replica/service-status.js'
import { ConnectionLostError } from '../../library/core/errors.js'
import { FEATURE_LEVEL, isUpgrade } from '../../library/replication/consensus/feature-rules.js'
import type { Terminal } from '../tool.js'
import { targetSettings } from './admin-connection.js'
import { administer, type ClusterAdministration, type RecoveryResult } from './administration.js'
import { doubtLines } from './lines.js'
import { servicesFailure } from './options.js'
import type { Target } from './target.js'

/** With a server of an older release. Each unconfirmed attempt lasts until its reads time out. */
const ATTEMPTS = 3

export async function forceRecoveryCommand(target: Target | undefined, terminal: Terminal): Promise<void> {
  // The servers may be in different partitions, of which only one may continue.
  if (target !== undefined && (await targetSettings(target)).servers.length > 1)
    throw servicesFailure('--force-recovery needs exactly one --server: a node that is to continue')
  let hasRecovered = false
  for (let attempt = 1; ; attempt++) {
    const { blocked = [], doubt } = await administer(target, async cluster => {
      const recovered = await cluster.forceRecovery()
      hasRecovered ||= recovered.services.length > 0
      for (const line of linesByText(recovered.services.map(name => [name, 'continuing without the missing nodes'])))
        terminal.out(line)
      return confirm(cluster, recovered)
    })
    if (doubt !== undefined && attempt < ATTEMPTS) continue
    if (doubt !== undefined) throw servicesFailure(`a majority has not confirmed the recovery: ${doubt}`)
    if (blocked.length > 0)
      throw servicesFailure(
        'the availability manager (amf) still waits, and cannot be recovered over the network. ' +
          'To use it or to remove nodes, repeat this on that node with --server SOCKET',
      )
    if (!hasRecovered) terminal.out('no service is waiting for missing nodes')
    return
  }
}

/** A server of an older release replies at once if its ring has not noticed the loss. A read then fails. */
async function confirm(
  cluster: ClusterAdministration,
  recovered: RecoveryResult,
): Promise<RecoveryResult & { doubt?: string }> {
  const levels = await cluster.upgradeStatus()
  if (levels.length > 0 && !levels.some(({ supportedLevel }) => isUpgrade(supportedLevel, FEATURE_LEVEL)))
    return recovered
  try {
    const doubts = doubtLines((await cluster.overview()).uncertain)
    if (doubts.length > 0) return { ...recovered, doubt: doubts.join('; ') }
  } catch (error) {
    // A server without a majority closes the connection.
    if (!(error instanceof ConnectionLostError)) throw error
    return { ...recovered, doubt: error.message }
  }
  const { services, omitted = [], blocked = services.length > 0 ? omitted : [] } = recovered
  return { ...recovered, blocked }
}
