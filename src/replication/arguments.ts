// Checks the arguments of `replicate` and `witness`, before any group is joined.

import { CsError } from '../base/cs-errors.js'
import { ClusterError } from '../connection/core/errors.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { ConfiguredNodes } from '../connection/core/nodelist/configured-nodes.js'
import {
  checkAmount,
  checkBoolean,
  checkFunction,
  checkObject,
  checkText,
  wrongArgument,
} from '../connection/core/validation/arguments.js'
import { CALL_CHECKS } from '../connection/core/validation/call-options.js'
import { checkOptions } from '../connection/core/validation/options.js'
import type { StateMachine } from './application/types.js'
import { checkHoldVersion } from './application/versions.js'
import type { ReplicaOptions, SubmitOptions } from './replicate.js'
import type { WitnessOptions } from './witness.js'

function checkGroup(cluster: unknown, name: unknown): asserts cluster is ClusterHandle {
  const { cpg, context } = (cluster ?? {}) as Partial<ClusterHandle>
  if (typeof cpg?.join !== 'function' || context === undefined) {
    throw wrongArgument('cluster', 'the result of startNode or connect', cluster)
  }
  checkText('name', name)
}

export function checkWitness(cluster: ClusterHandle, name: string, options: WitnessOptions): void {
  checkGroup(cluster, name)
  checkOptions(options, { onChange: checkFunction, onEnd: checkFunction }, 'witness', cluster.context)
  checkNodelist(cluster, 'a witness needs')
}

/** `words` starts the error message, and names what needs the nodelist. */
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
  checkOptions(
    options,
    {
      quorum: checkQuorum,
      followConfiguration: checkBoolean,
      quorumTimeoutMs: checkAmount,
      directory: checkText,
      fsync: checkBoolean,
      holdVersion: checkHoldVersion,
      memoryOnly: checkBoolean,
      onDiscarded: checkFunction,
      onChange: checkFunction,
      onEnd: checkFunction,
    },
    'replicate',
    cluster.context,
  )
}

/** The configured nodes. Rejects unless at least one of them is a voter. */
export async function configuredVoters(cluster: ClusterHandle): Promise<ConfiguredNodes> {
  const configured = await ConfiguredNodes.of(cluster)
  // Rejects if the map cannot be read. A new state would otherwise make every node a voter.
  if (configured.lists === undefined) await configured.source()
  if (configured.lists?.voters.length !== 0) return configured
  throw new ClusterError(
    CsError.INVALID_PARAM,
    'no node can hold a replica: all nodes of the configuration have shared_state: no',
  )
}

const SUBMIT_CHECKS = { ...CALL_CHECKS, placed: checkFunction }

/** An unknown option is always an error: the caller may rely on it, for example as a time limit. */
export function checkSubmitOptions(options: SubmitOptions): void {
  checkOptions(options, SUBMIT_CHECKS, 'submit', { isStrict: true })
}

function checkQuorum(name: string, quorum: unknown): void {
  if (quorum === 'majority' || (typeof quorum === 'number' && quorum >= 0 && Number.isFinite(quorum))) return
  throw wrongArgument(name, "a number of nodes or 'majority'", quorum)
}

/** Returns the number of nodes that must hold the state, or 0 if no quorum is required. */
export function quorumOf(cluster: ClusterHandle, quorum: number | 'majority' | undefined): number {
  return quorum === 'majority' ? Math.floor(cluster.nodes.length / 2) + 1 : (quorum ?? 0)
}

/** True if the configured nodes are known, and two partitions can never both reach `quorum`. */
export function isMajority(cluster: ClusterHandle, quorum: number): boolean {
  const known = cluster.context.hasNodelist ? cluster.nodes.length : 0
  return known > 0 && quorum * 2 > known
}
