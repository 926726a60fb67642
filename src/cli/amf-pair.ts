// The warning of `corosync-amf load` and `check` about hot standbys on two nodes: the manager may activate one on a
// lone node, where its checkpoints wait. In: the cluster, a model. Out: a line on standard error.

import { escapeControls } from '../base/printable.js'
import { readSetup } from '../connection/core/nodelist/shared-state-setup.js'
import type { AmfModel, ServiceGroup } from '../engine/config/amf/model.js'
import { loneNodeAdvice } from '../engine/config/shared-state.js'
import { amfServiceOf } from '../failover/agent/manager-service.js'
import type { Cluster } from '../node/cluster/cluster.js'
import type { Terminal } from './tool.js'

/** Without `loaded`, it examines the model in force. */
export async function warnOfHotStandbysOnPair(cluster: Cluster, terminal: Terminal, loaded?: AmfModel): Promise<void> {
  const setup = await readSetup(cluster)
  const advice = setup && loneNodeAdvice(setup, 'sa data')
  if (advice === undefined) return
  const model = loaded ?? (await amfServiceOf(cluster).sync()).state?.model
  // A multicast file does not say how many nodes there are.
  if (model === undefined || (setup!.list === 'none' && model.nodes.length !== 2)) return
  const names = model.applications.filter(({ groups }) => groups.some(hasHotStandby)).map(({ name }) => name)
  if (names.length === 0) return
  const risk = `a hot standby of ${names.join(', ')} cannot use checkpoints, events or messages while its node waits`
  terminal.err(escapeControls(`corosync-amf: warning: ${risk}. ${advice}.`))
}

function hasHotStandby({ units }: ServiceGroup): boolean {
  return units.length > 1 && units.some(({ components }) => components.some(({ category }) => category === 'sa_aware'))
}
