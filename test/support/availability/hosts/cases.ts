// The cases of the campaign, and their names, such as `daemon/fence/copy-n2,during,swap-n3/n2:ok,fail,hang`: the type,
// the fencing, the events, and the outcomes of start, stop and monitor on one node.

import { Prng } from '../../../../src/sim/prng.js'
import { type ComponentType, FENCINGS, type Fencing, hasKey, TYPES, type TypeName } from './component-types.js'
import { type ClusterEvent, EVENTS, type EventName } from './events.js'
import { NAMED_CASES } from './named-cases.js'
import { type Action, OUTCOMES, type Outcomes } from './workload.js'

/** When the second event happens, relative to the reaction to the first. `at-start`: during its start command. */
const TIMINGS = ['before', 'during', 'at-start', 'after'] as const
const ALL_OK = 'n1:ok,ok,ok'

export interface Case {
  readonly type: ComponentType
  readonly fencing: Fencing
  readonly first: EventName
  readonly second?: { readonly timing: (typeof TIMINGS)[number]; readonly event: EventName }
  readonly nodeId: number
  readonly outcomes: Outcomes
}

function namesOf<Name extends string>(table: Readonly<Record<Name, unknown>>): readonly Name[] {
  return Object.keys(table) as Name[]
}

function oneOf<Word extends string>(words: readonly Word[], word: string | undefined): Word {
  if (!words.includes(word as Word)) throw new Error(`'${word ?? ''}' is not one of: ${words.join(' ')}`)
  return word as Word
}

export function parseCase(name: string): Case {
  const [type, fencing, events = '', outcomes = ALL_OK] = name.split('/')
  const [first, timing, second] = events.split(',')
  const [node, start, stop, monitor] = outcomes.split(/[:,]/)
  return {
    type: TYPES[oneOf(namesOf(TYPES), type)],
    fencing: oneOf(namesOf(FENCINGS), fencing),
    first: oneOf(namesOf(EVENTS), first),
    ...(timing !== undefined && { second: { timing: oneOf(TIMINGS, timing), event: oneOf(namesOf(EVENTS), second) } }),
    nodeId: Number(oneOf(['n1', 'n2'], node)[1]),
    outcomes: {
      start: oneOf(OUTCOMES.start, start),
      stop: oneOf(OUTCOMES.stop, stop),
      monitor: oneOf(OUTCOMES.monitor, monitor),
    },
  }
}

function possibleOutcomes(type: ComponentType, action: Action): readonly string[] {
  if (type.keys.length === 0) return action === 'monitor' ? ['ok'] : ['ok', 'fail']
  const isAbsent =
    action === 'monitor'
      ? type.monitor === 'none'
      : action === 'stop' && hasKey(type, 'run') && !hasKey(type, 'cleanup')
  return isAbsent ? ['ok'] : OUTCOMES[action]
}

function outcomesOf(type: ComponentType): readonly string[] {
  const triples = possibleOutcomes(type, 'start').flatMap(start =>
    possibleOutcomes(type, 'stop').flatMap(stop =>
      possibleOutcomes(type, 'monitor').map(monitor => `${start},${stop},${monitor}`),
    ),
  )
  return [ALL_OK, ...triples.slice(1).flatMap(triple => [`n1:${triple}`, `n2:${triple}`])]
}

function eventsOf(type: ComponentType, earlier?: EventName): readonly EventName[] {
  return namesOf(EVENTS).filter(name => {
    const { appliesTo, follows }: ClusterEvent = EVENTS[name]
    return (appliesTo?.(type) ?? true) && (follows?.test(earlier ?? '') ?? true)
  })
}

/** Omits `during` if the event causes no start or stop, and `before` if it causes them at once. */
function timingsOf(first: EventName): readonly string[] {
  if (/^(crash|engine|power)-n1$/.test(first)) return TIMINGS
  if (first === 'swap-n2') return ['during', 'at-start', 'after']
  if (/^(maintenance|upgrade)/.test(first)) return ['after']
  if (/^(power|partition|kill-agent|leave)-n2$|^kill-both/.test(first)) return ['before', 'after']
  return /^(swap|restart|load|lock$|adopt|leave|kill)/.test(first) ? ['during', 'after'] : ['before', 'during', 'after']
}

/** Each event and each ordered pair, for each type. A pair has one history for each timing. */
function* scenarios(): Generator<{ name: TypeName; histories: readonly string[]; outcomes: readonly string[] }> {
  for (const name of namesOf(TYPES)) {
    const type = TYPES[name]
    const outcomes = outcomesOf(type)
    for (const first of eventsOf(type)) {
      yield { name, outcomes, histories: [first] }
      for (const second of eventsOf(type, first)) {
        yield { name, outcomes, histories: timingsOf(first).map(timing => `${first},${timing},${second}`) }
      }
    }
  }
}

/** The product of all dimensions. */
export function* allCases(): Generator<string> {
  for (const { name, histories, outcomes } of scenarios()) {
    for (const fencing of namesOf(FENCINGS)) {
      for (const history of histories) yield* outcomes.map(outcome => `${name}/${fencing}/${history}/${outcome}`)
    }
  }
}

/**
 * For each type: each event with all outcomes of stop and monitor together, and of start alone, on the node that it
 * concerns; and each pair with each timing, under different fencings. The seed draws the other dimensions.
 */
export function* coveringCases(seed: number): Generator<string> {
  yield* Object.values(NAMED_CASES).map(({ name }) => name)
  const prng = new Prng(seed, 'cases')
  const fencings = namesOf(FENCINGS)
  for (const { name, histories, outcomes } of scenarios()) {
    const common = outcomes.filter(each => /:ok|ok,ok$/.test(each))
    // A broken start or monitor often ends a history early, so most draws leave them intact.
    const pools = [outcomes, common, outcomes.filter(each => /:ok.*ok$/.test(each))]
    const node = /n2|copy|move/.test(histories[0]!) ? 'n2' : 'n1'
    const tails = !histories[0]!.includes(',')
      ? common
          .filter(outcome => outcome === ALL_OK || outcome.startsWith(node))
          .map(outcome => `${histories[0]}/${outcome}`)
      : histories.map(history => `${history}/${prng.pick(prng.pick(pools))}`)
    const offset = prng.int(fencings.length)
    yield* tails.map((tail, i) => `${name}/${fencings[(offset + i) % fencings.length]}/${tail}`)
  }
}

/** Every `count`th case, from the one at `index`. */
export function* shareOf(cases: Iterable<string>, index: number, count: number, pattern = /./): Generator<string> {
  let position = 0
  for (const name of cases) if (pattern.test(name) && position++ % count === index) yield name
}
