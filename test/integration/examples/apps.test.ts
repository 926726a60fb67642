// The applications of examples/apps. Their own tests lie beside them, where users read them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import '../../../examples/apps/sessions.test.js'
import '../../../examples/apps/cron.test.js'
import '../../../examples/apps/mail-queue.test.js'

it('each example application has at most 30 lines', () => {
  for (const name of ['sessions', 'cron', 'mail-queue']) {
    const text = readFileSync(new URL(`../../../../examples/apps/${name}.ts`, import.meta.url), 'utf8')
    assert.ok(text.trimEnd().split('\n').length <= 30, name)
  }
})
