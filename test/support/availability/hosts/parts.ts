// The parts of the campaign. Each lists scenarios (a type, a site and events), and says which outcomes search.ts tries.

import { Prng } from '../../../../src/sim/prng.js'
import { drawLevel, nameOf, namesOf, TIMINGS } from './cases.js'
import { type ComponentType, TYPES, type TypeName } from './component-types.js'
import { type ClusterEvent, EVENTS, type EventName } from './events.js'
import { longHistories } from './long-histories.js'
import { NAMED_CASES } from './named-cases.js'
import { ACTIONS, type Command, FAULTY_NODES, type Plan, SHARED_COMMANDS } from './outcomes.js'
import { failuresOf, type Together } from './search.js'
import { SITES, type Site, type SiteName } from './sites.js'

interface Part {
  readonly together: Together
  /** With `none`, each is the name of one case. */
  scenarios(seed: number): Iterable<string>
}

/** One for each type of the manual. The others vary the monitor, the workload, or the neighbours in amf.conf. */
const BASIC_TYPES: readonly TypeName[] = ['run-monitor', 'container', 'address', 'ocf', 'systemd']
const BASIC_SITES: readonly SiteName[] = ['none', 'undeclared', 'fence']

function eventsOf(type: ComponentType, site: Site, earlier?: EventName): readonly EventName[] {
  return namesOf(EVENTS).filter(name => {
    const { appliesTo, follows, isLate }: ClusterEvent = EVENTS[name]
    return !isLate && (appliesTo?.(type, site) ?? true) && (follows?.test(earlier ?? '') ?? true)
  })
}

/** Omits `during` if the event causes no start or stop, and `before` if it causes them at once. */
function timingsOf(first: EventName): readonly string[] {
  if (/^(crash|engine|engine-crash|power)-n1$/.test(first)) return TIMINGS
  if (first === 'swap-n2') return ['during', 'at-start', 'after']
  if (/^(maintenance|upgrade|hand-restart|helper)/.test(first)) return ['after']
  if (/^(power|partition|kill-agent|leave)-n2$|^kill-both/.test(first)) return ['before', 'after']
  const isImmediate = /^(swap|restart|load|rename|add-address|lock$|adopt|leave|kill)/.test(first)
  return isImmediate ? ['during', 'after'] : ['before', 'during', 'after']
}

/** The second event interrupts the reaction to the first, unless there is none, or it needs the result. */
function mainTimingOf(first: EventName, second: EventName): readonly string[] {
  return [timingsOf(first).includes('during') && !('follows' in EVENTS[second]) ? 'during' : 'after']
}

function pairsOf(type: ComponentType, site: Site, timings = mainTimingOf): readonly string[] {
  return eventsOf(type, site).flatMap(first =>
    eventsOf(type, site, first).flatMap(second => timings(first, second).map(when => `${first},${when},${second}`)),
  )
}

function simplePairsOf(type: ComponentType, site: Site): readonly string[] {
  const isCompound = (word: string): boolean => 'isCompound' in (EVENTS[word as EventName] ?? {})
  return pairsOf(type, site).filter(pair => !pair.split(',').some(isCompound))
}

function allHistories(type: ComponentType, site: Site): readonly string[] {
  return [...eventsOf(type, site), ...pairsOf(type, site, timingsOf)]
}

function* product(
  types: readonly TypeName[],
  sites: readonly SiteName[],
  historiesOf: (type: ComponentType, site: Site) => readonly string[],
): Generator<string> {
  for (const type of types)
    for (const site of sites) yield* historiesOf(TYPES[type], SITES[site]).map(events => `${type}/${site}/${events}`)
}

/** A broken start or monitor often ends a history early, so most draws leave them intact. */
function drawOutcomes(prng: Prng, type: ComponentType): Plan {
  const node = prng.pick(FAULTY_NODES)
  const actions = prng.pick([ACTIONS, ['stop', 'monitor'], ['stop']] as const)
  const commands: Command[] = actions.map(action => `${node} ${action}` as const)
  for (const command of SHARED_COMMANDS) if (prng.chance(0.3)) commands.push(command)
  return Object.fromEntries(commands.map(command => [command, prng.pick(['ok', ...failuresOf(type, command)])]))
}

/** Each event and each pair with each timing, for each type. The seed draws the site and the outcomes. */
function* sample(seed: number): Generator<string> {
  yield* Object.values(NAMED_CASES).map(({ name }) => name)
  const prng = new Prng(seed, 'cases')
  for (const name of namesOf(TYPES)) {
    const type = TYPES[name]
    const sitesOf = new Map<string, readonly SiteName[]>()
    for (const site of namesOf(SITES))
      for (const events of allHistories(type, SITES[site])) sitesOf.set(events, [...(sitesOf.get(events) ?? []), site])
    for (const [events, sites] of sitesOf)
      yield nameOf(`${name}/${prng.pick(sites)}${drawLevel(prng)}/${events}`, drawOutcomes(prng, type))
  }
}

export const PARTS = {
  pairs: { together: 'none', scenarios: () => product(BASIC_TYPES, BASIC_SITES, pairsOf) },
  outcomes: { together: 'node', scenarios: () => product(BASIC_TYPES, BASIC_SITES, eventsOf) },
  sample: { together: 'none', scenarios: sample },
  long: { together: 'none', scenarios: longHistories },
  'pair-outcomes': { together: 'one', scenarios: () => product(BASIC_TYPES, BASIC_SITES, simplePairsOf) },
  all: { together: 'node', scenarios: () => product(namesOf(TYPES), namesOf(SITES), allHistories) },
} as const satisfies Record<string, Part>

/** Every `count`th scenario, from the one at `index`. */
export function* shareOf(scenarios: Iterable<string>, index: number, count: number, pattern = /./): Generator<string> {
  let position = 0
  for (const name of scenarios) if (pattern.test(name) && position++ % count === index) yield name
}
