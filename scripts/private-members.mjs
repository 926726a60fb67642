// Turns the private members of internal classes into properties: `this.#a` becomes `this["#a"]`. Until TurboFan has
// compiled a function, V8 looks up a symbol for each private name and checks a brand for each private method, and a
// lightly loaded node never gets that far. In and out: the text of a module, with the same lines.
import { parseSync, Visitor } from 'rolldown/utils'

/** @typedef {import('rolldown/utils').ESTree.Class} Class */

/** Properties show in logs and in JSON, so applications must not get objects of these modules. */
export const INTERNAL_MODULES = [
  /^base\/(fifo|sys\/(datagrams|epoll)|wire\/generation)/,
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
 * @param {Class} node
 * @returns {string[]}
 */
function assignedFields({ body }) {
  const init = body.body.find(member => member.type === 'MethodDefinition' && member.kind === 'constructor')
  return (init?.type === 'MethodDefinition' ? (init.value.body?.body ?? []) : []).flatMap(statement => {
    if (statement.type !== 'ExpressionStatement' || statement.expression.type !== 'AssignmentExpression') return []
    const { operator, left } = statement.expression
    const isOwn = operator === '=' && left.type === 'MemberExpression' && left.object.type === 'ThisExpression'
    return isOwn && left.property.type === 'PrivateIdentifier' ? [left.property.name] : []
  })
}

/**
 * @param {string} text TypeScript or JavaScript
 * @returns {string}
 */
export function withPlainMembers(text) {
  if (!text.includes('.#')) return text
  /** @type {[start: number, end: number, text: string][]} */
  const edits = []
  /** The end of the last class that is converted. */
  let classEnd = 0
  /** @type {(node: { start: number }) => void} */
  const refuse = ({ start }) => {
    if (start < classEnd) throw new Error('an internal class must have neither a nested class nor `#name in`')
  }
  /** @type {(node: Class) => void} */
  const convert = node => {
    refuse(node)
    // The base class may use the same names.
    if (node.superClass !== null) return
    classEnd = node.end
    const assigned = assignedFields(node)
    for (const member of node.body.body) {
      if (!('key' in member) || member.key.type !== 'PrivateIdentifier') continue
      const { key, value, start, end } = member
      const isAssigned = value === null && assigned.includes(key.name)
      edits.push(
        isAssigned ? [start, end, text.slice(start, end).replace(/.+/g, ';')] : [key.start, key.end, `"#${key.name}"`],
      )
    }
  }
  new Visitor({
    ClassDeclaration: convert,
    ClassExpression: convert,
    BinaryExpression: node => String(node.left.type) === 'PrivateIdentifier' && refuse(node),
    MemberExpression({ property, optional }) {
      if (property.type === 'PrivateIdentifier' && property.start < classEnd)
        edits.push([property.start - (optional ? 0 : 1), property.end, `["#${property.name}"]`])
    },
  }).visit(parseSync('module.ts', text).program)
  edits.sort(([a], [b]) => a - b)
  const parts = edits.map(([start, , replacement], i) => text.slice(edits[i - 1]?.[1], start) + replacement)
  return parts.join('') + text.slice(edits.at(-1)?.[1])
}
