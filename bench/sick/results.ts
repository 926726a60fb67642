// The result of one trial of the sick-node benchmark, and the file that stores results as one line of JSON each.

import type { Losses } from './systems.js'

export interface Figures extends Losses {
  /** The length of the measurement. */
  readonly periodMs: number
  readonly stalledMs: number
  readonly longestMs: number
  /** The CPU utilisation of the whole machine during the measurement, from 0 to 1. */
  readonly busyShare: number
}

export interface TrialId {
  readonly system: string
  readonly fault: string
  readonly nodes: number
  readonly victim: number
}

export interface Result extends TrialId {
  /** A string is the reason why the trial failed. */
  readonly outcome: Figures | string
}

export function trialName({ system, fault, nodes, victim }: TrialId): string {
  return `${fault}.${system}.${victim}-of-${nodes}`
}

/** Throws for a line that is not a result. */
export function parseResults(text: string): Result[] {
  return text.split('\n').flatMap((line, i) => {
    if (line.trim() === '') return []
    try {
      return [checked(JSON.parse(line.trim()))]
    } catch (cause) {
      throw new Error(`line ${i + 1} is not the result of a trial`, { cause })
    }
  })
}

function checked(result: Result): Result {
  const { system, fault, nodes, victim, outcome } = result
  const numbers = [nodes, victim]
  if (typeof outcome !== 'string')
    numbers.push(outcome.periodMs, outcome.stalledMs, outcome.longestMs, outcome.busyShare)
  if (typeof system === 'string' && typeof fault === 'string' && numbers.every(Number.isFinite)) return result
  throw new TypeError('a field is missing or has the wrong type')
}
