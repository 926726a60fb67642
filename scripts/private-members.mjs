// Turns the private members of internal classes into properties: `this.#a` becomes `this["#a"]`. Until TurboFan has
// compiled a function, V8 looks up a symbol for each private name and checks a brand for each private method, and a
// lightly loaded node never gets that far. In and out: the text of a module, with the same lines.
import { parse } from 'acorn'
import { full, simple } from 'acorn-walk'

/** Properties show in logs and in JSON, so applications must not get objects of these modules. */
export const INTERNAL_MODULES = [
  /^base\/(fifo|sequence-map|short-lived-map|sys\/(datagrams|epoll)|wire\/generation)/,
  /^engine\/(knet|node|pg|rrp|services|sync|totem)\//,
  /^runtime\/(crypto|executive|ipc|net|observe)\//,
  /^connection\/(codecs\/|core\/time-slices|embedded\/(mailbox|memory-member))/,
  /^replication\/(consensus\/|groups|machine\/|majority\/|storage\/)/,
  /^coordination\/(calls|leases|quota|server|sessions|state-machine|storage|time|voters)\//,
  /^coordination\/(\w+\/handlers|maps\/(change-queue|entry-|history|state)|claims\/(ticket-feed|tickets|wait))/,
  /^coordination\/(service\/(command-batches|local-replica|served-clients)|fencing\/(grant-|holder-marks|role-marks))/,
]

/**
 * The private fields that the constructor always sets. V8 treats such a field as a constant of a known type, unless a
 * declaration has set it to undefined before.
 * @param {import('acorn').ClassBody} members
 * @returns {string[]}
 */
function assignedFields({ body }) {
  return (body.find(({ kind }) => kind === 'constructor')?.value.body.body ?? [])
    .filter(({ expression }) => expression?.operator === '=' && expression.left.object?.type === 'ThisExpression')
    .filter(({ expression }) => expression.left.property.type === 'PrivateIdentifier')
    .map(({ expression }) => expression.left.property.name)
}

/**
 * @param {import('acorn').Class} node
 * @returns {[number, number, string][]} the start, end and new text of each change
 */
function editsOf({ superClass, body }) {
  // The base class may use the same names.
  if (superClass !== null) return []
  const assigned = assignedFields(body)
  const edits = body.body
    .filter(({ key }) => key?.type === 'PrivateIdentifier')
    .map(({ key, value, start, end }) =>
      value === null && assigned.includes(key.name) ? [start, end, ''] : [key.start, key.end, `"#${key.name}"`],
    )
  full(body, ({ type, property, optional, left }) => {
    if (type === 'ClassExpression' || type === 'ClassDeclaration' || left?.type === 'PrivateIdentifier')
      throw new Error('an internal class must have neither a nested class nor `#name in`')
    if (property?.type === 'PrivateIdentifier')
      edits.push([property.start - (optional ? 0 : 1), property.end, `["#${property.name}"]`])
  })
  return edits
}

/**
 * @param {string} text
 * @returns {string}
 */
export function withPlainMembers(text) {
  if (!text.includes('.#')) return text
  const edits = []
  simple(parse(text, { ecmaVersion: 'latest', sourceType: 'module' }), { Class: node => edits.push(...editsOf(node)) })
  edits.sort(([a], [b]) => a - b)
  const parts = edits.map(([start, , replacement], i) => text.slice(edits[i - 1]?.[1], start) + replacement)
  return parts.join('') + text.slice(edits.at(-1)?.[1])
}
