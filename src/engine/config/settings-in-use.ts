// The settings that a running node uses, in a form that can be compared with its file and with other nodes. In: the
// file's values at the start and at each reload, and the configuration map. Out: settings by name. The map alone does
// not tell: it has derived values, which depend on whether a reload has happened, and values that await a restart.

import { defaultOf, findStoredKey, isSecret } from './keys.js'
import { DEFAULT_MCAST_PORT } from './links.js'
import { type MapValue, sameValue } from './map.js'
import type { Entry } from './reload.js'
import type { KeySchema } from './schema.js'
import type { DefaultsGeneration } from './types.js'

export interface Setting {
  /** The key. List entries are named by their content, as in `nodelist.node[3].name`, because their order is free. */
  readonly name: string
  readonly value: string
  readonly schema: KeySchema
}

interface ReadableMap {
  keys(prefix: string): readonly string[]
  get(key: string): MapValue | undefined
}

/** The sections in which a client's write to the map takes effect. */
const WRITABLE_PREFIXES = ['totem.', 'quorum.', 'nodelist.', 'logging.']
/** Writing the default of these keys differs from omitting them. */
const WITHOUT_PLAIN_DEFAULT = [
  'quorum.wait_for_all',
  'totem.window_size',
  'totem.max_messages',
  'totem.secauth',
  'totem.crypto_cipher',
  'totem.crypto_hash',
]
/** A command that a client writes to the map, and no setting. */
const COMMAND_KEY = 'quorum.cancel_wait_for_all'

export class SettingsInUse {
  readonly #map: ReadableMap
  readonly #generation: DefaultsGeneration
  #loaded: ReadonlyMap<string, MapValue>
  /** The map just after the last load. Later differences are writes by clients. */
  #baseline: ReadonlyMap<string, MapValue>

  constructor(given: readonly Entry[], map: ReadableMap, generation: DefaultsGeneration) {
    this.#map = map
    this.#generation = generation
    this.#loaded = new Map(given)
    this.#baseline = this.#writable()
  }

  /** Call it when the map has the values of an accepted reload. */
  reloaded(given: readonly Entry[]): void {
    const [before, file] = [this.#loaded, new Map(given)]
    const [oldLinks, newLinks] = [linksOf(before), linksOf(file)]
    const isKept = (key: string): boolean => {
      const link = /^totem\.interface\.(\d+)\./.exec(key)?.[1]
      // A link that the reload adds or removes gets all its settings from the new file.
      if (link !== undefined && oldLinks.has(link) !== newLinks.has(link)) return false
      const schema = findStoredKey(key)
      return schema !== undefined && appliesAtStart(schema)
    }
    this.#loaded = new Map([
      ...[...file].filter(([key]) => !isKept(key)),
      ...[...before].filter(([key]) => isKept(key)),
    ])
    this.#baseline = this.#writable()
  }

  get settings(): readonly Setting[] {
    const [values, now] = [new Map(this.#loaded), this.#writable()]
    for (const key of this.#baseline.keys()) if (!now.has(key)) values.delete(key)
    for (const [key, value] of now) {
      const before = this.#baseline.get(key)
      if (before === undefined || !sameValue(before, value)) values.set(key, value)
    }
    return this.settingsOf([...values])
  }

  /** The settings that a start with these values would use. It omits defaults, secrets and keys without effect. */
  settingsOf(given: readonly Entry[]): readonly Setting[] {
    const values = new Map(given)
    return given.flatMap(([key, stored]): Setting[] => {
      const schema = findStoredKey(key)
      if (schema === undefined || schema.reload === 'none' || isSecret(key) || key === COMMAND_KEY) return []
      const value = String(stored.value)
      const isDefault = value === defaultOf(schema, this.#generation) || (schema.zeroIsDefault && value === '0')
      const link = /^totem\.interface\.(\d+)\.mcastport$/.exec(key)?.[1]
      // The description of an embedded node always has the port.
      if (link !== undefined && stored.value === DEFAULT_MCAST_PORT + Number(link)) return []
      if (isDefault && !WITHOUT_PLAIN_DEFAULT.includes(key)) return []
      const member = /^(totem\.interface\.\d+\.member)\.\d+$/.exec(key)?.[1]
      if (member !== undefined) return [{ name: `${member}[${value}]`, value: 'listed', schema }]
      const [, node, field] = /^(nodelist\.node\.\d+\.)(.*)$/.exec(key) ?? []
      if (node === undefined) return [{ name: key, value, schema }]
      const identity = values.get(`${node}nodeid`) ?? values.get(`${node}ring0_addr`) ?? values.get(`${node}name`)
      return [{ name: `nodelist.node[${identity?.value}].${field}`, value, schema }]
    })
  }

  #writable(): ReadonlyMap<string, MapValue> {
    const keys = WRITABLE_PREFIXES.flatMap(prefix => this.#map.keys(prefix))
    return new Map(keys.filter(key => findStoredKey(key)?.reload === 'live').map(key => [key, this.#map.get(key)!]))
  }
}

export function appliesAtStart({ reload }: KeySchema): boolean {
  return reload === 'refused' || reload === 'start' || reload === 'links'
}

/** The numbers of the links that the nodelist has addresses for. */
function linksOf(values: ReadonlyMap<string, MapValue>): ReadonlySet<string> {
  return new Set([...values.keys()].flatMap(key => /^nodelist\.node\.\d+\.ring(\d+)_addr$/.exec(key)?.[1] ?? []))
}
