// What the replays need to update a StatefulSet as examples/containers/update.sh does. The controller must not take
// part: with parallel pods, it ignores an unready pod with a lower ordinal. rollout-campaign.ts runs the real one.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RECIPES } from '../packages/container.js'

/** The command that must succeed in a pod before it is replaced. */
export function restartCheckOf(manifest: string): readonly string[] {
  const text = readFileSync(join(RECIPES, manifest), 'utf8')
  assert.match(text, /^ {2}updateStrategy:\n {4}type: OnDelete$/m)
  const [, lines] = /corosync-ts\/restart-check: \|\n((?: {6}.*\n)+)/.exec(text) ?? assert.fail('no restart check')
  return ['sh', '-c', lines!]
}
