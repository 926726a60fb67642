// Records the decisions of all consensus cores of a build as text. A decision is a line with one input, and indented
// lines with what follows from it: calls of the storage, outputs, the message to send, and the reason for blocking.
// It names only the core's boundary, so that it fits builds whose internals differ.

import { createHash } from 'node:crypto'
import type { ConsensusCore } from '../../../../src/replication/consensus/core.js'

type Methods = Record<string, ((...args: unknown[]) => unknown) | undefined>

export interface Comparison {
  readonly decisions: number
  /** What the decisions have covered. */
  readonly summary: string
  readonly difference: string | undefined
}

/** The effects of all other inputs are recorded too, as part of the decision before them. */
const INPUTS =
  'resume membershipChanged ringChanged deliver take repliesTimedOut setQuorate promiseStored stored'.split(' ')
const STORAGE = 'promise append committed markDiverged markCompared keepReplaced startImage'.split(' ')
export const OUTPUTS = (
  'founded committed refused resultLost snapshot tooLarge unfit restore receive load levelChanged lost droppedBatch ' +
  'differed conflicted leaderTimedOut refusedOlder halted violated'
).split(' ')
const SHOWN_BYTES = 1024
const SHOWN_LINES = 40

const observed = new WeakSet<object>()
let lines: string[] = []
let depth = 0

/** Ignores the order of properties, undefined ones, stack traces, and the internals of class instances. */
export function textOf(value: unknown): string {
  if (typeof value === 'string') return value.split('\n    at ')[0]!
  if (typeof value === 'function') return 'function'
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return `[${value.map(textOf).join()}]`
  if (value instanceof Error) return value.message
  if (value instanceof Uint8Array) {
    if (value.length > SHOWN_BYTES) return `sha1 ${createHash('sha1').update(value).digest('hex')}`
    return Buffer.from(value.buffer, value.byteOffset, value.length).toString('hex')
  }
  if (value.constructor !== Object) return 'nodeId' in value ? `node ${value.nodeId}` : 'object'
  let text = ''
  for (const key of Object.keys(value).sort()) {
    const field = value[key as keyof object]
    if (field !== undefined) text += ` ${key}:${textOf(field)}`
  }
  return `{${text} }`
}

export function note(name: string, ...values: readonly unknown[]): void {
  lines.push(`  ${name} ${textOf(values)}`)
}

/** Returns the lines since the last call. */
export function takeTrace(): readonly string[] {
  const taken = lines
  lines = []
  return taken
}

function observeCalls(target: object | undefined, label: string, names: readonly string[]): void {
  if (target === undefined || observed.has(target)) return
  observed.add(target)
  const methods = target as Methods
  for (const name of names) {
    const method = methods[name]
    if (method === undefined) continue
    methods[name] = (...args) => {
      note(label + name, ...args)
      const result = method.apply(target, args)
      if (name !== 'startImage') return result
      return (image: unknown) => {
        note('image', image)
        ;(result as (image: unknown) => void)(image)
      }
    }
  }
}

export function observeCores(prototype: object): void {
  if (observed.has(prototype)) return
  observed.add(prototype)
  const methods = prototype as Methods
  for (const name of INPUTS) {
    const method = methods[name]!
    methods[name] = function (this: ConsensusCore, ...args) {
      if (depth > 0) return method.apply(this, args)
      const { self, output, storage } = this.options
      observeCalls(output, '', OUTPUTS)
      observeCalls(storage, 'storage.', STORAGE)
      const start = lines.push(`${self.nodeId}:${self.pid} ${name} ${textOf(args)}`)
      depth++
      try {
        const result = method.apply(this, args)
        if (result !== undefined) note('sends', result)
        // How often a replica polls for messages is no decision.
        else if (name === 'take' && lines.length === start) return void lines.pop()
        if (name !== 'take' && this.blockingReason !== undefined) note('blocked', this.blockingReason)
        return result
      } finally {
        depth--
      }
    }
  }
}

const isInput = (line: string): boolean => !line.startsWith(' ')

export function decisionsIn(trace: readonly string[]): number {
  return trace.filter(isInput).length
}

/** The first decision that differs, after those that lead to it. */
export function differenceOf(ours: readonly string[], theirs: readonly string[]): string | undefined {
  const found = ours.findIndex((line, i) => line !== theirs[i])
  if (found < 0 && ours.length === theirs.length) return undefined
  const at = found < 0 ? ours.length : found
  const start = Math.max(0, ours.slice(0, at).findLastIndex(isInput))
  const resultOf = (trace: readonly string[]): readonly string[] => {
    const end = trace.findIndex((line, i) => i > at && isInput(line))
    return trace.slice(start, end < 0 ? undefined : end)
  }
  const before = ours.slice(Math.max(0, start - SHOWN_LINES), start)
  return [...before, '--- this build:', ...resultOf(ours), '--- the other build:', ...resultOf(theirs)].join('\n')
}
