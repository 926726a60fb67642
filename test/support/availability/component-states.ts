// States of a component for the tests of the guard and of run records. Its start has left no process.

import type { ComponentCleanups } from '../../../src/failover/agent/components/component-cleanups.js'
import type { LocalState, Run } from '../../../src/failover/agent/state/component-state.js'

const RUN: Run = { workload: 'untracked', last: 'unverified', origin: 'service' }

export const STATES = {
  prepared: { is: 'prepared', run: { ...RUN, last: 'start' } },
  starting: { is: 'starting', run: { ...RUN, last: 'start' } },
  running: { is: 'running', run: RUN },
  held: { is: 'held', run: RUN, processes: 'none' },
  heldDaemon: { is: 'held', run: { ...RUN, workload: 'tracked' }, processes: 'running' },
  neverStarted: { is: 'failed', run: { ...RUN, workload: 'absent' } },
} as const satisfies Record<string, LocalState>

/** Ends a component's cleanup without running it. */
export function discard(cleanups: ComponentCleanups, dn: string): void {
  cleanups.apply(dn, { on: 'stop', mode: 'cleanup' })
  cleanups.apply(dn, { on: 'stop ended', result: 'cleared' })
}
