// Checks of what a program passes to `replicate`, before anything is joined.

import { CsError } from '../../base/cs-errors.js'
import {
  bytesOf,
  checkAmount,
  checkBoolean,
  checkFunction,
  checkObject,
  checkOptions,
  checkText,
  wrongArgument,
} from '../core/arguments.js'
import { ConfiguredNodes } from '../core/configured-nodes.js'
import { ClusterError } from '../core/errors.js'
import type { ClusterHandle } from '../core/handle.js'
import type { GivenSnapshot, StateMachine } from './machine/types.js'
import type { ReplicaOptions } from './replicate.js'
import type { WitnessOptions } from './witness.js'

function checkGroup(cluster: unknown, name: unknown): void {
  const { cpg } = (cluster ?? {}) as Partial<ClusterHandle>
  if (typeof cpg?.join !== 'function') throw wrongArgument('cluster', 'what startNode or connect gave', cluster)
  checkText('name', name)
}

export function checkWitness(cluster: ClusterHandle, name: string, options: WitnessOptions): void {
  checkGroup(cluster, name)
  checkOptions(options, { onChange: checkFunction, onEnd: checkFunction })
  checkNodelist(cluster, 'a witness needs')
}

/** `words`: who needs it. */
export function checkNodelist(cluster: ClusterHandle, words: string): void {
  if (cluster.nodes.length > 0 && cluster.context.hasNodelist) return
  throw new ClusterError(CsError.INVALID_PARAM, `${words} a configuration with a nodelist`)
}

export function checkReplicate(cluster: unknown, name: unknown, machine: object, options: ReplicaOptions): void {
  checkGroup(cluster, name)
  checkObject('machine', machine)
  const { apply, snapshot, restore, membersChanged = () => {} } = machine as Partial<StateMachine<unknown, unknown>>
  for (const [part, value] of Object.entries({ apply, snapshot, restore, membersChanged })) {
    checkFunction(`machine.${part}`, value)
  }
  checkOptions(options, {
    quorum: checkQuorum,
    followConfiguration: checkBoolean,
    quorumTimeoutMs: checkAmount,
    directory: checkText,
    fsync: checkBoolean,
    onDiscarded: checkFunction,
    onChange: checkFunction,
    onEnd: checkFunction,
  })
}

/** The nodes of the configuration, of which one at least has to vote. `isCommitted`: a majority is the quorum. */
export async function configuredVoters(cluster: ClusterHandle, isCommitted: boolean): Promise<ConfiguredNodes> {
  if (!isCommitted) {
    throw new ClusterError(
      CsError.INVALID_PARAM,
      "followConfiguration needs quorum 'majority', and a configuration with a nodelist",
    )
  }
  const configured = await ConfiguredNodes.of(cluster)
  if (configured.lists?.voters.length !== 0) return configured
  throw new ClusterError(
    CsError.INVALID_PARAM,
    'no node keeps what programs share: all nodes of the configuration have shared_state: no',
  )
}

function checkQuorum(name: string, quorum: unknown): void {
  if (quorum === 'majority' || (typeof quorum === 'number' && quorum >= 0 && Number.isFinite(quorum))) return
  throw wrongArgument(name, "a number of nodes or 'majority'", quorum)
}

/**
 * A machine whose snapshot is no bytes is refused before it holds a state, and not when another replica needs that. One
 * that cannot give a state yet may do so later.
 */
export async function checkSnapshot(machine: StateMachine<unknown, GivenSnapshot>): Promise<void> {
  let state: unknown
  try {
    state = await machine.snapshot()
  } catch {
    return
  }
  if (state !== undefined && state !== null) bytesOf('the result of snapshot', state)
}

/** How many nodes must hold the state; 0 without such a rule. */
export function quorumOf(cluster: ClusterHandle, quorum: number | 'majority' | undefined): number {
  if (quorum !== 'majority') return quorum ?? 0
  if (cluster.nodes.length === 0) {
    throw new ClusterError(CsError.INVALID_PARAM, "quorum 'majority' needs a configuration with a nodelist")
  }
  return Math.floor(cluster.nodes.length / 2) + 1
}

/** Two parts of the cluster can never have that many nodes each, and the nodes are known. */
export function isMajority(cluster: ClusterHandle, quorum: number): boolean {
  const known = cluster.context.hasNodelist ? cluster.nodes.length : 0
  return known > 0 && quorum * 2 > known
}
