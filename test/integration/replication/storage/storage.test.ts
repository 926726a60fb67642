// The files of a replica: what is in them after any end, and what they say when they cannot be used.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  fstatSync,
  linkSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { crc32 } from 'node:zlib'
import { FREE_STEP_BYTES } from '../../../../src/base/sys/disk.js'
import { viewOf } from '../../../../src/connection/codecs/snapshot-view.js'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../../src/replication/replicate.js'
import { DirectoryFiles, type StorageFiles } from '../../../../src/replication/storage/files.js'
import { openServiceDirectory, writeRestoredDirectory } from '../../../../src/replication/storage/open.js'
import { Volume } from '../../../../src/replication/storage/volume.js'
import { VolumeFiles } from '../../../../src/replication/storage/volume-files.js'
import { fakeCluster, quiesce, settled } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { copyStateFiles } from '../../../support/replication/copy-files.js'
import { Diary } from '../../../support/replication/diary.js'
import { SimulatedFiles } from '../../../support/replication/simulated-files.js'
import { open, SELF, STATE_BYTES, settle, TERM, Writer } from '../../../support/replication/stored-writer.js'

/** Written by the release that had these files first. */
const SAMPLE = fileURLToPath(new URL('../../../../../test/data/replica-files/', import.meta.url))

/** Creates a state, appends to it, rewrites it, and replaces it with another one. */
async function live(writer: Writer): Promise<void> {
  writer.begin().append('a')
  writer.directory.promise(TERM)
  await settle()
  writer.append('b', 'c').renewImage()
  writer.append('d')
  await settle()
  writer.append('x'.repeat(30_000))
  await settle()
  writer.begin().append('e')
  writer.directory.promise({ ...TERM, seq: 8 })
  await settle()
}

/** Checks that the remaining files contain everything that was reported as durable. */
async function checkLeft(files: StorageFiles, { storedLength, promised }: Writer, when: string): Promise<void> {
  const { found } = await open(files)
  assert.ok(found.length >= storedLength, `${when}: ${found.length} entries of ${storedLength}`)
  assert.ok(found.saved.promised.seq >= promised.seq, `${when}: promise`)
}

