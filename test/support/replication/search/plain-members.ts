// Turns the private members of classes into properties, so that the search can read them: `this.#a` becomes
// `this["#a"]`. In and out: the text of a module.

import { type Class, parse } from 'acorn'
import { full, simple } from 'acorn-walk'

type Edit = readonly [start: number, end: number, text: string]

function editsOf({ superClass, body }: Class): Edit[] {
  // The base class may use the same names.
  if (superClass) return []
  const edits: Edit[] = []
  full(body, node => {
    if (node.type === 'ClassExpression' || node.type === 'ClassDeclaration') throw new Error('a class is nested')
    if ('key' in node && node.key.type === 'PrivateIdentifier')
      edits.push([node.key.start, node.key.end, `"#${node.key.name}"`])
    if (node.type === 'MemberExpression' && node.property.type === 'PrivateIdentifier')
      edits.push([node.property.start - (node.optional ? 0 : 1), node.property.end, `["#${node.property.name}"]`])
  })
  return edits
}

export function withPlainMembers(text: string): string {
  if (!text.includes('.#')) return text
  const edits: Edit[] = []
  simple(parse(text, { ecmaVersion: 'latest', sourceType: 'module' }), { Class: node => edits.push(...editsOf(node)) })
  edits.sort(([a], [b]) => a - b)
  const parts = edits.map(([start, , replacement], i) => text.slice(edits[i - 1]?.[1], start) + replacement)
  return parts.join('') + text.slice(edits.at(-1)?.[1])
}
