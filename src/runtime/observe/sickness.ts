// What is known about sick nodes, as plain data and as sentences. sick-nodes.ts writes it; the log, the metrics and
// `corosync-explain` read it. Clients read it as JSON, so fields may be added, but never change their meaning.

import { durationText } from '../../base/duration.js'
import type { FailureCause } from '../../engine/totem/events.js'
import { nodes } from './words.js'

export const SICK_REASONS = ['packet_loss', 'unresponsive', 'flapping', 'crash_loop'] as const
export type SickReason = (typeof SICK_REASONS)[number]

export interface Suspect {
  readonly nodeId: number
  /** Set if the fault may be at either end of the path from this node to `nodeId`. */
  readonly from?: number | undefined
}

export interface Sickness extends Suspect {
  readonly reason: SickReason
  /** The number of stalls, failures, crashes or lost tokens. */
  readonly count: number
  /** How long they have stalled the ring in all. */
  readonly stallMs: number
  /** The share of lost packets, from 0 to 1. */
  readonly loss?: number | undefined
  /** Set for a crash loop that no death notice proves. */
  readonly isGuess?: true | undefined
}

/** A node that must answer steadily for `waitMs` before it is readmitted. */
export interface KeptOutNode {
  readonly nodeId: number
  /** `stopped`: an administrator killed or removed it. `unknown` is for the local node, which is not told why. */
  readonly cause: FailureCause | 'crash_loop' | 'stopped' | 'unknown'
  readonly waitMs: number
  /** Set for a crash loop that no death notice proves. */
  readonly isGuess?: true | undefined
}

export interface SickReport {
  readonly localNodeId: number
  readonly sick: readonly Sickness[]
  readonly keptOut: readonly KeptOutNode[]
  /** The absent nodes that were removed as slow in the last minute, even those that have sent nothing since. */
  readonly removedAsSlow?: readonly number[]
}

const CAUSES: Readonly<Record<Exclude<KeptOutNode['cause'], 'crash_loop'>, string>> = {
  exited: 'its daemon crashed',
  refused: 'its daemon crashed, or a firewall rejected packets',
  restarted: 'its daemon restarted without leaving the ring',
  silent: 'its host stopped answering',
  timeout: 'it stopped answering',
  slow: 'it stalled the ring',
  stopped: 'an administrator stopped it',
  unknown: 'it has failed recently',
}

/** Describes a sickness, without a full stop. */
export function sicknessSentence(sickness: Sickness, localNodeId: number): string {
  const { stallMs } = sickness
  return `${symptom(sickness, localNodeId)}${stallMs < 1 ? '' : `; this has stalled the ring for ${durationText(stallMs)}`}`
}

function symptom({ nodeId, from, reason, count, loss = 0, isGuess }: Sickness, localNodeId: number): string {
  const who = subject(nodeId, localNodeId)
  const times = count === 1 ? 'once' : `${count} times`
  switch (reason) {
    case 'packet_loss':
      return `${from === undefined ? who : `the path from node ${from} to node ${nodeId}`} loses ${Math.round(100 * loss)} % of its packets`
    case 'unresponsive':
      if (from !== undefined)
        return `${who} did not respond to node ${from} ${times}: it pauses, or the network between them fails`
      if (nodeId === localNodeId) return `${who} lost contact with the other members ${times}: check its network`
      return `${who} stopped responding ${times}: its process pauses, or its network fails`
    case 'flapping':
      return `${who} is flapping: it has dropped out of the ring ${times}`
    case 'crash_loop':
      return isGuess
        ? `${who} ${crashLoop(isGuess)}: it has restarted without leaving the ring, or refused packets, ${times}`
        : `${who} ${crashLoop(isGuess)}: its daemon has stopped ${times} without leaving the ring`
  }
}

export function keptOutSentence(node: KeptOutNode, localNodeId: number): string {
  return `${subject(node.nodeId, localNodeId)} ${keptOutWords(node)}`
}

/** Why a configured node is absent, if a sickness explains it. The text follows the name of that node. */
export function sickAbsence({ sick, keptOut, localNodeId }: SickReport, nodeId: number): string | undefined {
  const kept = keptOut.find(node => node.nodeId === nodeId)
  if (kept !== undefined) return keptOutWords(kept)
  const loop = sick.find(one => one.nodeId === nodeId && one.reason === 'crash_loop')
  if (loop !== undefined) return `${crashLoop(loop.isGuess)}: see its log`
  const own = keptOut.find(node => node.nodeId === localNodeId)
  return own && `is not in this ring: this node ${keptOutWords(own)}`
}

/** Advice for a node that is kept out itself. The other nodes are running, so starting them is no remedy. */
export function keptOutAdvice({ keptOut, localNodeId }: SickReport): string | undefined {
  const own = keptOut.find(node => node.nodeId === localNodeId)
  return own && `this node ${keptOutWords(own)}; check its load and its network`
}

/** A warning if a reload would miss nodes that can rejoin without a restart, and so keep their old configuration. */
export function missedReloadWarning({ keptOut, removedAsSlow = [], localNodeId }: SickReport): string | undefined {
  const absent = [...new Set([...keptOut.map(({ nodeId }) => nodeId), ...removedAsSlow])].sort((a, b) => a - b)
  if (absent.length === 0) return undefined
  const missed = absent.includes(localNodeId)
    ? 'the other nodes, because this node is'
    : `${nodes(absent)}, which ${absent.length === 1 ? 'is' : 'are'}`
  return `The reload did not reach ${missed} kept out of the ring. Repeat it after the readmission.`
}

function keptOutWords({ cause, waitMs, isGuess }: KeptOutNode): string {
  const why = cause === 'crash_loop' ? `it ${crashLoop(isGuess)}` : CAUSES[cause]
  return `is kept out until it has answered steadily for ${durationText(waitMs)}, because ${why}`
}

/** A failing network can lose the leave message of a clean stop, and a firewall can refuse packets. */
function crashLoop(isGuess: true | undefined): string {
  return `is in a crash loop${isGuess ? ', or its network fails' : ''}`
}

function subject(nodeId: number, localNodeId: number): string {
  return `${nodes([nodeId])}${nodeId === localNodeId ? ' (this node)' : ''}`
}
