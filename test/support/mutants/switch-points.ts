// Finds switch points: the marker comments in a tree of files, and the syntax that each marks in a compiled module.
// edits.ts describes the markers. The compiler keeps comments, so compiled files have them too.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type AnyNode, parse } from 'acorn'
import { findNodeAfter } from 'acorn-walk'

export interface Marker {
  readonly rule: string
  readonly file: string
}

const MARKER = /\/([/*]) rule: ([\w-]+)/g
const COMMENT = /\/\/.*|\/\*[\s\S]*?\*\//g
/** An inline marker belongs to the first operand of these, not to the whole. */
const COMPOUNDS = new Set(['LogicalExpression', 'ConditionalExpression', 'ExpressionStatement'])

/** The markers in all files below `folder` whose names end with `extension`. */
export function findMarkers(folder: string, extension: string): Marker[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith(extension))
    .map(name => join(folder, name))
    .flatMap(file => [...readFileSync(file, 'utf8').matchAll(MARKER)].map(match => ({ rule: match[2]!, file })))
}

/** The file with the rule's marker. Throws unless there is exactly one marker. */
export function fileOfRule(markers: readonly Marker[], rule: string): string {
  const files = markers.filter(marker => marker.rule === rule).map(({ file }) => file)
  if (files.length !== 1) throw new Error(`rule '${rule}' has ${files.length} markers: ${files.join(', ')}`)
  return files[0]!
}

export function parseModule(source: string): AnyNode {
  return parse(source, { ecmaVersion: 'latest', sourceType: 'module', preserveParens: true })
}

/** The marked syntax of a module, by rule. */
export function findSwitchPoints(source: string): Map<string, AnyNode> {
  const program = parseModule(source)
  const points = new Map<string, AnyNode>()
  for (const { 1: opener, 2: rule, index } of source.matchAll(MARKER)) {
    const found = findNodeAfter(program, index, (_, node) => opener === '/' || !COMPOUNDS.has(node.type))
    if (found === undefined) throw new Error(`rule '${rule}' marks nothing`)
    // The search follows the order of the syntax tree, in which the condition of `do ... while` precedes the body.
    if (source.slice(index, found.node.start).replace(COMMENT, '').includes(';'))
      throw new Error(`rule '${rule}' does not mark the code that follows it`)
    points.set(rule!, found.node as AnyNode)
  }
  return points
}

/** The expression that the marked syntax tests, initializes, assigns or returns. */
export function valueIn(node: AnyNode): AnyNode {
  switch (node.type) {
    case 'IfStatement':
      return node.test
    case 'VariableDeclaration':
      return node.declarations[0]?.init ?? node
    case 'ReturnStatement':
      return node.argument ?? node
    case 'Property':
      return node.value
    case 'ExpressionStatement':
      return node.expression.type === 'AssignmentExpression' ? node.expression.right : node
    default:
      return node
  }
}

/** The nodes for the placeholders $0, $1 and so on. */
export function operandsOf(node: AnyNode): readonly (AnyNode | null | undefined)[] {
  switch (node.type) {
    case 'IfStatement':
    case 'ConditionalExpression':
      return [undefined, node.test, node.consequent, node.alternate]
    case 'BinaryExpression':
    case 'LogicalExpression':
      return [undefined, node.left, node.right]
    case 'UpdateExpression':
      return [undefined, node.argument]
    case 'MemberExpression':
      return [node.object]
    case 'CallExpression':
      return [operandsOf(node.callee)[0], ...node.arguments]
    default:
      return []
  }
}
