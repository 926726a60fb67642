// The names of the default folders of replicas, and the listing of those that hold a state.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { defaultFolderIn, replicaNameOf, storedReplicas } from '../../../src/replication/storage/default-folder.js'

describe('the default folder of a replica', () => {
  const names = ['seats', 'Seats', '%53eats', '', '.', '..', '../maps', 'a/b', 'a\\b', 'a b', 'a-b', 'ü', '\udc80']
  names.push('x'.repeat(128), 'X'.repeat(128), '\0'.repeat(128), '€'.repeat(42))

  it('is directly below the folder of the node, and unique even where file names ignore case', () => {
    const folders = names.map(name => defaultFolderIn('node', name))
    assert.equal(folders[0], join('node', 'replica-seats'))
    assert.equal(new Set(folders.map(folder => folder.toLowerCase())).size, names.length)
    for (const folder of folders) {
      assert.equal(dirname(folder), 'node')
      assert.match(basename(folder), /^(?=.{1,255}$)[\w.%+-]+(?<!\.)$/)
    }
  })

  it('leads back to the name, which no other entry does', () => {
    for (const name of names) assert.equal(replicaNameOf(basename(defaultFolderIn('node', name))), name)
    for (const other of ['maps', 'nodes.json', 'replica', 'replica-Seats', 'replica-%73', 'replica+', 'replica+1z!'])
      assert.equal(replicaNameOf(other), undefined, other)
  })

  it('is listed if it has a state, or cannot be read', async t => {
    const node = mkdtempSync(join(tmpdir(), 'default-folder-'))
    t.after(() => rmSync(node, { recursive: true }))
    const files = { 'replica-a%20b': 'state-1', 'replica-new': 'replica', 'replica-c': 'log-2', maps: 'state-1' }
    for (const [folder, file] of Object.entries(files)) {
      mkdirSync(join(node, folder))
      writeFileSync(join(node, folder, file), '')
    }
    assert.deepEqual(await storedReplicas(node), ['a b', 'c'])
    assert.deepEqual(await storedReplicas(join(node, 'missing')), [])
    const denied = Object.assign(new Error('denied'), { code: 'EACCES' })
    const list = async (path: string) => (path === node ? ['replica-x'] : Promise.reject(denied))
    assert.deepEqual(await storedReplicas(node, list), ['x'])
    await assert.rejects(storedReplicas('other', list), denied)
  })
})
