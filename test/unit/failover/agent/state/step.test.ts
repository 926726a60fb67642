// The table of states in the reference lists exactly the transitions of the state machine.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import {
  type ComponentEvent,
  type LocalState,
  type Policy,
  UNPROBED,
} from '../../../../../src/failover/agent/state/component-state.js'
import { step } from '../../../../../src/failover/agent/state/step.js'

const PAGE = new URL('../../../../../../spec/failover.md', import.meta.url)
const BOTH = [false, true]
const OUTCOMES = [0, 1, 7, 127, undefined]
const FIELDS: Record<ComponentEvent['on'], Record<string, readonly unknown[]>> = {
  probed: {
    outcome: OUTCOMES,
    attempt: [3],
    occasion: ['required', 'periodic'],
    othersBefore: ['active', 'blocked'],
    othersAfter: ['idle'],
    mayStop: [true],
  },
  start: { leavesProcesses: BOTH },
  spawned: {},
  'start exited': { result: ['succeeded', 'failed', 'refused'], hasProcesses: BOTH },
  started: { hasProcesses: BOTH },
  checked: { isHealthy: BOTH, hasProcesses: BOTH },
  hold: { hasProcesses: BOTH },
  resume: { hasProcesses: BOTH },
  inherited: { hasProcesses: BOTH },
  stop: { mode: ['planned', 'cleanup', 'repair'] },
  'stop succeeded': {},
  'stop ended': { result: ['succeeded', 'failed', 'signalled', 'timeout', 'survived', 'cleared'] },
  monitored: { outcome: OUTCOMES, isLate: BOTH },
}
const EVENTS = Object.entries(FIELDS).flatMap(([on, fields]) =>
  Object.entries(fields).reduce(
    (events, [key, values]) => events.flatMap(event => values.map(value => ({ ...event, [key]: value }))),
    [{ on }],
  ),
) as ComponentEvent[]
const MONITORS: Policy['monitor'][] = [
  { kind: 'plain' },
  { kind: 'agent', stoppedCodes: [7] },
  { kind: 'address', stoppedCodes: [7] },
]

function transitionsOf(policy: Policy): string[] {
  const found = new Set<string>()
  const states = new Map<string, LocalState>([['', UNPROBED]])
  for (const state of states.values()) {
    for (const event of EVENTS) {
      const next = step(state, event, policy).state
      if (next !== state) states.set(JSON.stringify(next), next)
      if (next.is !== state.is) found.add(`${state.is}, ${event.on}: ${next.is}`)
    }
  }
  return [...found]
}

function documentedTransitions(): string[] {
  const table = readFileSync(PAGE, 'utf8').split('| entered by |')[1]!.split('\n\n')[0]!
  const rows = [...table.matchAll(/^\| `(\w+)` \|.*\| (.*) \|$/gm)]
  const states = rows.map(([, state]) => state!)
  const namesIn = (text: string) => [
    ...Array.from(text.matchAll(/`(.*?)`/g), ([, name]) => name),
    ...(text.includes('recorded states') ? states.slice(states.indexOf('prepared')) : []),
  ]
  return rows.flatMap(([, to, cell]) =>
    cell!.split('; ').flatMap(entry => {
      const [events, sources] = entry.split(' in ').map(namesIn)
      return sources!.filter(from => from !== to).flatMap(from => events!.map(event => `${from}, ${event}: ${to}`))
    }),
  )
}

it("the specification's table of component states lists exactly the transitions of the state machine", () => {
  const actual = new Set(MONITORS.flatMap(monitor => transitionsOf({ monitor, command: 'stop' })))
  assert.deepEqual(documentedTransitions().sort(), [...actual].sort())
})

it('does not track the new processes at once if it restarts an untracked workload after maintenance mode', () => {
  const policy = { monitor: { kind: 'plain' }, command: 'stop' } as Policy
  const held: LocalState = {
    is: 'held',
    processes: 'none',
    run: { workload: 'untracked', last: 'healthy', origin: 'service' },
  }
  const events: ComponentEvent[] = [
    { on: 'resume', hasProcesses: false, isRetried: true },
    { on: 'start', leavesProcesses: false },
    { on: 'start exited', result: 'succeeded', hasProcesses: true },
    { on: 'started', hasProcesses: true },
  ]
  const state = events.reduce<LocalState>((before, event) => step(before, event, policy).state, held)
  assert.deepEqual(state, { is: 'running', run: { workload: 'untracked', last: 'healthy', origin: 'service' } })
})

// The search does not reach the following transitions; see `BEYOND_SEARCH` in its mutations.ts.
const PLAIN = { monitor: { kind: 'plain' }, command: 'stop' } as Policy

it('expects no restart of a component whose maintenance mode has ended without its node', () => {
  const run = { workload: 'tracked', last: 'healthy', origin: 'service' } as const
  const { state } = step(
    { is: 'held', processes: 'none', run },
    { on: 'resume', hasProcesses: false, cannotRestart: true },
    PLAIN,
  )
  assert.deepEqual(state, { is: 'running', run: { workload: 'untracked', last: 'unverified', origin: 'service' } })
})

it('counts a copy as the service once it is started in place', () => {
  const copy = { state: 'running', evidence: '', certainty: 'confirmed', stop: 'none' } as const
  const run = { workload: 'untracked', last: 'unverified', origin: 'copy', copy } as const
  const { state } = step({ is: 'doubt', run, cause: 'inconclusive' }, { on: 'start', leavesProcesses: false }, PLAIN)
  assert.deepEqual(state, { is: 'restarting', run: { workload: 'untracked', last: 'start', origin: 'service' } })
})

it('does not confirm a stored report without a certainty if its monitor may have reached the active node', () => {
  const reported = { state: 'running', evidence: 'its monitor succeeds' } as const
  const probe = { on: 'probed', outcome: 0, attempt: 1, occasion: 'periodic', mayStop: false, reported } as const
  const { state } = step(UNPROBED, { ...probe, othersBefore: 'active', othersAfter: 'active' }, PLAIN)
  assert.equal(state.is === 'copy' && state.copy.certainty, 'remote')
})
