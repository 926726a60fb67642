// Random histories of more than two events, and the reduction of one that fails. Two quorate sides need several steps
// to disagree: a partition, a restart, a confirmation and a merge.

import { Prng } from '../../../../src/sim/prng.js'
import { drawLevel, namesOf } from './cases.js'
import { TYPES } from './component-types.js'
import { type ClusterEvent, EVENTS } from './events.js'
import { SITES } from './sites.js'

const HISTORIES = 10_000
const EVENTS_MIN = 4
const EVENTS_MAX = 14
/** These undo the others, so every history may have them. */
const RETURNS = /^(rejoin|restart-apart|resume|confirm-exited)/
/** Each history draws from this share of the other events, so that the same few meet repeatedly. */
const EVENT_SHARE = 0.3
const TIMINGS = ['before', 'during', 'after', 'after', 'after'] as const
const OUTCOMES = [
  '',
  '',
  '',
  '/n1:ok,fail,ok',
  '/n2:ok,fail,ok',
  '/n1:ok,hang,ok',
  '/n1:refuse,ok,ok',
  '/fence:fail',
  '/commit:fail',
]

export function* longHistories(seed: number): Generator<string> {
  const prng = new Prng(seed, 'long histories')
  for (let i = 0; i < HISTORIES; i++) {
    const type = prng.pick(namesOf(TYPES))
    const site = prng.pick([...namesOf(SITES), 'two', 'two', 'two-fence'] as const)
    const events = namesOf(EVENTS).filter(name => {
      const { appliesTo, isCompound, isScripted, follows }: ClusterEvent = EVENTS[name]
      if (
        name === 'upgrade' ||
        isScripted ||
        (isCompound && follows) ||
        appliesTo?.(TYPES[type], SITES[site]) === false
      )
        return false
      return RETURNS.test(name) || prng.chance(EVENT_SHARE)
    })
    const length = EVENTS_MIN + prng.int(EVENTS_MAX - EVENTS_MIN + 1)
    const words = Array.from({ length }, () => [prng.pick(TIMINGS), prng.pick(events)]).flat()
    yield `${type}/${site}${drawLevel(prng)}/${words.slice(1)}${prng.pick(OUTCOMES)}`
  }
}

/** The same case without its outcomes, without one event, or with one event after the reaction instead of during it. */
function* simplerCases(name: string): Generator<string> {
  const [type, site, events, ...outcomes] = name.split('/')
  const words = ['after', ...events!.split(',')]
  const edited = (at: number, count: number, ...added: string[]): string =>
    [type, site, [...words.slice(0, at), ...added, ...words.slice(at + count)].slice(1), ...outcomes].join('/')
  if (outcomes.length > 0) yield `${type}/${site}/${events}`
  for (let at = words.length - 2; at >= 0 && words.length > 2; at -= 2) yield edited(at, 2)
  for (let at = 2; at < words.length; at += 2) if (words[at] !== 'after') yield edited(at, 1, 'after')
}

export async function reduce(name: string, fails: (name: string) => Promise<boolean>): Promise<string> {
  for (const simpler of simplerCases(name)) if (await fails(simpler)) return reduce(simpler, fails)
  return name
}
