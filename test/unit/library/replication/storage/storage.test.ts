// The files of a replica: what is in them after any end, and what they say when they cannot be used.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { crc32 } from 'node:zlib'
import { FieldReader, FieldWriter } from '../../../../../src/library/codecs/fields.js'
import { EntryKind, ReplicaLog } from '../../../../../src/library/replication/consensus/log.js'
import { NO_TERM, type Term } from '../../../../../src/library/replication/consensus/term.js'
import { type Replica, type ReplicaOptions, replicate } from '../../../../../src/library/replication/replicate.js'
import {
  type DirectoryOptions,
  ReplicaDirectory,
  type StoredCore,
} from '../../../../../src/library/replication/storage/directory.js'
import { DirectoryFiles, type StorageFiles } from '../../../../../src/library/replication/storage/files.js'
import type { FoundFiles } from '../../../../../src/library/replication/storage/read-files.js'
import { fakeCluster, quiesce, settled } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'
import { Diary } from '../../../../support/replication/diary.js'
import { MemoryFiles } from '../../../../support/replication/memory-files.js'

/** Written by the release that had these files first. */
const SAMPLE = fileURLToPath(new URL('../../../../../../test/data/replica-files/', import.meta.url))
const SELF = { nodeId: 1, pid: 2, incarnation: 3 }
const STATE_BYTES = 10
const TERM = { ...NO_TERM, seq: 4, nodeId: 1 }

/** A replica, as far as its files see it: its state is the list of its commands. */
class Writer implements StoredCore {
  directory!: ReplicaDirectory
  log = new ReplicaLog()
  #number = 0
  /** Length of the log that is on disk for certain, and what was promised. */
  storedLength = 0
  promised: Term = NO_TERM
  /** As they were told; 'none' when the disk works again. */
  readonly troubles: string[] = []
  #logNumber = 0

  begin(): this {
    this.log.begin({ stateId: [1, 2], voters: [1], homes: [SELF] })
    this.#number = 0
    this.rewrite()
    return this
  }

  append(...texts: readonly string[]): this {
    for (const text of texts) {
      const data = new TextEncoder().encode(text)
      const { committed } = this.log
      const entry = {
        kind: EntryKind.COMMAND,
        term: TERM,
        from: SELF,
        number: ++this.#number,
        data,
        voters: [],
        members: [],
      }
      this.log.append(entry)
      this.directory.append({ entry, index: this.log.point.length, committed })
    }
    return this
  }

  read({ saved }: FoundFiles): ReplicaLog {
    const log = ReplicaLog.read(new FieldReader(saved.image!.history))
    for (const { entry } of saved.entries) log.append(entry)
    this.#number = log.lastNumber(SELF)
    return log
  }

  rewrite(): void {
    this.storedLength = 0
    this.#save(++this.#logNumber)
  }

  renewImage(): void {
    this.#save(this.#logNumber)
  }

  #save(log: number): void {
    const finish = this.directory.startImage(log, this.log.point.length)
    const fields = new FieldWriter()
    this.log.write(fields)
    finish({ history: fields.finish(), state: new Uint8Array(STATE_BYTES) })
  }

  storageFailed(): void {
    this.#logNumber++
  }

  stored(log: number, length: number): void {
    if (log === this.#logNumber) this.storedLength = Math.max(this.storedLength, length)
  }

  promiseStored(term: Term): void {
    this.promised = term
  }
}

interface Reopened {
  readonly writer: Writer
  /** The texts of the commands that came after the image. */
  readonly commands: readonly string[]
  readonly found: FoundFiles
}

async function open(files: StorageFiles, options: Partial<DirectoryOptions> = {}): Promise<Reopened> {
  const writer = new Writer()
  const directory = await ReplicaDirectory.open(files, { name: 'state', self: SELF, isSynced: true, ...options })
  const found = directory.takeFound()!
  directory.attach(writer, {
    wake: () => {},
    diskTroubled: error => writer.troubles.push(error?.message ?? 'none'),
  })
  writer.directory = directory
  const commands = found.saved.entries.map(({ entry }) => new TextDecoder().decode(entry.data))
  return { writer, commands, found }
}

/** Of files in memory: all that can be done is done. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise(resolve => setImmediate(resolve))
}

/** A state that begins, gets on, is written anew, and gives way to another one. */
async function live(writer: Writer): Promise<void> {
  writer.begin().append('a')
  writer.directory.promise(TERM)
  await settle()
  writer.append('b', 'c').renewImage()
  writer.append('d')
  await settle()
  writer.begin().append('e')
  writer.directory.promise({ ...TERM, seq: 8 })
  await settle()
}

