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
