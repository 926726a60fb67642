// Finds options of `startNode` about stored state that are misspelled or in the wrong object. Unknown fields are
// ignored, so such a mistake would leave the state in memory only. In: the options. Out: warnings.

const OPTIONS = ['stateDir', 'memoryOnly', 'handOverMs']
const DESCRIPTION_FIELDS = ['clusterName']
const NODE_FIELDS = ['sharedState']
/** Names that other systems use for the state directory, as `normalized` returns them. */
const DIRECTORY = /^(state|data|storage)(dir|directory|path)$/

function normalized(name: string): string {
  const plain = name.toLowerCase().replace(/[_-]/g, '')
  return DIRECTORY.test(plain) ? 'statedir' : plain
}

export function findMisplacedOptions(options: { readonly config: unknown }): readonly string[] {
  const warnings: string[] = []
  /** `own`: the fields of this object. `outer`: options that belong beside `config`. */
  const check = (object: object, place: string, own: readonly string[], outer: readonly string[] = []): void => {
    for (const [name, value] of Object.entries(object)) {
      const meant = [...own, ...outer].find(known => normalized(known) === normalized(name))
      if (meant === undefined || value === undefined) continue
      const isOwn = own.includes(meant)
      // The right field is set as well, so this one belongs to the application.
      if (Reflect.get(isOwn ? object : options, meant) !== undefined) continue
      const right = isOwn ? `${place}${meant}` : `${meant}, beside config`
      warnings.push(`startNode ignores ${place}${name}. Did you mean ${right}?`)
    }
  }
  check(options, '', OPTIONS)
  if (typeof options.config === 'string') return warnings
  const config = options.config as { readonly nodes: readonly object[] }
  check(config, 'config.', DESCRIPTION_FIELDS, OPTIONS)
  for (const [i, node] of config.nodes.entries()) check(node, `config.nodes[${i}].`, NODE_FIELDS)
  return warnings
}
