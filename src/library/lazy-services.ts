// Services of the SA Forum whose state a node keeps for the programs of others, or shows. Their code is loaded when
// somebody uses them.

import type { Cluster } from './cluster.js'

/** A service whose state a node can keep for the programs of others. */
export interface HostedService {
  host(): void
}

const SERVICES = new Map<string, (cluster: Cluster) => Promise<HostedService>>([
  ['amf', async cluster => (await import('./availability/agent/manager-service.js')).amfServiceOf(cluster)],
  ['sa checkpoints', async cluster => (await import('./saforum/ckpt/replica.js')).ckptStateOf(cluster)],
  ['sa events', async cluster => (await import('./saforum/evt/replica.js')).evtStateOf(cluster)],
  ['sa locks', async cluster => (await import('./saforum/lck/replica.js')).lckStateOf(cluster)],
  ['sa messages', async cluster => (await import('./saforum/msg/replica.js')).msgStateOf(cluster)],
])

/** Does not begin it. `name`: whatever a group is called; undefined if that is no service. */
export async function saServiceOf(cluster: Cluster, name: string): Promise<HostedService | undefined> {
  return SERVICES.get(name)?.(cluster)
}
