// The public declarations and programs of the package match test/data/public-api.txt, so a removal cannot go unnoticed.
// Updating the list only adds lines. A line has to be deleted by hand, where a review sees it.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { publicDeclarations } from '../support/tools/public-declarations.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const LIST = 'test/data/public-api.txt'

const declared = new Set(await publicDeclarations(ROOT))
const stored = new Set(readFileSync(join(ROOT, LIST), 'utf8').split('\n').filter(Boolean))
if (process.env.UPDATE_PUBLIC_API === '1') {
  for (const line of declared) stored.add(line)
  writeFileSync(join(ROOT, LIST), `${[...stored].sort().join('\n')}\n`)
}

function assertContains(all: ReadonlySet<string>, lines: ReadonlySet<string>, message: string): void {
  const missing = [...lines].filter(line => !all.has(line))
  assert.ok(missing.length === 0, [message, ...missing].join('\n  '))
}

describe('the public API', () => {
  it('still contains every declaration in the checked-in API snapshot', () => {
    assertContains(declared, stored, `Removed or changed. If no user's code can break, delete these from ${LIST}:`)
  })

  it('contains no declaration that is missing from the checked-in API snapshot', () => {
    assertContains(stored, declared, 'New in the public API. Run: UPDATE_PUBLIC_API=1 npm run t -- public-api')
  })

  it('has a file for every executable in the checked-in API snapshot', () => {
    const programs = [...stored].filter(line => line.startsWith('bin/'))
    assert.deepEqual(
      programs.filter(program => !existsSync(join(ROOT, program))),
      [],
    )
  })
})
