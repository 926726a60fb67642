// Reports the unknown fields in the options of `startNode`, at every level. In: options whose types are checked. Out:
// a TypeError, or process warnings. A field that is valid at another level is reported with that place.

import { findKey } from '../../engine/config/keys.js'
import { SCHEMA } from '../../engine/config/schema.js'
import { LENIENT, type Strictness } from '../core/validation/ignored-input.js'
import { nearestOption } from '../core/validation/nearest-option.js'
import { reportUnknownOption } from '../core/validation/options.js'
import type { NodeDescription } from './node-description.js'

const DESCRIPTION_FIELDS = Object.keys({
  nodeId: true,
  nodes: true,
  port: true,
  token: true,
  continueAfterMs: true,
  removeSlowNodes: true,
  clusterName: true,
  totem: true,
  quorum: true,
} satisfies Record<keyof NodeDescription, true>)

const NODE_FIELDS = Object.keys({
  nodeId: true,
  address: true,
  name: true,
  sharedState: true,
} satisfies Record<keyof NodeDescription['nodes'][number], true>)

/** Names of a node's fields that suggest encryption, which no node configures for itself. */
const ABOUT_ENCRYPTION = /crypt|cipher|secauth|secur|secret|tls|ssl|psk|cert|^(auth|(pre)?shared|private|ring)?_?key/i

/** An object in the options, and its valid fields. */
interface Level {
  /** The object's path, such as `config.nodes[]`. Empty for the top-level options. */
  readonly path: string
  readonly fields: readonly string[]
}

/** The fields that misplaced-encryption.ts warns about. */
interface EncryptionFields {
  /** The paths of the fields, such as `config.tls`. */
  readonly paths: readonly string[]
  /** True if the fields already get a process warning, and need no second one. */
  readonly areReported: boolean
}

/** `valid`: the names of the valid options of `startNode`. */
export function reportUnknownFields(
  options: { readonly config: string | NodeDescription },
  valid: readonly string[],
  strictness: Strictness,
  encryption: EncryptionFields,
): void {
  const { config } = options
  const top = { path: '', fields: valid }
  const description = { path: 'config', fields: DESCRIPTION_FIELDS }
  const node = { path: 'config.nodes[]', fields: NODE_FIELDS }
  const sections = (['totem', 'quorum'] as const).map(name => ({ name, path: `config.${name}`, fields: keysOf(name) }))
  const levels = typeof config === 'string' ? [top] : [top, description, ...sections, node]
  const report = (object: object, level: Level, name: string, path = level.path): void => {
    const field = path === '' ? name : `${path}.${name}`
    const isEncryption = encryption.paths.includes(field)
    if (isEncryption && encryption.areReported) return
    const advice =
      otherPlace(name, level, levels) ?? (isEncryption ? "Did you mean 'encryption' beside config?" : undefined)
    const call = level.path === '' ? 'startNode' : `startNode's ${level.path}`
    // Programs keep their own data in the list of nodes, such as a zone.
    const isOwn =
      level.path === node.path &&
      advice === undefined &&
      !resemblesNodeSetting(name) &&
      !encryption.paths.some(each => each.startsWith(`${field}.`))
    reportUnknownOption(object, name, level.fields, call, isOwn ? LENIENT : strictness, advice)
  }
  const check = (object: object, level: Level, path?: string): void => {
    for (const name in object) if (!level.fields.includes(name)) report(object, level, name, path)
  }
  check(options, top)
  if (typeof config === 'string') return
  check(config, description)
  for (const [i, each] of config.nodes.entries()) check(each, node, `config.nodes[${i}]`)
  for (const section of sections) {
    const keys = config[section.name] ?? {}
    for (const name in keys) if (isUnknownKey(`${section.name}.${name}`)) report(keys, section, name)
  }
}

function resemblesNodeSetting(name: string): boolean {
  const isKeyOfFile = !isUnknownKey(`nodelist.node.${name}`)
  return isKeyOfFile || ABOUT_ENCRYPTION.test(name) || nearestOption(name, NODE_FIELDS)?.isLikely === true
}

/** True if `path`, such as `totem.token`, is not a known key of corosync.conf. */
function isUnknownKey(path: string): boolean {
  return findKey(path)?.path.endsWith('**') !== false
}

function keysOf(section: string): readonly string[] {
  return SCHEMA.flatMap(({ path }) => {
    const [first, name, deeper] = path.split('.')
    return first === section && name !== undefined && deeper === undefined && !name.includes('*') ? [name] : []
  })
}

/** Advice for a field that is valid in another object, or resembles only a field of another object. */
function otherPlace(name: string, own: Level, levels: readonly Level[]): string | undefined {
  const likely = ({ fields }: Level): string | undefined => {
    const nearest = nearestOption(name, fields)
    return nearest?.isLikely ? nearest.name : undefined
  }
  const exact = levels.find(({ fields }) => fields.includes(name))
  const level = exact ?? (likely(own) === undefined ? levels.slice(0, 2).find(likely) : undefined)
  if (level === undefined) return undefined
  return `Did you mean '${likely(level)}' ${level.path === '' ? 'beside config' : `in ${level.path}`}?`
}
