// The backup file and the directory of a restore: what bad input does, and that it changes nothing.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { BackupError, restoreBackup } from '../../../../src/index.js'
import { emptyMachine, RESTORED_SERVICES } from '../../../../src/node/backup/machines.js'
import { SERVICE_NAMES } from '../../../../src/node/operations/services.js'
import {
  type BackupContent,
  readBackupFile,
  restoredState,
  type ServiceSnapshot,
  writeBackupFile,
} from '../../../support/coordination/whole-backups.js'

const MAPS: ServiceSnapshot = {
  service: 'maps',
  featureLevel: 4,
  restoredAt: 0,
  state: restoredState('maps', undefined, 1, { takenAt: 1, featureLevel: 1 }),
}
const CONFIG = { nodeId: 1, clusterName: 'shop', nodes: [{ nodeId: 1, address: '127.0.0.1' }] }

async function withBackup(t: TestContext, snapshots: readonly ServiceSnapshot[] = [MAPS]) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'corosync-backup-'))
  t.after(() => fs.rmSync(folder, { recursive: true }))
  const [path, stateDir] = [join(folder, 'backup'), join(folder, 'state')]
  await writeBackupFile(path, async () => ({ takenAt: 1, snapshots }))
  const restore = () => restoreBackup(path, { config: CONFIG, stateDir })
  async function refused(message: RegExp): Promise<void> {
    await assert.rejects(restore(), error => error instanceof BackupError && message.test(error.message))
    assert.deepEqual(fs.readdirSync(folder), ['backup'])
  }
  return { folder, path, stateDir, bytes: fs.readFileSync(path), restore, refused }
}

describe('a backup file', () => {
  for (const featureLevel of [6, 7, 8, 9])
    it(`is restored if its locks start with a copy of the credentials, at feature level ${featureLevel}`, async t => {
      const locks = emptyMachine('locks')
      locks.featureLevelChanged(featureLevel)
      locks.credentials = { stamp: 2 ** 47 + 1, json: '{"credentials":[],"revoked":[]}' }
      const { restore } = await withBackup(t, [
        { service: 'locks', featureLevel, restoredAt: 0, state: locks.snapshot() },
      ])
      assert.deepEqual(fs.readdirSync((await restore()).directory).length, SERVICE_NAMES.length + 1)
    })

  it('reads back as it was written, and is readable only by its owner', async t => {
    const large = { ...MAPS, service: 'events', restoredAt: 7, state: new Uint8Array(2 ** 21 + 1).fill(3) }
    const { path } = await withBackup(t, [large, { ...MAPS, state: new Uint8Array() }])
    const expected: BackupContent = { takenAt: 1, snapshots: [large, { ...MAPS, state: new Uint8Array() }] }
    assert.deepEqual(await readBackupFile(path), expected)
    assert.equal(fs.statSync(path).mode & 0o777, 0o600)
  })

  it('is unchanged if the next backup fails', async t => {
    const { folder, path, bytes } = await withBackup(t)
    await assert.rejects(
      writeBackupFile(path, () => Promise.reject(new Error('no majority'))),
      /^Error: no majority$/,
    )
    assert.deepEqual(fs.readFileSync(path), bytes)
    assert.deepEqual(fs.readdirSync(folder), ['backup'])
  })

  it('is checked for writability before the backup pauses the cluster', async t => {
    const { folder } = await withBackup(t)
    const take = () => assert.fail('the cluster was paused')
    await assert.rejects(
      writeBackupFile(join(folder, 'none/file'), take),
      /cannot write the backup .*none\/file: ENOENT/,
    )
    await assert.rejects(writeBackupFile(folder, take), /is not a regular file/)
  })

  it('is refused if it is truncated at any length, or has any damaged byte', async t => {
    const { path, bytes, refused } = await withBackup(t)
    for (let at = 0; at < bytes.length; at++) {
      fs.writeFileSync(path, bytes.subarray(0, at))
      await assert.rejects(readBackupFile(path), /is truncated/)
      fs.writeFileSync(path, bytes.with(at, bytes[at]! ^ 2))
      await assert.rejects(readBackupFile(path), at < 8 ? /is not a backup file/ : /is (damaged|truncated)/)
    }
    await refused(/is damaged: its checksum is wrong/)
    fs.writeFileSync(path, Buffer.concat([bytes, bytes]))
    await refused(/is damaged/)
  })

  it('is refused if a newer release wrote it', async t => {
    const { path, bytes, refused } = await withBackup(t)
    const content = bytes.subarray(0, -32).with(8, 2)
    fs.writeFileSync(path, Buffer.concat([content, createHash('sha256').update(content).digest()]))
    await refused(/newer release: it has version 2/)
    await (await withBackup(t, [{ ...MAPS, service: 'graphs' }])).refused(/newer release: .* service 'graphs'/)
    await (await withBackup(t, [{ ...MAPS, featureLevel: 99 }])).refused(/newer release: .* feature level 99/)
  })

  it('is refused if a service cannot read its snapshot', async t => {
    const { refused } = await withBackup(t, [MAPS, { ...MAPS, service: 'queues', state: new Uint8Array(9) }])
    await refused(/a state of 'queues' that this release cannot read/)
  })
})

describe('the restore of a backup', () => {
  it('writes a private directory for every service, even those that the backup lacks', async t => {
    const { restore, stateDir } = await withBackup(t)
    const { directory } = await restore()
    assert.deepEqual(RESTORED_SERVICES.toSorted(), SERVICE_NAMES.toSorted())
    assert.equal(fs.readdirSync(directory).filter(name => name !== 'nodes.json').length, SERVICE_NAMES.length)
    assert.equal(fs.statSync(directory).mode & 0o777, 0o700)
    assert.equal(dirname(directory), stateDir)
  })

  it('accepts an empty target folder, and refuses one that is not empty', async t => {
    const { restore, stateDir } = await withBackup(t)
    const folder = join(stateDir, 'services-shop-1')
    fs.mkdirSync(join(folder, 'maps'), { recursive: true })
    await assert.rejects(restore(), { code: 'CS_ERR_EXIST', message: /services-shop-1: it is not empty/ })
    assert.deepEqual(fs.readdirSync(stateDir, { recursive: true }), ['services-shop-1', 'services-shop-1/maps'])
    fs.rmdirSync(join(folder, 'maps'))
    assert.equal((await restore()).directory, folder)
  })

  it('succeeds only once if two run concurrently', async t => {
    const { restore, stateDir } = await withBackup(t)
    const outcomes = await Promise.allSettled([restore(), restore()])
    assert.deepEqual(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected'])
    assert.deepEqual(fs.readdirSync(stateDir), ['services-shop-1'])
  })

  it('is refused for a node that is not a voter or has no state directory', async t => {
    const { path, stateDir } = await withBackup(t)
    await assert.rejects(restoreBackup(path, { config: CONFIG }), /has no state directory/)
    await assert.rejects(restoreBackup(path, { config: CONFIG, stateDir, memoryOnly: true }), /has no state directory/)
    const nodes = [
      { nodeId: 1, address: '127.0.0.1', sharedState: false },
      { nodeId: 2, address: '127.0.0.2' },
    ]
    await assert.rejects(restoreBackup(path, { config: { ...CONFIG, nodes }, stateDir }), /node 1 is not a voter/)
    await assert.rejects(restoreBackup('', { config: CONFIG, stateDir }), /path must be the path of a file/)
    assert.equal(fs.existsSync(stateDir), false)
  })
})
