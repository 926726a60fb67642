// Applies a mutation to the compiled module that has its switch points. The result is text for mutant-hooks.ts; no file
// changes. A missing marker or operand throws here, before any mutant runs.

import { readFileSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { AnyNode } from 'acorn'
import type { Change, Edit } from './edits.js'
import type { MutatedModule } from './mutant-hooks.js'
import { fileOfRule, findMarkers, findSwitchPoints, type Marker, operandsOf, valueIn } from './switch-points.js'

interface Splice extends Edit {
  readonly target: AnyNode
}

const COMPILED = fileURLToPath(new URL('../../../src/', import.meta.url))
const PLACEHOLDER = /\$(?:it|(\d)|\(([\w-]+)\))/g

let markers: readonly Marker[] | undefined
/** By source text. Many mutations edit the same module. */
const switchPoints = new Map<string, ReadonlyMap<string, AnyNode>>()

export function mutate(change: Change): MutatedModule {
  markers ??= findMarkers(COMPILED, '.js')
  const file = fileOfRule(markers, change[0]!.rule)
  return { url: pathToFileURL(file).href, source: applyChange(readFileSync(file, 'utf8'), change) }
}

export function applyChange(source: string, change: Change): string {
  const points = switchPoints.get(source) ?? findSwitchPoints(source)
  switchPoints.set(source, points)

  function pointOf(rule: string): AnyNode {
    const point = points.get(rule)
    if (point === undefined) throw new Error(`rule '${rule}' has no marker in the file of '${change[0]!.rule}'`)
    return point
  }

  /** The text of a range, with the splices inside it applied. Outer splices come first in the list. */
  function render({ start, end }: Pick<AnyNode, 'start' | 'end'>, splices: readonly Splice[]): string {
    let text = ''
    let at = start
    for (const [index, splice] of splices.entries()) {
      if (splice.target.start < at || splice.target.end > end) continue
      text += source.slice(at, splice.target.start) + expand(splice, splices.slice(index + 1))
      at = splice.target.end
    }
    return text + source.slice(at, end)
  }

  function expand({ rule, code, target }: Splice, inner: readonly Splice[]): string {
    const text = code.replaceAll(PLACEHOLDER, (placeholder, operand?: string, other?: string) => {
      const own = operand === undefined ? target : operandsOf(target)[Number(operand)]
      const node = other === undefined ? own : pointOf(other)
      if (!node) throw new Error(`rule '${rule}' has no ${placeholder}`)
      const original = render(node, other === undefined ? inner : [])
      return isStatement(node) ? original : `(${original})`
    })
    return isStatement(target) ? `{ ${text} }` : `(${text})`
  }

  const splices = change
    .map(edit => ({ ...edit, target: targetOf(pointOf(edit.rule), edit) }))
    .sort((a, b) => a.target.start - b.target.start || b.target.end - a.target.end)
  return render({ start: 0, end: source.length }, splices)
}

function targetOf(point: AnyNode, { rule, part }: Edit): AnyNode {
  if (part === 'whole') return point
  const value = valueIn(point)
  if (isStatement(value)) throw new Error(`rule '${rule}' marks a statement without a value`)
  return part === 'condition' && value.type === 'ConditionalExpression' ? value.test : value
}

function isStatement({ type }: AnyNode): boolean {
  return type.endsWith('Statement') || type.endsWith('Declaration')
}
