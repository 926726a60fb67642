// The guides' code blocks for corosync-node as actions of an operator. In: a block's tag and position, and the values
// that replace those of the example. Out: commands for a machine of the kind that the block names.

import assert from 'node:assert/strict'
import { blocksOf } from '../tools/page-examples.js'
import type { Machine, OperatorSite } from './site.js'

const PAGES = ['operations', 'secrets', 'change-nodes', 'backup', 'upgrade']
const BLOCKS = PAGES.flatMap(page => blocksOf(`docs/how-to/${page}.md`))
const ON_ADMINISTRATOR = '# on your machine\n'

export interface Action {
  readonly machine: Machine
  readonly script: string
  /** What the guide says to copy to that host first. */
  readonly copies?: readonly string[]
  /** After it, the guide says to give the applications their credential files. */
  readonly updatesClients?: boolean
  /** It may refuse to run again once it has had its effect. */
  readonly isOnce?: boolean
  /** It must fail if the action before it was skipped. */
  readonly needsPrevious?: boolean
  /** What it does by mistake on a running member. Without this, it is run on no other host. */
  readonly onWrongHost?: 'fails' | 'harmless' | 'stops the node'
}

/** A block of the guide: its tag, and its position among those with that tag. */
export type BlockName = readonly [tag: string, index: number]

/** Replaces each key of `values`, which must occur in `text`. Of two keys that start alike, the earlier one wins. */
export function withValues(text: string, values: Readonly<Record<string, string>>): string {
  const keys = Object.keys(values)
  for (const key of keys) assert.ok(text.includes(key), `'${key}' is not in this example:\n${text}`)
  if (keys.length === 0) return text
  return text.replace(new RegExp(keys.map(key => key.replaceAll('.', '\\.')).join('|'), 'g'), key => values[key]!)
}

export function scriptOf(
  site: OperatorSite,
  machine: Machine,
  [tag, index]: BlockName,
  values: Readonly<Record<string, string>> = {},
): string {
  const block = BLOCKS.filter(each => each.tag === tag)[index]
  assert.ok(block, `the guide has no block ${index + 1} with the tag '${tag}'`)
  assert.equal(block.code.startsWith(ON_ADMINISTRATOR), machine === site.administrator, `the place of\n${block.code}`)
  return withValues(block.code.replace(/^# on .*\n/, ''), values)
}

/** What the guide says to set in each shell on that machine. */
export function shellOf(site: OperatorSite, machine: Machine): string {
  return scriptOf(site, machine, ['shell', machine === site.administrator ? 0 : 1])
}
