// The options of corosync-node as environment variables. In: the environment and the options of the command line.
// Out: the options that only the environment has, and a warning for each variable that has no effect.

import type { OptionValues } from '../services/options.js'
import { Failure } from '../tool.js'

const PREFIX = 'COROSYNC_NODE_'
/** Kubernetes sets these for each Service whose name starts with corosync-node. */
const SERVICE_LINK = /_SERVICE_(HOST|PORT)|_PORT_\d+_|_PORT=(tcp|udp):\/\//

export interface OptionEnvironment {
  readonly variables: Readonly<Record<string, string | undefined>>
  warn(message: string): void
}

export interface OptionNames {
  readonly withValue: readonly string[]
  readonly switches: readonly string[]
}

export function variableOf(option: string): string {
  return (
    PREFIX +
    option
      .replace(/^node-/, '')
      .replaceAll('-', '_')
      .toUpperCase()
  )
}

/** An unknown variable is no error: a script may use it, or a later release before a rollback. */
export function environmentOptions(
  { variables, warn }: OptionEnvironment,
  { withValue, switches }: OptionNames,
  given: OptionValues,
): OptionValues {
  const options = new Map<string, string>()
  for (const [variable, raw] of Object.entries(variables)) {
    // A file with CRLF, or a YAML block, leaves a line break at the end.
    const text = raw?.trim()
    if (!variable.startsWith(PREFIX) || !text || SERVICE_LINK.test(`${variable}=${text}`)) continue
    const name = [...withValue, ...switches].find(each => variableOf(each) === variable)
    if (name === undefined) {
      warn(`${variable} is ignored, because there is no such option; see --help`)
      continue
    }
    const value = switches.includes(name) ? switchValue(variable, text) : text
    if (given.has(name)) {
      if (given.get(name) !== value) warn(`--${name} overrides ${variable}`)
    } else if (value !== undefined) options.set(name, value)
  }
  return options
}

/** As on the command line, a switch that is on has an empty value. */
function switchValue(variable: string, text: string): '' | undefined {
  if (/^(true|yes|on|1)$/i.test(text)) return ''
  if (/^(false|no|off|0)$/i.test(text)) return undefined
  throw new Failure(`${variable} must be true or false, not '${text}'`)
}
