// The host's resource readings that the monitor uses.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { memoryUsedPercent, readMemoryUsedPercent } from '../../../../src/runtime/executive/host-readings.js'

const MEMINFO = `MemTotal:        1000 kB
MemFree:          300 kB
Buffers:           50 kB
Cached:           100 kB
SwapTotal:       1000 kB
SwapFree:         900 kB
SReclaimable:      50 kB
`

describe("the host's memory usage", () => {
  it('excludes free memory and the file cache, and includes swap', () => {
    assert.equal(memoryUsedPercent(MEMINFO), 30)
    assert.equal(memoryUsedPercent(''), 0)
  })

  // Not the host's own /proc/meminfo: a large idle host uses less than one percent.
  it('is read from a meminfo file, and is 0 if that file is missing', () => {
    const directory = mkdtempSync(join(tmpdir(), 'meminfo-'))
    try {
      writeFileSync(join(directory, 'meminfo'), MEMINFO)
      assert.equal(readMemoryUsedPercent(join(directory, 'meminfo')), 30)
      assert.equal(readMemoryUsedPercent(join(directory, 'none')), 0)
    } finally {
      rmSync(directory, { recursive: true })
    }
  })
})
