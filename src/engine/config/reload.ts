// Rereads the file while the daemon is running (spec: config 13). Non-reloadable keys keep their startup values, and
// the other keys are validated against those. In: the file and the startup configuration. Out: the file's values and
// the derived values, or the reason why the file is unusable. The caller applies the result.

import { isDeepStrictEqual } from 'node:util'
import { isSilent } from './clear-text.js'
import { unchangeableKeys } from './keys.js'
import { type LoadOptions, loadConfiguration } from './load.js'
import { ConfigMap, type MapValue, sameValue } from './map.js'
import type { ConfigProblem, Configuration, Place, ProblemCode } from './types.js'

export type Entry = readonly [key: string, value: MapValue]

export type Reread =
  | {
      readonly ok: true
      readonly file: readonly Entry[]
      readonly derived: readonly Entry[]
      readonly configuration: Configuration
    }
  /** `readable` is true if the syntax is valid but the configuration is not; `problem` is then a complete sentence. */
  | { readonly ok: false; readonly readable: boolean; readonly problem: string; readonly code?: ProblemCode }

/** Keys derived at startup that a reload deletes permanently, as in the C daemon. */
const START_ONLY_PREFIX = 'totem.interface.'

const CRYPTO_KEY = /^totem\.(secauth|crypto_|key)/

/** Loads the configuration as at startup, but without checking the state directory. */
export function rereadConfiguration(options: LoadOptions, start: Configuration): Reread {
  const file = new ConfigMap()
  const result = loadConfiguration({
    ...options,
    host: { ...options.host, nodeId: start.nodeId },
    withoutWireAdvice: true,
    afterReading: map => {
      for (const key of map.keys()) file.set(key, map.get(key)!)
      for (const key of unchangeableKeys()) {
        const value = start.map.get(key)
        if (value === undefined) map.delete(key)
        else map.set(key, value)
      }
    },
  })
  if (!result.ok) {
    const [problem] = result.problems
    if (problem === undefined) return invalid('unknown reason')
    if (problem.stage === 'parser') return { ok: false, readable: false, problem: problemText(problem) }
    const what = CRYPTO_KEY.test(problem.key ?? '') ? 'Crypto configuration' : undefined
    return invalid(validationText(problem), what, problem.code)
  }
  const { configuration } = result
  const blocker = blockerTo(configuration, start)
  if (blocker !== undefined) return invalid(blocker)
  return { ok: true, file: entries(file), derived: derivedFrom(file, configuration.map), configuration }
}

function invalid(problem: string, what = 'Configuration', code?: ProblemCode): Reread {
  return { ok: false, readable: true, problem: `${what} is not valid: ${problem}`, ...(code && { code }) }
}

/** Returns the reason why the running daemon cannot switch to this configuration, or undefined if it can. */
function blockerTo(configuration: Configuration, start: Configuration): string | undefined {
  if (configuration.legacy !== start.legacy) {
    return start.legacy
      ? 'the file now has a nodelist, but had none when this node started: restart the daemon'
      : 'the file no longer has a nodelist'
  }
  if (configuration.nodeId !== start.nodeId) {
    return `the nodeid of this node changed from ${start.nodeId} to ${configuration.nodeId}: restart the daemon`
  }
  if (!isDeepStrictEqual(configuration.legacyWire?.security, start.legacyWire?.security)) {
    return `on a ring of corosync ${start.wire}, the encryption settings and the key cannot change at run time: restart the daemon`
  }
  const isDefault = isSilent(name => configuration.map.getString(`totem.${name}`))
  if (isDefault && start.crypto !== undefined && configuration.crypto === undefined) {
    return 'the key file is missing: restore it, or set "secauth: off" to stop encrypting'
  }
  return configuration.refusals[0]?.message
}

function derivedFrom(file: ConfigMap, whole: ConfigMap): Entry[] {
  const fixed = new Set(unchangeableKeys())
  return entries(whole).filter(([key, value]) => {
    if (fixed.has(key) || key.startsWith(START_ONLY_PREFIX)) return false
    const given = file.get(key)
    return given === undefined || !sameValue(given, value)
  })
}

function entries(map: ConfigMap): Entry[] {
  return map.keys().map(key => [key, map.get(key)!])
}

/** Formats a parser problem as one line, in the C daemon's wording. */
function problemText(problem: ConfigProblem): string {
  const { message } = problem
  return problem.line > 0 ? `parser error: ${place(problem)}: ${message}` : message
}

/** A file has many node and interface sections, so the C daemon's message alone does not locate a mistake in one. */
function validationText(problem: ConfigProblem): string {
  if (CRYPTO_KEY.test(problem.key ?? '')) return `${problem.message} (${problem.help})`
  const isInList = problem.line > 0 && /^(nodelist|totem\.interface)\./.test(problem.key ?? '')
  return isInList ? `${problem.message} (${place(problem)}: ${problem.help})` : problem.message
}

function place({ file, line }: Place): string {
  return `${file}:${line}`
}
