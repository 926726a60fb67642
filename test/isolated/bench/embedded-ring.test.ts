// What the benchmark of embedded nodes leaves behind when it is interrupted.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

const PROGRAM = fileURLToPath(new URL('../../../bench/embedded-ring.js', import.meta.url))

describe('the benchmark of embedded nodes', { skip: unless('loopback network') }, () => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    it(`stops its nodes and removes their directory on ${signal}`, async t => {
      const folder = mkdtempSync(join(tmpdir(), 'corosync-bench-'))
      const bench = new Child(process.execPath, [PROGRAM, '--nodes', '3'], { env: { ...process.env, TMPDIR: folder } })
      t.after(() => bench.stop().then(() => rmSync(folder, { recursive: true })))
      const { pid } = bench.process
      const directories = () => readdirSync(folder).filter(name => name.startsWith('corosync-embedded-ring-'))
      await eventually(() => directories().some(name => readdirSync(join(folder, name)).length > 0))
      const nodes = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ')
      assert.equal(nodes.length, 3)
      bench.kill(signal)
      assert.equal((await bench.ended).signal, signal, bench.stderr)
      assert.deepEqual([nodes.filter(node => existsSync(`/proc/${node}`)), directories()], [[], []])
    })
  }
})
