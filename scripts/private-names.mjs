// Renames private class members in the programs' bundles, from `#name` to `$name`. V8's Maglev compiler does not
// inline a store to a private field, which then takes several times as long. Positions in the text stay the same.
//
// A renamed field is enumerable. So this is limited to the path of a message, whose objects are never serialised or
// compared. The library's entry points, whose objects applications can see, are not changed.
import { parse } from 'acorn'
import { simple } from 'acorn-walk'

const HOT_FOLDERS = [
  'base',
  ...['knet', 'node', 'pg', 'services', 'totem'].map(name => `engine/${name}`),
  ...['executive', 'ipc', 'net'].map(name => `runtime/${name}`),
  ...['call-protocol', 'codecs', 'core', 'embedded', 'evs', 'daemon-ipc', 'replication'].map(name => `library/${name}`),
  ...['handlers', 'maps', 'replica', 'lifecycle', 'state'].map(name => `library/coordination/${name}`),
]

/** `name` is the module's path below src/. */
export function renamePrivateMembers(name, text) {
  if (!text.includes('.#') || !HOT_FOLDERS.some(folder => name.startsWith(`${folder}/`))) return text
  const tokens = []
  const onToken = token => token.type.label === 'privateId' && tokens.push(token)
  const kept = new Set()
  simple(parse(text, { ecmaVersion: 'latest', sourceType: 'module', onToken }), {
    // A subclass may use the same private name as its parent.
    Class({ superClass, body }) {
      if (superClass !== null) for (const { key } of body.body) kept.add(key?.name)
    },
    BinaryExpression({ left }) {
      if (left.type === 'PrivateIdentifier') kept.add(left.name)
    },
  })
  const renamed = new Set(tokens.filter(({ value }) => !kept.has(value)).map(({ start }) => start))
  return text.replaceAll('#', (sign, at) => (renamed.has(at) ? '$' : sign))
}
