// The files of replaced states, and the flags of the manifest, under crashes, disk errors and a lack of space.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { KeepReason } from '../../../../src/replication/consensus/journal.js'
import { readFiles } from '../../../../src/replication/storage/read-files.js'
import { filesKept } from '../../../../src/replication/storage/set-aside.js'
import { isStored, onSmallVolumes, type SmallSite } from '../../../support/coordination/full-volumes.js'
import { SimulatedFiles } from '../../../support/replication/simulated-files.js'
import { open, settle, type Writer } from '../../../support/replication/stored-writer.js'

async function withOldLog() {
  const files = new SimulatedFiles()
  const lines: string[] = []
  const { writer } = await open(files, { log: (level, message) => lines.push(`${level}: ${message}`) })
  writer.begin().append('old').directory.markCompared(false)
  await settle()
  return { files, writer, lines }
}

function replace(writer: Writer, command: string, reason: KeepReason = 'uncompared'): Promise<void> {
  writer.directory.keepReplaced(reason)
  writer.directory.markCompared(true)
  writer.begin().append(command)
  return settle()
}

async function keptCommands(files: SimulatedFiles, number: number): Promise<string> {
  const { entries } = (await readFiles(filesKept(files, number))).saved
  return entries.map(({ entry }) => Buffer.from(entry.data)).join()
}

const setsOf = (files: SimulatedFiles) => [...new Set([...files.contents.keys()].join().match(/kept-\d+/g))]

describe('the backup files that a replica keeps when its log is replaced', () => {
  for (const isForEver of [true, false]) {
    it(`survive a ${isForEver ? 'crash' : 'disk error'} at any file system call`, async t => {
      t.mock.timers.enable({ apis: ['setTimeout'] })
      for (let call = 1, isDone = false; !isDone; call++) {
        const { files, writer } = await withOldLog()
        files.failsAt = { call: files.calls + call, isForEver }
        await replace(writer, 'new')
        isDone = files.calls < files.failsAt.call
        if (!isForEver) t.mock.timers.tick(3000)
        await settle()
        for (const left of [files.restarted(), ...files.powerCuts()]) {
          const { commands, found, writer: next } = await open(left)
          if (isForEver && !isDone && commands[0] === 'old')
            assert.deepEqual([found.saved.isUncompared, setsOf(left)], [true, []], `call ${call}`)
          else assert.deepEqual([await keptCommands(left, 1), setsOf(left)], ['old', ['kept-1']], `call ${call}`)
          await next.directory.close()
        }
        await writer.directory.close()
      }
    })
  }

  it('are limited to the newest three sets, and survive compactions', async () => {
    const { files, writer, lines } = await withOldLog()
    for (const command of 'abcd') await replace(writer, command, 'discarded')
    writer.renewImage()
    await settle()
    await writer.directory.close()
    assert.deepEqual(setsOf(files), ['kept-2', 'kept-3', 'kept-4'])
    assert.equal(await keptCommands(files, 4), 'c')
    assert.match(lines.at(-1)!, /kept-1-\* is deleted, because only 3 are kept/)
  })

  it('of a real difference outlast those whose outcomes were only unknown, even across restarts', async () => {
    let { files, writer } = await withOldLog()
    await replace(writer, 'differs')
    for (const command of 'abcde') {
      await replace(writer, command, command === 'a' ? 'disputed' : 'uncompared')
      await writer.directory.close()
      writer = (await open(files)).writer
    }
    await writer.directory.close()
    assert.deepEqual(setsOf(files), ['kept-1', 'kept-2', 'kept-6'])
    assert.deepEqual(await Promise.all([1, 2, 6].map(number => keptCommands(files, number))), ['old', 'differs', 'd'])
  })

  it('are deleted on a full volume, so that the new log is stored', async t => {
    const { files, writer, lines } = await withOldLog()
    await replace(writer, 'a')
    t.mock.method(files, 'space', async () => ({ freeBytes: 1 << 20, totalBytes: 1 << 30 }))
    await replace(writer, 'b')
    await writer.directory.close()
    assert.deepEqual([setsOf(files), writer.storedLength, writer.troubles], [[], 1, []])
    assert.match(lines.join('\n'), /^error: .*cannot be kept.*short of space.\n.*kept-1-\* is deleted/m)
  })
})

it('a log divergence that cannot be written to disk is logged, and remembered for the next replica in the process', async () => {
  const { files, writer, lines } = await withOldLog()
  files.failsAt = { call: files.calls + 1, isForEver: true }
  writer.directory.markDiverged(true)
  await writer.directory.close()
  assert.match(lines.join('\n'), /^error: Cannot record .* has diverged: no space/m)
  files.failsAt = undefined
  const next = await open(files)
  await next.writer.directory.close()
  assert.deepEqual([next.found.saved.hasDiverged, (await readFiles(files)).saved.hasDiverged], [true, true])
})

describe('a coordination service that keeps backups of replaced logs', () => {
  const write = ({ cluster }: SmallSite, key: unknown, bytes: number) =>
    cluster.advanceUntil(cluster.node(1).map('m', { bytes: true }).set(`${key}`, new Uint8Array(bytes)))

  /** Nodes 2 and 3 lose 2 MB of writes to a forced recovery on node 1. */
  async function loseWrites({ cluster, lines }: SmallSite): Promise<void> {
    await cluster.partition([1], [2, 3])
    for (const key of 'abcd') await cluster.advanceUntil(cluster.node(2).map('lost').set(key, 'x'.repeat(500_000)))
    await cluster.advanceUntil(cluster.node(1).forceRecovery())
    await cluster.heal()
    await cluster.advance(5000)
    assert.match(lines.join('\n'), /^2: .*writes that the other nodes lack.*kept as maps\/kept-1-/m)
    assert.doesNotMatch(lines.join('\n'), /is deleted|locks\/kept/)
  }

  it('keeps no backup when a node merely catches up after a long outage', () =>
    onSmallVolumes({ sizes: [1000, 1000, 1000] }, async site => {
      const { cluster, volumes, lines } = site
      const images = () => volumes[2]!.paths.filter(path => path.startsWith('maps/state-')).length
      for (let outage = 0; outage < 2; outage++) {
        await write(site, 'key', 1)
        await cluster.kill(3)
        const before = images()
        for (let i = 0; i < 18; i++) await write(site, 'key', 500_000)
        await cluster.advanceUntil((await cluster.restart(3)).ready())
        assert.ok(images() > before, 'it has received a snapshot')
      }
      assert.doesNotMatch([...lines, ...volumes[2]!.paths].join('\n'), /kept|replaced|diverged/)
    }))

  it('deletes the backups when new writes need their disk space', () =>
    onSmallVolumes({ sizes: [16, 16, 16] }, async site => {
      await loseWrites(site)
      for (let key = 0; key < 46; key++) assert.ok(await isStored(write(site, key, 100_000)), `write ${key}`)
      assert.match(site.lines.join('\n'), /^2: .*kept-1-\* is deleted, because the volume is short/m)
      assert.doesNotMatch(site.lines.join('\n'), /cannot write/)
    }))

  it('deletes the backups when another process fills the volume', () =>
    onSmallVolumes({ sizes: [16, 16, 16] }, async site => {
      await loseWrites(site)
      for (const volume of site.volumes.slice(1)) volume.fill()
      await site.cluster.advance(2000)
      await write(site, 'key', 100_000)
      assert.match(site.lines.join('\n'), /^2: .*kept-1-\* is deleted, because the volume is short/m)
    }))
})
