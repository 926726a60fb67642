// What becomes of a page when the program of a table measures, fails, or does not end.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { measureTable } from '../../../bench/measure-table.js'
import { measuredText } from '../../../bench/page.js'

const PAGE = '<!-- bench:one -->\n| old |\n<!-- /bench:one -->\n<!-- bench:two -->\n| old |\n<!-- /bench:two -->\n'

const pages = mkdtempSync(join(tmpdir(), 'corosync-bench-'))
const path = join(pages, 'docs/reference/performance.md')
mkdirSync(join(pages, 'docs/reference'), { recursive: true })
after(() => rmSync(pages, { recursive: true }))

/** Runs a program that has the page's path as `path`, and `write(place)` for new figures. */
async function measured(program: string, limitMs = 60_000) {
  writeFileSync(path, PAGE)
  const prelude = `
    const fs = require('node:fs'), path = ${JSON.stringify(path)}
    const write = place => fs.writeFileSync(path,
      fs.readFileSync(path, 'utf8').replace('bench:' + place + ' -->\\n| old |', 'bench:' + place + ' -->\\nnew'))\n`
  const reason = await measureTable({
    command: [process.execPath, '-e', prelude + program],
    environment: process.env,
    pages,
    places: ['one', 'two'],
    limitMs,
  })
  const page = readFileSync(path, 'utf8')
  return { reason, one: measuredText(page, 'one')!, two: measuredText(page, 'two')! }
}

const KEPT = /^\*Figures of an earlier run.*\*\n\n\| old \|$/

describe('a benchmark run', () => {
  it('updates all its figures on the performance page if it completes', async () => {
    assert.deepEqual(await measured('write("one"); write("two")'), { reason: undefined, one: 'new', two: 'new' })
  })

  it('keeps the old figures, with a note on the page, if it fails', async () => {
    const { reason, one, two } = await measured('throw new Error("etcd is not installed")')
    assert.equal(reason, 'etcd is not installed')
    assert.match(one, KEPT)
    assert.match(two, KEPT)
  })

  it('keeps the old figures on the performance page that it has not measured again', async () => {
    const { reason, one, two } = await measured('write("one"); console.error("no ring of 2.4"); process.exitCode = 1')
    assert.equal(reason, 'no ring of 2.4')
    assert.equal(one, 'new')
    assert.match(two, KEPT)
  })

  it('is terminated if it times out', async () => {
    const { reason, one } = await measured('setInterval(() => {}, 1000)', 300)
    assert.match(reason!, /^not done after/)
    assert.match(one, KEPT)
  })
})
