import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseServeOptions, type ServeOptions } from '../../../src/cli/services/serve-options.js'

it('corosync-services serve --quota accepts a size with or without a unit, and rejects an ambiguous size', () => {
  const quotaOf = (text: string): unknown => (parseServeOptions(['--quota', text], '') as ServeOptions).quotaBytes
  for (const text of ['536870912', '512M', '512Mi', '512 mib\r', '0.5GiB']) assert.equal(quotaOf(text), 2 ** 29)
  assert.equal(quotaOf('2GB'), 2e9)
  for (const text of ['', '0', '256', '-1G', '1,5G', '1.500M', '80%', '99999T']) {
    assert.throws(() => quotaOf(text), /--quota must be a size of at least 16KiB/)
  }
})

it('corosync-services serve --total-memory takes a size, and does not imply --memory-only', () => {
  const { memoryBytes, stateDir } = parseServeOptions(['--total-memory', '1GiB'], '') as ServeOptions
  assert.deepEqual([memoryBytes, stateDir], [2 ** 30, undefined])
  assert.throws(
    () => parseServeOptions(['--total-memory', '512'], ''),
    /--total-memory must be a size of at least 128MiB/,
  )
})
