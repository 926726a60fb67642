// Derives mutants from the syntax of agent/state: each condition and each operand of a logical operator is forced, and
// each transition is removed. The rules of the manager are mutated at their switch points. Out: code for the search.

import { fileURLToPath, pathToFileURL } from 'node:url'
import { type AnyNode, parse } from 'acorn'
import { fullAncestor } from 'acorn-walk'
import { build, type Plugin } from 'esbuild'
import type { Change } from '../../mutants/edits.js'
import { mutate } from '../../mutants/mutate.js'
import * as shipped from './code.js'
import type { Code } from './manager-states.js'

export interface Mutant {
  /** The function, the code and its replacement. */
  readonly name: string
  load(): Code
}

const STATE_FOLDER = fileURLToPath(new URL('../../../../src/failover/agent/state/', import.meta.url))
const COMPARISONS = ['===', '!==', '<', '<=', '>', '>=', 'in']
const NAME_LENGTH_MAX = 70
/**
 * These need a state that an old release has stored, or a maintenance mode that ends without a running node. The model
 * has neither, so agent/state/step.test.ts has a case for each.
 */
const BEYOND_SEARCH = [
  'knownCopy: othersBefore !== "active" || monitor.stoppedCodes !== undefined -> true',
  'knownCopy: isLocal -> true',
  'transition: event.cannotRestart -> false',
  'transition: event.isRetried -> true',
  'start: state.run.copy === undefined -> true',
]

function isCondition(node: AnyNode): boolean {
  if (node.type === 'LogicalExpression') return node.operator !== '??'
  return node.type === 'BinaryExpression' && COMPARISONS.includes(node.operator)
}

function isTransition(node: AnyNode): boolean {
  const keys =
    node.type === 'ObjectExpression'
      ? node.properties.map(each => 'key' in each && 'name' in each.key && each.key.name)
      : []
  return keys.includes('state') && keys.every(key => key === 'state' || key === 'effect')
}

function replacementsOf(node: AnyNode, parent: AnyNode): readonly string[] {
  if (parent.type === 'LogicalExpression' && parent.operator !== '??') {
    if (node.type === parent.type && node.operator === parent.operator) return []
    // The other constant would force the whole expression, which has its own mutant.
    return [String(parent.operator === '&&')]
  }
  const isTest = (parent.type === 'IfStatement' || parent.type === 'ConditionalExpression') && parent.test === node
  if (isTest || isCondition(node)) return ['true', 'false']
  if (parent.type === 'SwitchCase' && parent.test === node) return ['null']
  const isOptional = parent.type === 'LogicalExpression' && parent.left === node
  return isOptional || isTransition(node) ? ['undefined'] : []
}

export async function stateMutants(): Promise<readonly Mutant[]> {
  const stdin = { contents: "export * from './step.js'\nexport * from './views.js'", resolveDir: STATE_FOLDER }
  const { outputFiles } = await build({
    stdin,
    bundle: true,
    write: false,
    globalName: 'code',
    platform: 'node',
    format: 'iife',
  })
  const { text } = outputFiles[0]!
  const files = [...text.matchAll(/^ *\/\/ (\S+\.js|<stdin>)$/gm)]
  const mutants: Mutant[] = []
  const counts = new Map<string, number>()
  fullAncestor(parse(text, { ecmaVersion: 'latest' }), (node, _, ancestors) => {
    const owner = (ancestors as AnyNode[]).find(each => each.type === 'FunctionDeclaration')
    if (!owner || !files.findLast(({ index }) => index < node.start)?.[0].includes('agent/state/')) return
    const original = text.slice(node.start, node.end).replaceAll(/\s+/g, ' ').replaceAll('void 0', 'undefined')
    for (const replacement of replacementsOf(node as AnyNode, ancestors.at(-2) as AnyNode)) {
      const name = `${owner.id!.name}: ${original.slice(0, NAME_LENGTH_MAX)} -> ${replacement}`
      const count = counts.set(name, (counts.get(name) ?? 0) + 1).get(name)!
      const source = `${text.slice(0, node.start)}${replacement}${text.slice(node.end)}\nreturn code`
      mutants.push({
        name: count > 1 ? `${name} #${count}` : name,
        load: () => ({ ...shipped, ...new Function(source)() }),
      })
    }
  })
  return mutants.filter(({ name }) => !BEYOND_SEARCH.includes(name))
}

export async function loadWithChange(change: Change): Promise<Code> {
  const { url, source } = mutate(change)
  const plugin: Plugin = {
    name: 'mutation',
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.js$/ }, ({ path }) => (pathToFileURL(path).href === url ? { contents: source } : undefined)),
  }
  const entryPoints = [fileURLToPath(new URL('code.js', import.meta.url))]
  const { outputFiles } = await build({
    entryPoints,
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    plugins: [plugin],
  })
  return import(`data:text/javascript,${encodeURIComponent(`${outputFiles[0]!.text}//# sourceURL=mutant-bundle.js`)}`)
}
