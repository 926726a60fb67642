// The files of a state directory under the injected rules of macOS and Windows.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { replaceDurably } from '../../../../src/base/sys/durable-files.js'
import { restoreBackup, startNode } from '../../../../src/index.js'
import { DirectoryFiles } from '../../../../src/replication/storage/files.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { freePort } from '../../../support/processes/free-port.js'
import { pretendSystem } from '../../../support/replication/other-system.js'

const top = newStateFolder('other-systems-')
after(() => rmSync(top, { recursive: true }))

function newFolder(): string {
  return mkdirSync(join(mkdtempSync(join(top, 'test-')), 'folder'), { recursive: true })!
}

for (const platform of ['darwin', 'win32'] as const) {
  describe(`a state directory on ${platform === 'darwin' ? 'macOS' : 'Windows'}`, () => {
    it('is locked by opening a file in exclusive mode', async t => {
      const { locked } = pretendSystem(t, platform)
      const files = new DirectoryFiles(newFolder())
      locked.add(join(files.path, 'lock'))
      assert.equal(await files.lock(), false)
      locked.clear()
      assert.equal(await files.lock(), true)
      assert.equal(locked.size, 1)
      await files.unlock()
      assert.deepEqual([locked.size, readdirSync(files.path)], [0, ['lock']])
    })

    it('is synced after each write and each rename, without relying on O_DSYNC', async t => {
      const { calls } = pretendSystem(t, platform)
      const files = new DirectoryFiles(newFolder())
      const expected = ['sync a.new', 'rename a', platform === 'win32' ? 'sync a' : 'sync folder']
      await files.lock()
      calls.length = 0
      const file = await files.open('a.new', true)
      await file.write(Uint8Array.of(1), 0)
      await file.close()
      await files.rename('a.new', 'a')
      await files.syncNames()
      await files.unlock()
      assert.deepEqual(calls.splice(0), expected)
      await replaceDurably(join(files.path, 'a'), 'text')
      assert.deepEqual(calls, expected)
    })

    it('survives a restart, and a restore into an empty folder', async t => {
      pretendSystem(t, platform)
      const stateDir = newFolder()
      const backup = join(stateDir, 'backup')
      const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
      const port = await freePort()
      const options = { config: { nodeId: 1, nodes, port, ...STEADY_RING }, stateDir }
      const countStart = async () => {
        const cluster = await startNode(options)
        try {
          await cluster.ready()
          const count = await cluster.map('counters').increment('starts')
          await cluster.backup(backup)
          return count
        } finally {
          await cluster.close()
        }
      }
      assert.deepEqual([await countStart(), await countStart()], [1, 2])
      const folder = join(stateDir, readdirSync(stateDir).find(name => name.startsWith('services-'))!)
      rmSync(folder, { recursive: true })
      mkdirSync(folder)
      await restoreBackup(backup, options)
      assert.equal(await countStart(), 3)
    })
  })
}
