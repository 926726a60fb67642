// Formats the availability history as one sentence per event, including the duration of each outage. In: the manager's
// state. Out: the events with their text.

import { durationText } from '../../../base/duration.js'
import { Catalog } from '../model/catalog.js'
import { AmfNames } from '../model/names.js'
import type { AmfEvent, AmfState } from '../state.js'

export interface AmfEventLine {
  readonly event: AmfEvent
  readonly text: string
  /** True if the event reports a failure or an outage. */
  readonly isBad: boolean
}

const BAD: readonly AmfEvent['what'][] = [
  'lost',
  'given_up',
  'unconfirmed',
  'fenced',
  'fence_failed',
  'failed_over',
  'failed',
  'refused',
  'instantiation_failed',
  'termination_failed',
  'interrupted',
]

/** Returns one line per event, oldest first. */
export function amfEventLines(state: AmfState): readonly AmfEventLine[] {
  const names = new AmfNames(new Catalog(state.model))
  const interrupted = new Map<string, number | undefined>()
  return state.events.map(event => {
    const { at, what, name, instance } = event
    let text = textOf(event, dn => names.wordsOf(dn))
    if (what === 'interrupted') interrupted.set(name, at)
    if (what === 'active' && interrupted.has(instance!)) {
      const since = interrupted.get(instance!)
      if (since !== undefined && at !== undefined && at >= since)
        text += `, after an outage of ${durationText(at - since)} from its detection`
      interrupted.delete(instance!)
    }
    return { event, text: `${text[0]!.toUpperCase()}${text.slice(1)}`, isBad: BAD.includes(what) }
  })
}

function textOf({ what, name, instance, reason }: AmfEvent, wordsOf: (dn: string) => string): string {
  const thing = wordsOf(name)
  const why = reason === undefined ? '' : `: ${reason}`
  switch (what) {
    case 'joined':
      return `${thing} has joined`
    case 'lost':
      return `${thing} is lost`
    case 'stopped':
      return reason === undefined ? `${thing} no longer runs any components` : `${thing} has no agent${why}`
    case 'given_up':
      return `${thing} is disabled after failures`
    case 'unconfirmed':
      return `${thing} is not confirmed to be down, so a takeover waits for its return, a fence or confirm-down`
    case 'fenced':
      return `${thing} was fenced ${reason}`
    case 'fence_failed':
      return `fencing of ${thing} has failed${why}`
    case 'failed_over':
      return `${thing} is out of service`
    case 'repaired':
      return `${thing} is enabled again`
    case 'failed':
      return `${thing} has failed${why}`
    case 'refused':
      return `a command of ${thing} has failed${why}`
    case 'instantiated':
      return `${thing} has started`
    case 'terminated':
      return `${thing} has stopped`
    case 'instantiation_failed':
      return `${thing} failed to start`
    case 'termination_failed':
      return `${thing} could not be cleaned up, and may still run`
    case 'interrupted':
      return `${thing} has no active unit`
    case 'active':
      return `${thing} is active for ${wordsOf(instance!)}`
    case 'standby':
      return `${thing} is standby for ${wordsOf(instance!)}`
    case 'administered':
      return `administrative command: ${reason === 'repaired' ? 'repair' : reason} ${thing}`
    case 'locked':
      return `${thing} has finished its work, and is locked`
  }
}
