// Maps keys of the configuration map and the stats map to their object paths in corosync 1.x, for confdb and
// corosync-objctl. Keys that were added after 1.x keep their names. Objects with equal names differ in a tag, which
// clients do not see: totem.interface.1.ttl has the path totem.interface#1.ttl.

type Rule = readonly [key: RegExp, path: string]

const ALWAYS: readonly Rule[] = [[/^(totem\.interface)\.(\d+)\./, '$1#$2.']]

const ON_OLD_NODES: readonly Rule[] = [
  [/^(totem\.interface)\.(\d+)\.member\.(\d+)$/, '$1#$2.member#$3.memberaddr'],
  [/^(internal_configuration\.service)\.(\d+)\./, '$1#$2.'],
  [/^runtime\.members\./, 'runtime.totem.pg.mrp.srp.members.'],
  [/^stats\.srp\./, 'runtime.totem.pg.mrp.srp.'],
  [/^stats\.pg\./, 'runtime.totem.pg.'],
  [/^stats\.ipcs\.global\./, 'runtime.connections.'],
  ...ALWAYS,
]

const IN_CONFDB: readonly Rule[] = [
  ...ON_OLD_NODES,
  [/^(nodelist\.node|logging\.logger_subsys)\.([^.]+)\./, '$1#$2.'],
  [/^(logging\.logging_daemon)\.([^.]+)\.([^.]+)\./, '$1#$2#$3.'],
  [/^(logging\.logging_daemon)\.([^.]+)\./, '$1#$2.'],
  [/^uidgid\.config\.([ug]id)\.(\d+)$/, 'uidgid#config#$1#$2.$1'],
  [/^stats\.ipcs\.service(\d+)\.(\d+)\.(\w+)\.procname$/, 'runtime.connections.$2:$3#$1.name'],
  [/^stats\.ipcs\.service(\d+)\.(\d+)\.(\w+)\.queued$/, 'runtime.connections.$2:$3#$1.queue_size'],
  [/^stats\.ipcs\.service(\d+)\.(\d+)\.(\w+)\./, 'runtime.connections.$2:$3#$1.'],
]

/** The parts of the stats map that 1.x had. */
export const STATS_PREFIXES: readonly string[] = ['stats.ipcs.', 'stats.pg.', 'stats.srp.']

/** Keys of 1.x whose values are part of a name in the map: the object's path, the key and its type. */
export const IMPLIED_KEYS: readonly (readonly [path: RegExp, name: string, type: 'str' | 'u32'])[] = [
  [/^totem\.interface#(\d+)\.$/, 'ringnumber', 'str'],
  [/^runtime\.connections\.[^.]+#(\d+)\.$/, 'service_id', 'u32'],
  [/^runtime\.connections\.(\d+):[^.]+#\d+\.$/, 'client_pid', 'u32'],
]

/**
 * Maps a key to the path that corosync-objctl prints. `old` is true if the node uses the 1.x or 2.x protocol, where
 * users and scripts expect the old names.
 */
export function objectPath(key: string, old: boolean): string {
  return withoutTags(rewrite(key, old ? ON_OLD_NODES : ALWAYS))
}

/** Maps a key to its path in confdb. Undefined for the last ring number of the file, as each interface has its own. */
export function taggedPath(key: string): string | undefined {
  return key === 'totem.interface.ringnumber' ? undefined : rewrite(key, IN_CONFDB)
}

export function withoutTags(path: string): string {
  return path.replace(/#[^.]*/g, '')
}

export function endsWithTag(objectPath: string): boolean {
  return /#[^.]*\.$/.test(objectPath)
}

/** No number in a key is longer than a u32. */
const DIGITS = 10

/** Sorts keys as their sections are ordered in a file: by number, and members in reverse (spec: config 3). */
export function inFileOrder(keys: readonly string[]): string[] {
  const rank = (key: string): string =>
    key
      .replace(/(?<=^totem\.interface\.\d+\.member\.)\d+$/, number => String(10 ** DIGITS - 1 - Number(number)))
      .replace(/(?<=^(?:nodelist\.node|runtime\.members)\.)\d+/, number => number.padStart(DIGITS, '0'))
  return keys
    .map(key => ({ key, rank: rank(key) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ key }) => key)
}

function rewrite(key: string, rules: readonly Rule[]): string {
  const rule = rules.find(([form]) => form.test(key))
  return rule === undefined ? key : key.replace(...rule)
}
