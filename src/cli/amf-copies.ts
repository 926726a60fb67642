// On a ring without authentication, `corosync-amf load` needs the file on the nodes. In: the new model. Out: a failure
// that names the nodes without it. `--force` cannot help, because those nodes would start nothing.

import { CsError } from '../base/cs-errors.js'
import { escapeControls } from '../base/printable.js'
import { ClusterError } from '../connection/core/errors.js'
import type { AmfModel } from '../engine/config/amf/model.js'
import { managerChanges } from '../failover/agent/manager-changes.js'
import { type AmfService, COPY_WAIT_MS } from '../failover/agent/manager-service.js'
import { differingFiles, digestOf } from '../failover/manager/model/model-copies.js'
import { missingCopiesText } from '../failover/manager/model/required-copies.js'
import { Failure } from './tool.js'

/** `warn` is set for a dry run, which previews a file before it is copied. */
export async function checkCopies(
  service: AmfService,
  model: AmfModel,
  file: string,
  warn: ((line: string) => void) | undefined,
): Promise<void> {
  try {
    await service.checkCopies(model)
  } catch (error) {
    if (!(error instanceof ClusterError) || error.number !== CsError.INVALID_PARAM) throw error
    const reason = escapeControls(error.message)
    if (warn === undefined)
      throw new Failure(`corosync-amf: ${file} was not loaded, and nothing has changed: ${reason}`)
    warn(`${file}: ${reason}`)
  }
}

/** The nodes report their files only once the cluster has a model. */
export async function awaitFirstCopies(service: AmfService, file: string): Promise<void> {
  if (!service.accepted.isRingOpen) return
  let lacking: readonly number[] = []
  for await (const { state } of managerChanges(service, AbortSignal.timeout(COPY_WAIT_MS))) {
    if (state === undefined) continue
    lacking = differingFiles(state)
    const hasReported = (id: number): boolean =>
      state.copies?.some(each => each.kind === 'file' && each.nodeId === id) === true
    if (lacking.length === 0 && service.replica.cluster.members.every(hasReported)) return
  }
  const reason = missingCopiesText(lacking.map(id => `node id ${id}`))
  if (reason !== undefined)
    throw new Failure(`corosync-amf: ${file} is the first configuration of this cluster, but ${reason}`)
}

/** Empty unless a refused model is already the amf.conf of a node. */
export function copiesAdvice({ manager }: AmfService, model: AmfModel): string {
  const copies = manager.state?.copies?.filter(({ kind, digest }) => kind === 'file' && digest === digestOf(model))
  if (!copies?.length) return ''
  const ids = copies.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  return `. It is also the amf.conf of node ${ids.join(', ')}: restore that, or a restart of all nodes may load it`
}
