// Commands that get a signal while they write files.

import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { connectClient } from '../../../src/client/client.js'
import { unless } from '../../support/requirements.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

/** Makes the process send itself the signal as soon as a file system call has created a temporary name. */
const signalAtCreation = (signal: string) => `
  const fs = require('node:fs')
  const isTemporary = path => /\\.(new|restoring)-[^/]*$/.test(path)
  const { openSync } = fs
  const send = () => process.kill(process.pid, '${signal}')
  fs.openSync = (path, ...rest) => [openSync(path, ...rest), isTemporary(path) && send()][0]
  if (require('node:worker_threads').isMainThread)
    fs.watch('out', (_, name) => isTemporary(name) && send()).unref()
`

describe('a command that is interrupted while it writes', { skip: unless('loopback network') }, () => {
  const site = new StandaloneSite()
  const out = join(site.home, 'out')
  after(() => site.end())
  before(async () => {
    mkdirSync(out)
    const node = await site.startNode('--max-lease 1')
    const client = await connectClient({ servers: [site.socket] })
    for (let key = 0; key < 100; key++) await client.map('data').set(`${key}`, 'x'.repeat(100_000))
    await client.close()
    await site.run(`services --server ${site.socket} backup whole`)
    await node.stop()
  })

  async function interrupt(line: string, signal: string): Promise<readonly string[]> {
    const preload = join(site.home, 'preload.cjs')
    writeFileSync(preload, signalAtCreation(signal))
    site.env.NODE_OPTIONS = `--require ${preload}`
    const child = site.spawn(line)
    delete site.env.NODE_OPTIONS
    assert.equal((await child.ended).signal, signal, child.stderr)
    assert.equal(child.stderr, '')
    return readdirSync(out).filter(name => /\.(new|restoring)-|^services-/.test(name))
  }

  it('removes the backup of a stopped node, and keeps the earlier file', async () => {
    writeFileSync(join(out, 'backup'), 'earlier')
    assert.deepEqual(await interrupt(`services backup out/backup --stopped-node ${site.stateDir}`, 'SIGHUP'), [])
    assert.equal(readFileSync(join(out, 'backup'), 'utf8'), 'earlier')
  })

  it('removes a backup through a server', async () => {
    await site.startNode('--max-lease 1')
    assert.deepEqual(await interrupt(`services --server ${site.socket} backup out/backup`, 'SIGINT'), [])
  })

  it('removes a restore, which can then be repeated', async () => {
    const restore = 'services restore whole --state-dir out --cluster-name shop --node-id 1'
    assert.deepEqual(await interrupt(restore, 'SIGTERM'), [])
    assert.deepEqual(await interrupt('node --restore whole --state-dir out', 'SIGINT'), [])
    assert.match(await site.run('node --restore whole --state-dir out'), /^restored/)
  })

  it('completes a key before it exits', async () => {
    const left = await interrupt('keygen -k out/key', 'SIGTERM')
    assert(!left.some(name => name.startsWith('key')), left.join())
    assert.equal(readFileSync(join(out, 'key')).length, 256)
  })
})
