// The names of cases, such as `daemon/fence/copy-n2,during,swap-n3/n2:ok,fail,hang/fence:hang`: the type, the site, the
// events, the outcomes of start, stop and monitor on a node, and those of the fence agent and of commits. A site such
// as `fence@8` begins at that feature level.

import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import type { Prng } from '../../../../src/sim/prng.js'
import { type ComponentType, TYPES } from './component-types.js'
import { EVENTS, type EventName } from './events.js'
import { ACTIONS, FAULTY_NODES, OUTCOMES, type Outcome, type Plan, SHARED_COMMANDS } from './outcomes.js'
import { SITES, type Site } from './sites.js'

/** When an event happens, relative to the reaction to the one before. `at-start`: during its start command. */
export const TIMINGS = ['before', 'during', 'at-start', 'after'] as const

export interface Case {
  readonly type: ComponentType
  readonly site: Site
  readonly level: number
  readonly first: EventName
  readonly later: readonly { readonly timing: (typeof TIMINGS)[number]; readonly event: EventName }[]
  readonly outcomes: Plan
}

/** The suffix of the site in a random case. Most run at the current level. */
export function drawLevel(prng: Prng): string {
  return prng.chance(0.1) ? `@${V0_5_LEVEL}` : ''
}

export function namesOf<Name extends string>(table: Readonly<Record<Name, unknown>>): readonly Name[] {
  return Object.keys(table) as Name[]
}

export function oneOf<Word extends string>(words: readonly Word[], word: string | undefined): Word {
  if (!words.includes(word as Word)) throw new Error(`'${word ?? ''}' is not one of: ${words.join(' ')}`)
  return word as Word
}

export function parseCase(name: string): Case {
  const [type, place = '', events = '', ...outcomes] = name.split('/')
  const [first, ...words] = events.split(',')
  const [site, level] = place.split('@')
  const defaultLevel = [first, ...words].includes('upgrade') ? V0_5_LEVEL : FEATURE_LEVEL
  return {
    level: level === undefined ? defaultLevel : Number(oneOf([`${V0_5_LEVEL}`], level)),
    type: TYPES[oneOf(namesOf(TYPES), type)],
    site: SITES[oneOf(namesOf(SITES), site)],
    first: oneOf(namesOf(EVENTS), first),
    later: words.flatMap((timing, i) =>
      i % 2 === 0 ? { timing: oneOf(TIMINGS, timing), event: oneOf(namesOf(EVENTS), words[i + 1]) } : [],
    ),
    outcomes: Object.fromEntries(outcomes.flatMap(parseOutcomes)),
  }
}

function parseOutcomes(text: string): readonly (readonly [string, Outcome])[] {
  const [subject, ...words] = text.split(/[:,]/)
  const known = oneOf([...FAULTY_NODES, ...SHARED_COMMANDS], subject)
  if (known === 'fence' || known === 'commit') return [[known, oneOf(OUTCOMES[known], words[0])]]
  return ACTIONS.map((action, i) => [`${subject} ${action}`, oneOf(OUTCOMES[action], words[i])])
}

/** `scenario`: the name without outcomes. */
export function nameOf(scenario: string, plan: Plan): string {
  const nodes = FAULTY_NODES.map(node => `${node}:${ACTIONS.map(action => plan[`${node} ${action}`] ?? 'ok')}`)
  const shared = SHARED_COMMANDS.map(command => `${command}:${plan[command] ?? 'ok'}`)
  return [scenario, ...[...nodes, ...shared].filter(text => !/:(ok,?)+$/.test(text))].join('/')
}
