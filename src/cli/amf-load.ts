// `corosync-amf load`: checks a file against this host and the nodelist before it stops any service. In: the path, the
// cluster. Out: warnings, a refusal, or the new model in force.

import { resolve } from 'node:path'
import { checkHost } from '../engine/config/amf/check-host.js'
import type { AmfModel } from '../engine/config/amf/model.js'
import { amfServiceOf } from '../library/availability/agent/manager-service.js'
import { loadAmfModel } from '../library/availability/agent/model-source.js'
import type { Availability } from '../library/availability/api.js'
import { nameInDn } from '../library/availability/manager/overview.js'
import { asReplicated } from '../library/availability/manager/plain-text.js'
import { endingGroups } from '../library/availability/manager/replace-model.js'
import type { Cluster } from '../library/cluster/cluster.js'
import { readNodeKeys } from '../library/core/node-keys.js'
import { HOST_FILES } from '../runtime/executive/host.js'
import { agentRunner } from './run-agent.js'
import { Failure, type Terminal } from './tool.js'

const PROGRAM = 'corosync-amf'

export interface LoadRequest {
  readonly file: string
  /** Load the file even if the checks find problems. */
  readonly isForced: boolean
}

export async function loadModelFile(
  cluster: Cluster,
  availability: Availability,
  { file, isForced }: LoadRequest,
  terminal: Terminal,
): Promise<void> {
  const path = resolve(file)
  const warn = (line: string): void => terminal.err(`${PROGRAM}: warning: ${line}`)
  const model = loadAmfModel(path, warn)
  const current = (await amfServiceOf(cluster).sync()).state?.model
  const findings = [...findingsOf(model), ...(await unknownNodes(cluster, model, current))]
  const before = current === undefined || findings.length === 0 ? [] : findingsOf(current)
  for (const finding of findings) warn(`${file}: ${finding}`)
  // Only short-form files are rejected, because scripts rely on the exit status for long-form files.
  const isShort = /^\s*service\s*=/m.test(Buffer.from(HOST_FILES.read(path)).toString().replaceAll('\0', ''))
  if (isShort && !isForced && findings.some(finding => !before.includes(finding))) {
    throw new Failure(`${PROGRAM}: ${file} was not loaded, and nothing has changed. Correct it, or use --force`)
  }
  if (!(await availability.replaceModel(model)))
    return terminal.out(`the cluster already runs the applications of ${file}`)
  const ending = current === undefined ? [] : [...endingGroups(current, asReplicated(model))].map(nameInDn)
  const effect =
    ending.length === 0 ? 'Nothing is restarted' : `Changed or removed, and therefore stopped: ${ending.join(', ')}`
  terminal.out(
    `${file} is in force. ${effect}. Keep amf.conf the same on all nodes: it is read again after a full cluster stop.`,
  )
}

function findingsOf(model: AmfModel): readonly string[] {
  return checkHost(model, { ...HOST_FILES, runAgent: agentRunner() }).map(({ message, help }) => `${message} (${help})`)
}

/**
 * Warns about nodes that are missing from the nodelist. Nodes of the current model are exempt, because a node may also
 * go by its host name, which only that host knows.
 */
async function unknownNodes(
  cluster: Cluster,
  model: AmfModel,
  current: AmfModel | undefined,
): Promise<readonly string[]> {
  const listed = (await readNodeKeys(cluster.cmap)).flatMap(keys =>
    [keys.get('name') ?? [], keys.get('ring0_addr') ?? []].flat(),
  )
  const known = [...listed, ...(current?.nodes.map(({ clusterNode }) => clusterNode) ?? [])]
  const unknown = listed.length === 0 ? [] : model.nodes.filter(({ clusterNode }) => !known.includes(clusterNode))
  return unknown.map(
    ({ clusterNode }) => `the node '${clusterNode}' is not in the nodelist (it has ${listed.join(', ')})`,
  )
}