describe('the on-disk storage of a replica', () => {
  it('deletes files gradually, unless a reader or a hard link still needs them', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const files = new DirectoryFiles(path)
    await files.lock()
    const sizes: number[] = []
    for (const name of ['read', 'linked', 'unused']) {
      const file = await files.open(name)
      await file.truncate(FREE_STEP_BYTES + 1).finally(() => file.close())
      const reader = name === 'read' ? await files.openReader(name) : undefined
      if (name === 'linked') linkSync(join(path, name), join(path, 'copy'))
      const fd = openSync(join(path, name), 'r')
      await files.remove(name)
      sizes.push(fstatSync(fd).size)
      closeSync(fd)
      await reader?.close()
    }
    await files.unlock()
    assert.deepEqual([sizes, await files.list()], [[FREE_STEP_BYTES + 1, FREE_STEP_BYTES + 1, 1], ['copy']])
  })

  it('has files that return what was written, and are used by one replica at a time', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const { writer } = await open(new DirectoryFiles(path))
    writer.begin().append('a', 'b').directory.promise(TERM)
    await assert.rejects(open(new DirectoryFiles(path)), /used by another replica/)
    // A copy opens and closes the lock file, which would release a POSIX record lock.
    readFileSync(join(path, 'lock'))
    const source = (file: string) => JSON.stringify(import.meta.resolve(`../../../../src/${file}.js`))
    const script = `import { openSync } from 'node:fs'
      import { lockFile } from ${source('base/sys/thread')}
      import { DirectoryFiles } from ${source('replication/storage/files')}
      const path = process.argv[1]
      console.log(await new DirectoryFiles(path).lock(), lockFile(openSync(path + '/lock', 'a')))`
    const other = spawnSync(process.execPath, ['--input-type=module', '-e', script, path], { encoding: 'utf8' })
    assert.equal(other.stdout, 'false false\n', `a process of this release, and of an older one: ${other.stderr}`)
    const thread = `const { parentPort, workerData } = require('node:worker_threads')
      import(${source('replication/storage/files')})
        .then(({ DirectoryFiles }) => new DirectoryFiles(workerData).lock())
        .then(isLocked => parentPort.postMessage(isLocked))`
    assert.deepEqual(await once(new Worker(thread, { eval: true, workerData: path }), 'message'), [false])
    await writer.directory.close()
    const next = await open(new DirectoryFiles(path))
    assert.deepEqual([next.commands, next.found.saved.promised], [['a', 'b'], TERM])
    assert.equal(next.found.saved.image?.state.length, STATE_BYTES)
    next.writer.log = next.writer.read(next.found)
    next.writer.append('c')
    await next.writer.directory.close()
    const last = await open(new DirectoryFiles(path))
    assert.deepEqual(last.commands, ['a', 'b', 'c'])
    await last.writer.directory.close()
  })

  it('reports a clean stop at the next start only, even if that ends in a power cut', async () => {
    const files = new SimulatedFiles()
    const { writer } = await open(files)
    writer.begin().append('a', 'b').directory.markCleanStop(1, 2)
    await writer.directory.close()
    assert.equal((await open(files)).found.saved.hasStoppedCleanly, true)
    for (const left of files.powerCuts()) assert.equal((await open(left)).found.saved.hasStoppedCleanly, undefined)
  })

  it('fails to open unless it has withdrawn the record of a clean stop, whichever call fails', async () => {
    const closed = new SimulatedFiles()
    const { writer } = await open(closed)
    writer.begin().append('a').directory.markCleanStop(1, 1)
    await writer.directory.close()
    for (let call = 1, isOpen = false; !isOpen; call++) {
      const files = closed.restarted()
      files.failsAt = { call, isForEver: true }
      isOpen = await open(files).then(Boolean, () => false)
      for (const left of files.powerCuts()) {
        const { commands, found } = await open(left)
        assert.deepEqual(commands, ['a'], `call ${call}`)
        assert.ok(!isOpen || !found.saved.hasStoppedCleanly, `call ${call}`)
      }
    }
  })

  it('reports no clean stop in a copy of the files, but in a directory that was moved', async t => {
    const root = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(root, { recursive: true }))
    const { writer } = await open(new DirectoryFiles(join(root, 'first')))
    writer.begin().append('a').directory.markCleanStop(1, 1)
    await writer.directory.close()
    copyStateFiles(join(root, 'first'), join(root, 'copy'))
    renameSync(join(root, 'first'), join(root, 'moved'))
    for (const [name, expected] of Object.entries({ copy: undefined, moved: true })) {
      const next = await open(new DirectoryFiles(join(root, name)))
      await next.writer.directory.close()
      assert.equal(next.found.saved.hasStoppedCleanly, expected, name)
    }
  })

  it('records no clean stop unless it has stored that log up to that length', async () => {
    for (const [log, length] of [
      [1, 3],
      [2, 2],
    ] as const) {
      const files = new SimulatedFiles()
      const { writer } = await open(files)
      writer.begin().append('a', 'b').directory.markCleanStop(log, length)
      await writer.directory.close()
      assert.equal((await open(files)).found.saved.hasStoppedCleanly, undefined)
    }
  })

  it('has files that keep the logs of two successive replica instances separate', async () => {
    const files = new SimulatedFiles()
    const { writer } = await open(files)
    writer.begin().append('a', 'b')
    await settle()
    const next = new Writer()
    next.directory = writer.directory
    writer.directory.attach(next, { wake: () => {}, diskTroubled: () => {} })
    const stored: number[] = []
    next.stored = log => stored.push(log)
    // Its first state is not written yet.
    const finish = next.directory.startImage(1, 0)
    next.append('c')
    await settle()
    assert.ok(!stored.includes(1))
    assert.deepEqual((await open(new SimulatedFiles(files.contents))).commands, ['a', 'b'])
    finish({ history: new Uint8Array(), state: new Uint8Array() })
    await settle()
    assert.ok(stored.includes(1))
    assert.deepEqual((await open(new SimulatedFiles(files.contents))).commands, ['c'])
  })

  it('keeps all data that was reported as durable, whenever the power fails', async () => {
    for (let call = 1, isDone = false; !isDone; call++) {
      const files = new SimulatedFiles()
      files.failsAt = { call, isForEver: true }
      const opened = await open(files).catch(() => undefined)
      if (opened === undefined) {
        for (const left of files.powerCuts()) await checkLeft(left, new Writer(), `creation, call ${call}`)
        continue
      }
      const { writer } = opened
      await live(writer)
      await writer.directory.close()
      isDone = files.calls < call
      for (const left of files.powerCuts()) await checkLeft(left, writer, `power cut at call ${call}`)
      await checkLeft(new SimulatedFiles(files.contents), writer, `end at call ${call}`)
    }
  })

  it('has files that are rewritten after a disk failure, and reports that failure', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    let failures = 0
    for (let call = 1, isDone = false; !isDone; call++) {
      const files = new SimulatedFiles()
      const opened = await open(files)
      const { writer } = opened
      files.failsAt = { call: files.calls + call, isForEver: false }
      await live(writer)
      isDone = files.calls < files.failsAt.call
      if (isDone) files.failsAt = undefined
      t.mock.timers.tick(10_000)
      await settle()
      writer.append('f')
      await settle()
      assert.equal(writer.storedLength, writer.log.point.length, `call ${call}: ${writer.troubles}`)
      const [trouble = ''] = writer.troubles
      if (!isDone && trouble.startsWith('no space')) failures++
      for (const left of files.powerCuts()) await checkLeft(left, writer, `after a failure of call ${call}`)
      await writer.directory.close()
    }
    assert.ok(failures > 20, `${failures} failures`)
  })

  it('records that the log has diverged, and later recovered, even if that write fails at first', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    for (const fails of [false, true]) {
      const files = new SimulatedFiles()
      for (const hasDiverged of [true, false]) {
        const { writer } = await open(files)
        await live(writer)
        if (fails) files.failsAt = { call: files.calls + 1, isForEver: false }
        writer.directory.markDiverged(hasDiverged)
        await settle()
        // A replica that has diverged closes at once. Otherwise it rewrites its files.
        if (!hasDiverged) t.mock.timers.tick(10_000)
        await settle()
        await writer.directory.close()
        for (const left of files.powerCuts())
          assert.equal((await open(left)).found.saved.hasDiverged ?? false, hasDiverged)
      }
    }
  })

  it('is compacted when the log has grown, while commands continue', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const { writer } = await open(new DirectoryFiles(path), { isSynced: false })
    writer.begin()
    const text = 'x'.repeat(4 << 20)
    for (let i = 1; i <= 5; i++) {
      writer.append(text)
      while (writer.storedLength < i) await settle()
      writer.log.commit()
    }
    await writer.directory.close()
    assert.deepEqual(readdirSync(path).sort(), ['lock', 'log-3', 'manifest', 'promise', 'replica', 'state-3'])
    const { commands, found, writer: next } = await open(new DirectoryFiles(path))
    assert.ok(commands.length <= 1 && found.length === 5, `${commands.length} of ${found.length} commands`)
    await next.directory.close()
  })

  it('is compacted at different log sizes on different nodes, at 16 MiB at the latest', async t => {
    const top = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(top, { recursive: true }))
    const lengths = new Set<number>()
    for (const nodeId of [1, 2, 3]) {
      const files = new DirectoryFiles(mkdtempSync(join(top, 'node-')))
      const { writer } = await open(files, { isSynced: false, self: { ...SELF, nodeId } })
      const compactions = t.mock.method(writer.begin().append('a'), 'renewImage', () => {}).mock
      while (writer.storedLength < 1) await settle()
      while (compactions.callCount() === 0) {
        assert.ok(writer.storedLength <= 16)
        writer.append('x'.repeat(1 << 20))
        while (writer.storedLength < writer.log.point.length) await settle()
      }
      lengths.add(writer.storedLength)
      await writer.directory.close()
    }
    assert.equal(lengths.size, 3)
  })

  it('needs one fsync per batch, and none to reopen after a clean close', async () => {
    const files = new SimulatedFiles()
    const { writer } = await open(files)
    writer.begin()
    await settle()
    const { syncs, calls } = files
    writer.append('a', 'b')
    await settle()
    assert.deepEqual([files.syncs - syncs, files.calls - calls, writer.storedLength], [1, 2, 2])
    await writer.directory.close()
    const next = files.restarted()
    await (await open(next)).writer.directory.close()
    assert.equal(next.syncs, 0)
  })

  it('pauses the encoding of a snapshot while commits wait for a log rotation', async t => {
    const files = new SimulatedFiles()
    const { writer } = await open(files)
    writer.begin()
    await settle()
    let finishRotation = (): void => {}
    const rotation = new Promise<void>(resolve => {
      finishRotation = resolve
    })
    t.mock.method(files, 'syncNames', () => rotation)
    const state = viewOf(...Array.from({ length: 40 }, () => new Uint8Array(10)))
    const reads = t.mock.method(state, 'read').mock
    writer.directory.startImage(1, 0)({ history: new Uint8Array(1), state })
    await settle()
    assert.equal(reads.callCount(), 8, 'one block')
    finishRotation()
    await writer.directory.close()
    assert.equal((await open(files)).found.stateBytes, 400)
  })

  it('ensures that deleted files are recycled on a full volume, unless that is unsafe', async () => {
    const files = new SimulatedFiles(new Map([1, 2, 3].map(number => [`log-${number}`, Uint8Array.of(number)])))
    files.isFull = true
    const space = new VolumeFiles(files, new Volume(SYSTEM_TIMERS), false)
    await space.lock()
    await space.openReader('log-1')
    for (const name of ['log-1', 'log-2', 'log-0']) await space.remove(name)
    for (const name of ['log-3', 'log-4']) await space.open(name)
    await space.unlock()
    assert.deepEqual(Object.fromEntries(files.contents), {
      'log-3': Uint8Array.of(3),
      'log-4': Uint8Array.of(2),
      'reserve-log': Uint8Array.of(),
      'reserve-state': Uint8Array.of(),
    })
  })

  it('does not accumulate files over restarts', async () => {
    const files = new SimulatedFiles()
    for (let start = 0; start < 40; start++) {
      const { writer, found } = await open(files)
      if (start === 0) writer.begin()
      else writer.log = writer.read(found)
      assert.equal(found.length, start)
      writer.append('a')
      await settle()
      await writer.directory.close()
    }
    assert.ok(files.contents.size < 20, `${files.contents.size} files`)
  })

  it('batches commands for batchMs, but flushes them at once on close', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const files = new SimulatedFiles()
    const { writer } = await open(files, { batchMs: 50 })
    writer.begin()
    await settle()
    writer.append('a')
    t.mock.timers.tick(49)
    writer.append('b')
    await settle()
    assert.equal(writer.storedLength, 0)
    t.mock.timers.tick(1)
    await settle()
    assert.equal(writer.storedLength, 2)
    await writer.append('c').directory.close()
    assert.deepEqual((await open(files)).commands, ['a', 'b', 'c'])
  })

  it('can be opened and can store the election term on a full disk', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const before = new SimulatedFiles()
    ;(await open(before)).writer.begin().append('a')
    await settle()
    const files = before.restarted()
    files.isFull = true
    const { writer, found } = await open(files)
    writer.log = writer.read(found)
    writer.append('more than the log file has room for'.repeat(1000))
    for (let seq = 1; seq <= 5; seq++) {
      await settle()
      writer.directory.promise({ ...TERM, seq })
      await settle()
      assert.deepEqual([writer.promised.seq, writer.storedLength], [seq, seq === 1 ? found.length : 0])
      assert.ok(files.contents.size <= before.contents.size + 1, [...files.contents.keys()].join())
      // The delay stays short for a small state.
      t.mock.timers.tick(2100)
    }
    files.isFull = false
    await settle()
    assert.deepEqual([writer.storedLength, writer.troubles.at(-1)], [2, 'none'])
  })

  it('is rewritten if its directory is deleted, unless another replica has replaced it', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const top = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(top, { recursive: true }))
    const path = join(top, 'node', 'state')
    const { writer } = await open(new DirectoryFiles(path))
    const nextTrouble = async (): Promise<string | undefined> => {
      while (writer.troubles.length === 0) await settle()
      return writer.troubles.shift()
    }
    writer.begin().append('a').directory.promise(TERM)
    while (writer.storedLength < 1 || writer.promised !== TERM) await settle()
    rmSync(join(top, 'node'), { recursive: true })
    assert.equal(await nextTrouble(), 'the directory was removed')

    const other = { self: { ...SELF, incarnation: 4 } }
    await (await open(new DirectoryFiles(join(top, 'node', 'other')), other)).writer.directory.close()
    renameSync(join(top, 'node', 'other'), path)
    const before = readFileSync(join(path, 'promise'))
    const later = { ...TERM, seq: 8 }
    writer.append('b').directory.promise(later)
    t.mock.timers.tick(2000)
    assert.match((await nextTrouble())!, /holds the files of another replica now/)
    assert.deepEqual(readFileSync(join(path, 'promise')), before)

    rmSync(join(top, 'node'), { recursive: true })
    t.mock.timers.tick(4000)
    assert.equal(await nextTrouble(), 'none')
    await assert.rejects(open(new DirectoryFiles(path)), /used by another replica/)
    await writer.directory.close()
    const { found, writer: next } = await open(new DirectoryFiles(path), other)
    assert.deepEqual([found.length, found.saved.promised, next.directory.directoryId], [2, later, SELF])
    await next.directory.close()
  })

  it('does not overwrite a restored directory that appears at its path', async t => {
    const top = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(top, { recursive: true }))
    const image = { history: Uint8Array.of(1), state: Uint8Array.of(2, 3) }
    const acts = {
      close: () => {},
      promise: (writer: Writer) => writer.directory.promise(TERM),
      image: (writer: Writer) => writer.renewImage(),
    }
    for (const [name, act] of Object.entries(acts)) {
      const path = join(top, name, 'state')
      const contents = () => readdirSync(path).map(file => [file, readFileSync(join(path, file))])
      const { writer } = await open(new DirectoryFiles(path))
      writer.begin().append('a')
      while (writer.storedLength < 1) await settle()
      renameSync(join(top, name), join(top, `${name}-moved`))
      await writeRestoredDirectory(join(top, 'new', 'state'), { name: 'state', nodeId: 1 }, { length: 7, image })
      renameSync(join(top, 'new'), join(top, name))
      const restored = contents()
      act(writer)
      await writer.directory.close()
      assert.deepEqual(contents(), restored, name)
      const moved = await open(new DirectoryFiles(join(top, `${name}-moved`, 'state')))
      await moved.writer.directory.close()
      assert.equal(moved.found.length, 1, name)
    }
  })

  it('can be restored into an empty directory only', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const image = { history: Uint8Array.of(1), state: Uint8Array.of(2, 3) }
    const restore = () => writeRestoredDirectory(join(path, 'maps'), { name: 'maps', nodeId: 1 }, { length: 7, image })
    await restore()
    await assert.rejects(restore(), { name: 'ReplicaFilesError', message: /maps is not empty/ })
    const directory = await openServiceDirectory(fakeCluster(new FakeCpg(), 1).cluster, 'maps', join(path, 'maps'))
    const { saved, length } = directory.takeFound()!
    assert.deepEqual([length, saved.image, saved.isDamaged], [7, image, false])
    await assert.rejects(restore(), /used by another replica/)
    await directory.close()
  })

  it('checks its files, which are refused if they belong to another state, another node or a later release', async () => {
    const files = new SimulatedFiles()
    await open(files)
    const again = () => new SimulatedFiles(files.contents)
    await assert.rejects(open(again(), { name: 'other' }), /belongs to the state 'state', not 'other'/)
    await assert.rejects(open(again(), { self: { ...SELF, nodeId: 2 } }), /belongs to node 1, and this is node 2/)
    const newer = files.contents.get('replica')!.slice()
    newer[6] = 3
    new DataView(newer.buffer).setUint32(12, crc32(newer.subarray(16), crc32(newer.subarray(0, 12))), true)
    const later = new SimulatedFiles(new Map([['replica', newer]]))
    await assert.rejects(open(later), /replica was written by a later release/)
  })

  it('can read files in format version 1', async () => {
    const names = readdirSync(SAMPLE)
    const files = new SimulatedFiles(new Map(names.map(name => [name, readFileSync(join(SAMPLE, name))])))
    const { writer, commands, found } = await open(files)
    assert.deepEqual([commands, found.saved.promised], [['a', 'b'], TERM])
    assert.deepEqual(found.saved.image?.state, new Uint8Array(STATE_BYTES))
    assert.deepEqual([writer.directory.directoryId, writer.read(found).voters], [SELF, [1]])
  })
})

