// The gaps that a client sees without fencing, where the manager waits only as long as safety needs. In: the median gap
// of each side and fault. Out: the sides and faults to run, and their table.

import { figureTable } from '../page.js'
import { type StartManager, startWithDefaultTimers } from './managers.js'

const SLOW_SERVICE = `service = slow {
  nodes = n1 n2 n3
  component = job {
    run = /bin/sleep infinity
    cleanup = /bin/true
    stop_timeout = 60000
  }
}
`

/** Runs the guide's service with default timers, beside one whose stop may take a minute. */
export const startBesideSlowService: StartManager = site => {
  site.describe(SLOW_SERVICE)
  return startWithDefaultTimers(site)
}

const ROWS = [
  ['the daemon is killed', 'defaults', 'unfenced, defaults', 'corosync is killed'],
  ['a partition', 'defaults', 'unfenced, defaults', 'the host is partitioned'],
  ['a partition, beside a slow service', 'defaults', 'beside a slow service', 'the host is partitioned'],
  ['a power loss', 'defaults', 'unfenced, defaults', 'the host loses power'],
  ['a power loss, beside a slow service', 'defaults', 'beside a slow service', 'the host loses power'],
  ['a power loss', 'tuned', 'unfenced', 'the host loses power'],
] as const

type Run = readonly [side: (typeof ROWS)[number][2], fault: (typeof ROWS)[number][3]]

export const WAIT_RUNS: readonly Run[] = ROWS.map(([, , side, fault]) => [side, fault])

/** `gapOf`: the text of a cell, in seconds. */
export function waitTable(gapOf: (...run: Run) => string): string {
  return figureTable(
    ['fault', 'timers', 'gap, s'],
    ROWS.map(([title, timers, side, fault]) => [title, timers, gapOf(side, fault)]),
  )
}
