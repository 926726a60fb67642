// The trace of a run, in two forms: a hash of all events, which identifies the run, and optionally a readable story.
// Input: the hosts' events in order. Must not depend on the checkers.

import type { Violation } from './checker/model.js'

export function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash >>> 0
}

/** A running hash of numbers, made of two independent 32-bit halves. */
export class TraceHash {
  #a = 0x243f6a88
  #b = 0x85a308d3
  count = 0

  add(value: number): void {
    this.count++
    this.#a = Math.imul(this.#a ^ value, 0x9e3779b1)
    this.#a ^= this.#a >>> 15
    this.#b = Math.imul(((this.#b << 5) | (this.#b >>> 27)) ^ value, 0x85ebca6b)
  }

  /** Adds a virtual time, with nanosecond resolution. */
  addTime(now: number): void {
    this.add(Math.floor(now * 1e6) | 0)
    this.add(Math.floor(now / 1000) | 0)
  }

  addText(text: string): void {
    this.add(hashText(text))
  }

  digest(): string {
    return `${(this.#a >>> 0).toString(16).padStart(8, '0')}${(this.#b >>> 0).toString(16).padStart(8, '0')}`
  }
}

/** Receives the readable story line by line. `nodeId` is 0 for the simulator itself. */
export type StoryTeller = (now: number, nodeId: number, text: string) => void

export function formatStoryLine(now: number, nodeId: number, text: string): string {
  const who = nodeId === 0 ? 'lab' : `node ${nodeId}`
  return `${(now / 1000).toFixed(6).padStart(11)}  ${who.padEnd(15)} ${text}`
}

/** Summarises a run's outcome in one line, with the seed that reproduces it. */
export function formatFailure(result: {
  readonly seed: number
  readonly violations: readonly Violation[]
  /** False if the run did not converge and was not required to. */
  readonly settled?: boolean
}): string {
  const first = result.violations[0]
  if (first === undefined) {
    return `seed ${result.seed} passed${result.settled === false ? ', but did not settle, which the scenario does not require' : ''}`
  }
  const where = `${(first.time / 1000).toFixed(6)} s${first.nodeId === 0 ? '' : ` node ${first.nodeId}`}`
  return `seed ${result.seed} ${first.property} at ${where}: ${first.text}`
}
