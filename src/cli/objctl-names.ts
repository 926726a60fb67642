// Maps keys of the configuration map and the stats map to their object paths in corosync 1.x. Keys that were added
// after 1.x keep their names.

/** In 1.x, all interfaces were objects with the same name and no number. */
const ALWAYS: readonly (readonly [RegExp, string])[] = [[/^(totem\.interface\.)\d+\./, '$1']]

const ON_OLD_NODES: readonly (readonly [RegExp, string])[] = [
  [/^totem\.interface\.\d+\.member\.\d+$/, 'totem.interface.member.memberaddr'],
  [/^(internal_configuration\.service\.)\d+\./, '$1'],
  [/^runtime\.members\./, 'runtime.totem.pg.mrp.srp.members.'],
  [/^stats\.srp\./, 'runtime.totem.pg.mrp.srp.'],
  [/^stats\.pg\./, 'runtime.totem.pg.'],
  [/^stats\.ipcs\.global\./, 'runtime.connections.'],
]

/**
 * Maps a key to its 1.x path. `old` is true if the node uses the 1.x or 2.x protocol, where users and scripts expect
 * the old names.
 */
export function objectPath(key: string, old: boolean): string {
  const [form, path] = [...(old ? ON_OLD_NODES : []), ...ALWAYS].find(([form]) => form.test(key)) ?? []
  return form === undefined ? key : key.replace(form, path!)
}
