// `corosync-services --force-recovery`. In: one node that is to continue. Out: the recovered services, or a failure
// unless a majority has confirmed a write of every service.

import { linesByText } from '../../coordination/service/service-status.js'
import { uncoveredLine } from '../../replication/uncovered.js'
import type { Terminal } from '../tool.js'
import { targetSettings } from './admin-connection.js'
import { administer } from './administration.js'
import { servicesFailure } from './options.js'
import type { Target } from './target.js'

export async function forceRecoveryCommand(target: Target | undefined, terminal: Terminal): Promise<void> {
  // The servers may be in different partitions, of which only one may continue.
  if (target !== undefined && (await targetSettings(target)).servers.length > 1)
    throw servicesFailure('--force-recovery needs exactly one --server: a node that is to continue')
  const {
    services,
    blocked = [],
    uncovered = [],
  } = await administer(target, async cluster => {
    const recovered = await cluster.forceRecovery()
    // This rejects for a server before 0.5.0, which replies before a majority has confirmed. Its status shows its
    // release only while a service has a log.
    if ((await cluster.upgradeStatus()).length === 0 && recovered.services.length > 0)
      throw servicesFailure('a majority has not confirmed the recovery; repeat it')
    return recovered
  })
  for (const line of linesByText(services.map(name => [name, 'continuing without the missing nodes'])))
    terminal.out(line)
  for (const replica of uncovered) terminal.err(`corosync-services: ${uncoveredLine(replica)}`)
  if (blocked.length > 0)
    throw servicesFailure(
      'the availability manager (amf) still waits, and cannot be recovered over the network. ' +
        'To use it or to remove nodes, repeat this on that node with --server SOCKET',
    )
  if (services.length === 0) terminal.out('no service is waiting for missing nodes')
}