/** A replica on each of these nodes, with directories below a path. */
async function replicas(path: string, nodes: readonly number[], fsync: boolean) {
  const cpg = new FakeCpg()
  const clusters = nodes.map(id => fakeCluster(cpg, id).cluster)
  cpg.reconfigure([nodes])
  const all = []
  for (const cluster of clusters) {
    const diary = new Diary()
    const directory = join(path, `${cluster.nodeId}`)
    const joined = replicate(cluster, 'diary', diary, { quorum: 'majority', directory, fsync })
    all.push({ diary, replica: await settled(cpg, joined) })
  }
  await settled(cpg, Promise.all(all.map(({ replica }) => replica.active())))
  return { cpg, all, clusters }
}

async function closeAll(cpg: FakeCpg, all: readonly { readonly replica: Replica<number> }[]): Promise<void> {
  await settled(cpg, Promise.all(all.map(({ replica }) => replica.close())))
}

describe('replicas with a state directory', () => {
  for (const fsync of [true, false]) {
    it(`resume work after a full cluster stop, ${fsync ? 'even if one does not restart' : 'if all restart'}`, async t => {
      const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
      t.after(() => rmSync(path, { recursive: true }))
      const { cpg, all } = await replicas(path, [1, 2, 3], fsync)
      for (const [i, text] of ['a', 'b', 'c'].entries()) {
        assert.equal(await settled(cpg, all[i]!.replica.submit(text)), i + 1)
      }
      // Copy the directories as they are now, which is what a power cut leaves.
      const copy = join(path, 'copy')
      if (!fsync) await closeAll(cpg, all)
      for (const node of [1, 2, 3]) copyStateFiles(join(path, `${node}`), join(copy, `${node}`))
      if (fsync) await closeAll(cpg, all)
      const next = await replicas(copy, fsync ? [1, 2] : [1, 2, 3], fsync)
      await settled(next.cpg, next.all[1]!.replica.submit('d'))
      assert.deepEqual(
        next.all.map(({ diary, replica }) => [diary.text, replica.index]),
        next.all.map(() => ['abcd', 4]),
      )
      await closeAll(next.cpg, next.all)
      // Alone, it cannot go on, but shows all that was committed when it was closed.
      const cpg1 = new FakeCpg()
      const alone = { diary: new Diary(), cluster: fakeCluster(cpg1, 1).cluster }
      cpg1.reconfigure([[1]])
      const options = { quorum: 'majority', directory: join(copy, '1'), fsync } as const
      const replica = await settled(cpg1, replicate(alone.cluster, 'diary', alone.diary, options))
      assert.deepEqual([alone.diary.text, replica.state], ['abcd', fsync ? 'readonly' : 'waiting'])
      await settled(cpg1, replica.close())
    })
  }

  it('refuse a replica whose fsync setting differs from theirs', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const { cpg, all, clusters } = await replicas(path, [1, 2, 3], true)
    await settled(cpg, all[2]!.replica.close())
    const late = await settled(cpg, replicate(clusters[2]!, 'diary', new Diary(), { quorum: 'majority' }))
    await assert.rejects(settled(cpg, late.active()), /this replica needs a directory and fsync/)
    await closeAll(cpg, all.slice(0, 2))
  })

  it('keep their state when all of them restart with the fsync option toggled', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    for (const [before, fsync] of [false, true, false].entries()) {
      const { cpg, all } = await replicas(path, [1, 2, 3], fsync)
      assert.equal(await settled(cpg, all[0]!.replica.submit('a')), before + 1)
      await closeAll(cpg, all)
    }
  })

  it('report a failed disk in diskError, while the others continue', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const { cpg, all } = await replicas(path, [1, 2, 3], true)
    const [one, , three] = all.map(({ replica }) => replica)
    // Rename atomically, because the replica may be writing there.
    renameSync(join(path, '3'), join(path, 'away'))
    // Each new ring has to be written down.
    cpg.reconfigure([[1, 2], [3]])
    await quiesce(cpg)
    cpg.reconfigure([[1, 2, 3]])
    while (three!.diskError === undefined) await quiesce(cpg)
    assert.match(three!.diskError.message, /^ENOENT/)
    assert.equal(await settled(cpg, one!.submit('a')), 1)
    assert.equal(one!.diskError, undefined)
    while (three!.diskError !== undefined) {
      await new Promise(resolve => setTimeout(resolve, 20))
      await quiesce(cpg)
    }
    await closeAll(cpg, all)
  })

  it('report why a directory is unusable', async () => {
    const { cluster } = fakeCluster(new FakeCpg(), 1)
    const open = (options: ReplicaOptions) => replicate(cluster, 'diary', new Diary(), options)
    await assert.rejects(open({ quorum: 'majority', directory: '/dev/null/a' }), {
      name: 'ReplicaFilesError',
      message: /^\/dev\/null\/a cannot be used: ENOTDIR/,
    })
    await assert.rejects(open({ quorum: 0, directory: tmpdir() }), /directory needs quorum 'majority'/)
    await assert.rejects(open({ quorum: 'majority', fsync: true }), /fsync needs a directory/)
  })
})
