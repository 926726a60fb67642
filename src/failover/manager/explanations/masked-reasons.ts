// Removes secrets from the reasons in the manager's state before they are shown. Components write their own reasons,
// and agents of version 0.5.0 have reported the arguments and the plain output of commands. In: the state. Out: a copy.

import { maskSecrets, secretsOfModel } from '../../../engine/config/amf/secrets.js'
import type { AmfState } from '../state.js'

/** A quoted command before its result. The groups are its path, and the action of a resource agent. */
const COMMAND = /'(\/[^\s']+)(?:( (?:start|stop|monitor))| .*?)?'(?=: | has not ended)/gs
const TEXT_FIELDS: readonly string[] = ['reason', 'problem', 'evidence', 'failures']

export function maskedReason({ model, next = model }: AmfState, text: string): string {
  const secrets = [...secretsOfModel(model), ...secretsOfModel(next)]
  // A path stays whole, because a mask in a known path would reveal the secret.
  return text
    .replace(COMMAND, "'$1$2'")
    .split(/('\/[^']+'(?=: | has not ended))/)
    .map((part, i) => (i % 2 === 0 ? maskSecrets(part, secrets) : part))
    .join('')
}

export function withMaskedReasons(state: AmfState): AmfState {
  const masked = <Value>(value: Value, isText = false): Value => {
    if (typeof value === 'string') return (isText ? maskedReason(state, value) : value) as Value
    if (typeof value !== 'object' || value === null) return value
    if (value instanceof Map) return new Map([...value].map(([key, each]) => [key, masked(each)])) as Value
    if (Array.isArray(value)) return value.map(each => masked(each)) as Value
    const fields = Object.entries(value).map(([key, each]) => [key, masked(each, isText || TEXT_FIELDS.includes(key))])
    return Object.fromEntries(fields)
  }
  const { nodes, units, observations, maintenance } = state
  const events = state.events.map(event => (event.what === 'administered' ? event : masked(event)))
  return {
    ...state,
    events,
    ...masked({ nodes, units, ...(observations && { observations }), ...(maintenance && { maintenance }) }),
  }
}
