// The applications of examples/apps and examples/booking. Their own tests lie beside them, where users read them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import '../../../examples/apps/sessions.test.js'
import '../../../examples/apps/cron.test.js'
import '../../../examples/apps/mail-queue.test.js'
import '../../../examples/booking/seats.test.js'
import { exampleOf } from '../../support/tools/page-examples.js'

it('each example application has at most 30 lines', () => {
  for (const name of ['sessions', 'cron', 'mail-queue']) {
    const text = readFileSync(new URL(`../../../../examples/apps/${name}.ts`, import.meta.url), 'utf8')
    assert.ok(text.trimEnd().split('\n').length <= 30, name)
  }
})

it('the booking service has at most 200 lines, and its guide quotes them', () => {
  const read = (name: string) =>
    readFileSync(new URL(`../../../../examples/booking/${name}.ts`, import.meta.url), 'utf8')
  assert.ok((read('seats') + read('server')).trimEnd().split('\n').length <= 200)
  assert.ok(read('seats').includes(exampleOf('docs/how-to/replicate.md', 'apply').split('\n').slice(1, -2).join('\n')))
})
