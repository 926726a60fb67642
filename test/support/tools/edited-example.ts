// Copies programs of examples/ into a temporary project, so that a test can adapt their timers to a busy machine.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

/** `files` has the text replacements for each compiled file. Returns the project's folder. */
export function editedExample(t: TestContext, files: Record<string, Record<string, string>>): string {
  const project = realpathSync(mkdtempSync(join(tmpdir(), 'corosync-example-')))
  t.after(() => rmSync(project, { recursive: true }))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(ROOT, join(project, 'node_modules/corosync-ts'))
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  for (const [name, edits] of Object.entries(files)) {
    let text = readFileSync(join(ROOT, 'dist/examples', name), 'utf8')
    for (const [from, to] of Object.entries(edits)) {
      assert.ok(text.includes(from), `${name} lacks '${from}'`)
      text = text.replace(from, to)
    }
    mkdirSync(dirname(join(project, name)), { recursive: true })
    writeFileSync(join(project, name), text)
  }
  return project
}
