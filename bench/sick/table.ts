// The tables and regression limits of the sick-node benchmark. In: the results of any subset of the trials. Out:
// Markdown with the worst figures of each cell, and the limits that a result exceeds.

import { isLater, stallsLonger } from '../comparison/verdict.js'
import { figureTable } from '../page.js'
import { SICK_FAULTS, type SickFault } from './faults.js'
import type { Figures, Result } from './results.js'
import { SYSTEMS, type System } from './systems.js'
import { STALL_MS } from './writer.js'

interface Limits {
  readonly stalledPercent?: number
  readonly longestMs?: number
  readonly membersLost?: number
}

function limitsOf({ name, kind }: SickFault, hasKey: boolean): Limits | 'as C' {
  if (name === 'loss-30') return { stalledPercent: hasKey ? 5 : 20 }
  if (kind === 'loss') return hasKey ? { stalledPercent: 2 } : { stalledPercent: 2, membersLost: 0 }
  if (!hasKey) return 'as C'
  return kind === 'recurring' ? { stalledPercent: 5 } : { longestMs: 400 }
}

const CAPTIONS: Readonly<Record<System['write'], string>> = {
  message: "**Messages in agreed order**, from `cpg_mcast_joined` until the sender's own delivery:",
  commit: '**Writes to a key**, until a majority has stored them:',
}

const stalledPercent = ({ stalledMs, periodMs }: Figures): number => (100 * stalledMs) / periodMs

function figuresOf(results: readonly Result[]): Figures[] {
  return results.flatMap(({ outcome }) => (typeof outcome === 'string' ? [] : [outcome]))
}

function inCell(all: readonly Result[], system: string, fault: string, nodes: number): Result[] {
  return all.filter(result => result.system === system && result.fault === fault && result.nodes === nodes)
}

/** The goals that a result misses. A goal relative to C applies to daemons, once `all` has C's result in that row. */
export function misses(result: Result, all: readonly Result[]): string[] {
  const { outcome } = result
  if (typeof outcome === 'string') return [`failed: ${outcome}`]
  const system = SYSTEMS.find(({ name }) => name === result.system)
  const fault = SICK_FAULTS.find(({ name }) => name === result.fault)
  if (system?.goals === undefined || fault === undefined) return []
  const limits = limitsOf(fault, system.goals === 'key')
  const found = outcome.noQuorumMs ? ['the writer lost quorum'] : []
  if (limits === 'as C') {
    const ofC = system.write === 'message' ? figuresOf(inCell(all, 'c', fault.name, result.nodes)) : []
    const isWorse = (c: Figures): boolean =>
      fault.kind === 'recurring'
        ? stallsLonger(outcome.stalledMs, c.stalledMs)
        : isLater(outcome.longestMs, c.longestMs)
    if (ofC.length > 0 && ofC.every(isWorse)) found.push('worse than C')
    return found
  }
  if (stalledPercent(outcome) > (limits.stalledPercent ?? Infinity)) found.push(`above ${limits.stalledPercent} %`)
  if (outcome.longestMs > (limits.longestMs ?? Infinity)) found.push(`above ${limits.longestMs} ms`)
  if ((outcome.membersLost ?? 0) > (limits.membersLost ?? Infinity)) found.push('a member was lost')
  return found
}

/** The worst of each figure among results for one fault. */
export function summary(results: readonly Result[]): string {
  const figures = figuresOf(results)
  if (results.length === 0) return 'not measured'
  if (figures.length < results.length) return 'failed'
  const worst = (read: (figures: Figures) => number | undefined, digits: number, unit = ''): string => {
    const values = figures.flatMap(each => read(each) ?? [])
    return values.length === 0 ? '-' : `${Math.max(...values).toFixed(digits)}${unit}`
  }
  // Such a trial ends when writes resume, so a share of its time would mean nothing.
  const isFailure = SICK_FAULTS.some(({ name, kind }) => name === results[0]?.fault && kind === 'failure')
  return [
    isFailure ? '-' : worst(stalledPercent, 1, ' %'),
    worst(({ longestMs }) => longestMs, 0, ' ms'),
    worst(({ membersLost }) => membersLost, 0),
  ].join(' / ')
}

function table(systems: readonly System[], all: readonly Result[]): string | undefined {
  const sizes = [...new Set(all.map(({ nodes }) => nodes))].sort((a, b) => a - b)
  const rows = SICK_FAULTS.flatMap(fault =>
    sizes.flatMap(nodes => {
      const cells = systems.map(system => inCell(all, system.name, fault.name, nodes))
      return cells.flat().length === 0 ? [] : [[`\`${fault.name}\`, ${nodes} nodes`, ...cells.map(summary)]]
    }),
  )
  return rows.length === 0 ? undefined : figureTable(['fault', ...systems.map(({ title }) => title)], rows)
}

export function sickTables(all: readonly Result[]): string {
  const legend = `Each cell has the share of time in writes longer than ${STALL_MS} ms / the longest write / members lost.`
  const tables = Object.entries(CAPTIONS).flatMap(([write, caption]) => {
    const systems = SYSTEMS.filter(system => system.write === write)
    const text = table(systems, all)
    return text === undefined ? [] : [caption, text]
  })
  return [legend, ...tables].join('\n\n')
}