/** What is left has all that was said to be on disk. */
async function checkLeft(files: StorageFiles, { storedLength, promised }: Writer, when: string): Promise<void> {
  const { found } = await open(files)
  assert.ok(found.length >= storedLength, `${when}: ${found.length} entries of ${storedLength}`)
  assert.ok(found.saved.promised.seq >= promised.seq, `${when}: promise`)
}

describe('the files of a replica', () => {
  it('have what was written, and are used by one replica at a time', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const { writer } = await open(new DirectoryFiles(path))
    writer.begin().append('a', 'b').directory.promise(TERM)
    await assert.rejects(open(new DirectoryFiles(path)), /used by another replica/)
    // The lock of the system is for other processes.
    const script = `import { DirectoryFiles } from ${JSON.stringify(import.meta.resolve('../../../../../src/library/replication/storage/files.js'))}
      console.log(await new DirectoryFiles(process.argv[1]).lock())`
    const other = spawnSync(process.execPath, ['--input-type=module', '-e', script, path], { encoding: 'utf8' })
    assert.equal(other.stdout, 'false\n', other.stderr)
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

  it('tell apart the logs of two cores, one after the other', async () => {
    const files = new MemoryFiles()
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
    assert.deepEqual((await open(new MemoryFiles(files.contents))).commands, ['a', 'b'])
    finish({ history: new Uint8Array(), state: new Uint8Array() })
    await settle()
    assert.ok(stored.includes(1))
    assert.deepEqual((await open(new MemoryFiles(files.contents))).commands, ['c'])
  })

  it('are whole wherever the last of them ends', async () => {
    const files = new MemoryFiles()
    const { writer } = await open(files)
    writer.begin()
    for (const text of ['a', 'b']) {
      writer.append(text)
      await settle()
    }
    const { contents } = files
    const name = [...contents.keys()].find(each => each.startsWith('log-'))!
    const log = contents.get(name)!
    const counts = new Set<number>()
    for (let length = 0; length <= log.length; length++) {
      const { commands, found } = await open(new MemoryFiles(new Map(contents).set(name, log.subarray(0, length))))
      assert.deepEqual(commands, ['a', 'b'].slice(0, commands.length))
      const [torn] = found.torn
      if (torn !== undefined) assert.equal(torn.length + torn.bytes, length)
      counts.add(commands.length)
    }
    assert.deepEqual([...counts], [0, 1, 2])
  })

  it('have all that was said to be on disk, whenever the power fails', async () => {
    for (let call = 1, isDone = false; !isDone; call++) {
      const files = new MemoryFiles()
      files.failsAt = { call, isForEver: true }
      const opened = await open(files).catch(() => undefined)
      if (opened === undefined) continue
      const { writer } = opened
      await live(writer)
      isDone = files.calls < call
      await checkLeft(files.left, writer, `power cut at call ${call}`)
      await checkLeft(new MemoryFiles(files.contents), writer, `end at call ${call}`)
      writer.directory.close()
    }
  })

  it('are written again when the disk has failed, and the program is told', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    let failures = 0
    for (let call = 1, isDone = false; !isDone; call++) {
      const files = new MemoryFiles()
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
      await checkLeft(files.left, writer, `after a failure of call ${call}`)
      await writer.directory.close()
    }
    assert.ok(failures > 20, `${failures} failures`)
  })

  it('begin with a newer state when the log has grown, and commands go on meanwhile', async t => {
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
    assert.deepEqual(readdirSync(path).sort(), ['lock', 'log-3', 'replica', 'state-3'])
    const { commands, found, writer: next } = await open(new DirectoryFiles(path))
    assert.ok(commands.length <= 1 && found.length === 5, `${commands.length} of ${found.length} commands`)
    await next.directory.close()
  })

  it('are refused when something is missing that was on disk', async () => {
    const files = new MemoryFiles()
    const { writer } = await open(files)
    writer.begin()
    for (const text of ['a', 'b', 'c']) {
      writer.append(text)
      await settle()
    }
    const { contents } = files
    for (const [name, at] of [
      ['replica', 20],
      ['state-2', 40],
      ['log-2', 60],
    ] as const) {
      const bytes = contents.get(name)!.slice()
      bytes[at]! ^= 1
      const words = new RegExp(`/memory/${name} is damaged at byte \\d+. Move /memory away`)
      await assert.rejects(open(new MemoryFiles(new Map(contents).set(name, bytes))), words)
    }
  })

  it('are refused when they belong to something else', async () => {
    const files = new MemoryFiles()
    await open(files)
    const again = () => new MemoryFiles(files.contents)
    await assert.rejects(open(again(), { name: 'other' }), /belongs to the state 'state', not 'other'/)
    await assert.rejects(open(again(), { self: { ...SELF, nodeId: 2 } }), /belongs to node 1, and this is node 2/)
    const newer = files.contents.get('replica')!.slice()
    newer[6] = 2
    new DataView(newer.buffer).setUint32(12, crc32(newer.subarray(16), crc32(newer.subarray(0, 12))), true)
    const later = new MemoryFiles(new Map([['replica', newer]]))
    await assert.rejects(open(later), /replica was written by a later release/)
  })

  it('of the first format can be read', async () => {
    const names = readdirSync(SAMPLE)
    const files = new MemoryFiles(new Map(names.map(name => [name, readFileSync(join(SAMPLE, name))])))
    const { writer, commands, found } = await open(files)
    assert.deepEqual([commands, found.saved.promised], [['a', 'b'], TERM])
    assert.deepEqual(found.saved.image?.state, new Uint8Array(STATE_BYTES))
    assert.deepEqual([writer.directory.home, writer.read(found).voters], [SELF, [1]])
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

describe('replicas with a directory', () => {
  for (const fsync of [true, false]) {
    it(`continue after all have ended, ${fsync ? 'also when one does not come back' : 'when all come back'}`, async t => {
      const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
      t.after(() => rmSync(path, { recursive: true }))
      const { cpg, all } = await replicas(path, [1, 2, 3], fsync)
      for (const [i, text] of ['a', 'b', 'c'].entries()) {
        assert.equal(await settled(cpg, all[i]!.replica.submit(text)), i + 1)
      }
      // As they are at this moment, which is what a power cut leaves.
      const copy = join(path, 'copy')
      if (!fsync) await closeAll(cpg, all)
      for (const node of [1, 2, 3]) cpSync(join(path, `${node}`), join(copy, `${node}`), { recursive: true })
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

  it('refuse one that does not wait for its disk as they do', async t => {
    const path = mkdtempSync(join(tmpdir(), 'replica-files-'))
    t.after(() => rmSync(path, { recursive: true }))
    const { cpg, all, clusters } = await replicas(path, [1, 2, 3], true)
    await settled(cpg, all[2]!.replica.close())
    const late = await settled(cpg, replicate(clusters[2]!, 'diary', new Diary(), { quorum: 'majority' }))
    await assert.rejects(settled(cpg, late.active()), /this replica needs a directory and fsync/)
    await closeAll(cpg, all.slice(0, 2))
  })

  it('keep their state when all restart with the other value of fsync', async t => {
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
    // In one step: the replica may be writing there.
    renameSync(join(path, '3'), join(path, 'away'))
    // Each new ring has to be written down.
    cpg.reconfigure([[1, 2], [3]])
    await quiesce(cpg)
    cpg.reconfigure([[1, 2, 3]])
    while (three!.diskError === undefined) await quiesce(cpg)
    assert.match(three!.diskError.message, /^ENOENT/)
    assert.equal(await settled(cpg, one!.submit('a')), 1)
    assert.equal(one!.diskError, undefined)
    mkdirSync(join(path, '3'))
    while (three!.diskError !== undefined) {
      await new Promise(resolve => setTimeout(resolve, 20))
      await quiesce(cpg)
    }
    await closeAll(cpg, all)
  })

  it('say why a directory cannot be used', async () => {
    const { cluster } = fakeCluster(new FakeCpg(), 1)
    const open = (options: ReplicaOptions) => replicate(cluster, 'diary', new Diary(), options)
    await assert.rejects(open({ quorum: 'majority', directory: '/dev/null/a' }), {
      name: 'ReplicaFilesError',
      message: /^\/dev\/null\/a cannot be used: ENOTDIR/,
    })
    await assert.rejects(open({ directory: tmpdir() }), /directory needs quorum 'majority'/)
    await assert.rejects(open({ quorum: 'majority', fsync: true }), /fsync needs a directory/)
  })
})
