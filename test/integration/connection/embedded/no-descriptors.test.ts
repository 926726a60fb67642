// An application whose process has no free descriptor for a while.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url))
const PROGRAM = `
import fs from 'node:fs'
import { startNode } from 'corosync-ts'
const [engine, port] = process.argv.slice(1)
const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port: Number(port) }
const node = await startNode({ config, engine, memoryOnly: true, log() {} })
await node.map('m').set('k', 1)
const taken = []
try {
  while (true) taken.push(fs.openSync('.'))
} catch {}
const hasMemory = async () => /^corosync_process_resident_bytes/m.test(await node.health.metrics())
const during = await hasMemory()
const { code } = await node.health.explain().catch(error => error)
for (const fd of taken) fs.closeSync(fd)
await node.health.explain()
console.log(code, during, await hasMemory(), await node.map('m').get('k'))
await node.close()`

describe('an embedded node without a free descriptor', { timeout: 120_000, skip: unless('linux', 'binding') }, () => {
  for (const engine of ['native', 'dgram']) {
    it(`omits its resident memory from the metrics, and works afterwards on the engine ${engine}`, async () => {
      const node = [process.execPath, '--input-type=module', '-e', PROGRAM, engine, `${await freePort()}`]
      const words = ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...node]
      assert.equal((await promisify(execFile)('/bin/sh', words, { cwd: ROOT })).stdout, 'EMFILE false true 1\n')
    })
  }
})
