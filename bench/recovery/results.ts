// The results of the recovery benchmark, and their table. A later trial replaces an earlier one in the same cell.

import { markdownTable } from '../page.js'
import { SCENARIOS } from './scenarios.js'
import { SERVICES } from './services.js'

export interface Outcome {
  /** The total time without replies, including any wait for the operator. */
  readonly outageMs: number
  readonly isServing: boolean
  /** The running hosts that a fence agent has powered off. */
  readonly resets: readonly number[]
  readonly actions: readonly string[]
  readonly hadTwoCopies: boolean
  /** The nodes that have had the address, in order. */
  readonly route: readonly number[]
}

export interface Trial {
  readonly manager: string
  readonly service: string
  readonly scenario: string
}

export type Result = Trial & (Outcome | { readonly error: string })

/** The rows of the summary, by scenario. */
const FAULT_TITLES: Readonly<Record<string, string>> = {
  crash: 'a crash',
  hang: 'a hang',
  typo: 'a power loss, and a typo on the first standby',
  'late-disk': 'the data arrives 15 s after the first start',
  'hand-restart': 'a restart by hand, and later a hang',
  maintenance: 'maintenance mode, and later a crash and a typo',
  reboot: 'a reboot',
  'power-loss': 'a power loss',
}
const MANAGER_TITLES: Readonly<Record<string, string>> = { current: 'ours', pacemaker: 'Pacemaker' }

function counted({ length }: readonly unknown[], noun: string): string | false {
  return length > 0 && `${length} ${noun}${length > 1 ? 's' : ''}`
}

export function cellOf(result: Result | undefined): string {
  if (result === undefined) return ''
  if ('error' in result) return 'invalid trial'
  const parts = [
    result.isServing ? `${(result.outageMs / 1000).toFixed(1)} s` : 'stays down',
    counted(result.resets, 'reset'),
    counted(result.actions, 'action'),
    result.hadTwoCopies && '**two copies**',
  ]
  return parts.filter(Boolean).join(', ')
}

export function tableOf(results: readonly Result[]): string {
  const managers = [...new Set(results.map(({ manager }) => manager))].sort()
  const rows = Object.keys(SCENARIOS).flatMap(scenario =>
    Object.keys(SERVICES).flatMap(service => {
      const row = results.filter(each => each.scenario === scenario && each.service === service)
      const cells = managers.map(manager => cellOf(row.findLast(each => each.manager === manager)))
      return row.length > 0 ? [[scenario, service, ...cells]] : []
    }),
  )
  return markdownTable(['scenario', 'service', ...managers], rows)
}

/** The range of the outages in whole seconds, and the totals of the trials. */
function summaryCell(outcomes: readonly Outcome[]): string {
  const seconds = outcomes.filter(each => each.isServing).map(({ outageMs }) => Math.round(outageMs / 1000))
  const range = [...new Set([Math.min(...seconds), Math.max(...seconds)])].join(' to ')
  const occurrences = (what: string, { length }: readonly Outcome[]): string | false =>
    length > 0 && `${what} ${['once', 'twice'][length - 1] ?? `${length} times`}`
  const resets = outcomes.flatMap(each => each.resets)
  const actions = outcomes.flatMap(each => each.actions)
  const down = outcomes.filter(each => !each.isServing)
  const doubled = outcomes.filter(each => each.hadTwoCopies)
  const parts = [
    seconds.length > 0 && `${range} s`,
    occurrences('stays down', down),
    counted(resets, 'reset'),
    counted(actions, 'action'),
    occurrences('**two copies**', doubled),
  ]
  return parts.filter(Boolean).join(', ')
}

/** The table of the performance page, in which each cell covers all services. Throws if a trial was invalid. */
export function summaryOf(results: readonly Result[]): string {
  const valid = results.map(result => {
    if (!('error' in result)) return result
    throw new Error(`the trial '${result.manager} ${result.service} ${result.scenario}' was invalid`)
  })
  const managers = [...new Set(valid.map(({ manager }) => manager))].sort()
  const rows = Object.keys(SCENARIOS).flatMap(scenario => {
    const row = valid.filter(each => each.scenario === scenario)
    const cells = managers.map(manager => summaryCell(row.filter(each => each.manager === manager)))
    return row.length > 0 ? [[FAULT_TITLES[scenario] ?? scenario, ...cells]] : []
  })
  return markdownTable(['fault', ...managers.map(manager => MANAGER_TITLES[manager] ?? manager)], rows)
}
