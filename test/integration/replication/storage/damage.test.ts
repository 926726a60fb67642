// Damage and crashes: a directory has the same state, or reports damage, or reports the bound of its unreadable last
// batch. It never loses anything silently, and a crash is never reported as damage.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import type { FoundFiles } from '../../../../src/replication/storage/read-files.js'
import { SECTOR_BYTES, SimulatedFiles } from '../../../support/replication/simulated-files.js'
import { open, type Reopened, SELF, settle, TERM } from '../../../support/replication/stored-writer.js'

/** Written by real processes of the last release with version 1, each in two starts. */
const VERSION_1 = new URL('../../../../../test/data/replica-directories/', import.meta.url)
const LATER = { ...TERM, seq: 8 }
const LONG = 'x'.repeat(9000)

type Contents = ReadonlyMap<string, Uint8Array>

/** Two log files; the last batch has these commands, in a later term. */
async function written(last: readonly string[]): Promise<Reopened & { readonly files: SimulatedFiles }> {
  const files = new SimulatedFiles()
  const first = await open(files)
  first.writer.begin().append('a').directory.promise(TERM)
  await settle()
  await first.writer.directory.close()
  const next = await resume(files)
  next.writer.append('b').directory.promise(LATER)
  await settle()
  next.writer.term = LATER
  next.writer.append(...last)
  await settle()
  return { ...next, files }
}

async function resume(files: SimulatedFiles): Promise<Reopened> {
  const opened = await open(files)
  opened.writer.log = opened.writer.read(opened.found)
  return opened
}

/** Undefined if the directory is refused as damaged. */
async function savedOf(contents: Contents): Promise<FoundFiles['saved'] | undefined> {
  try {
    return (await open(new SimulatedFiles(contents))).found.saved
  } catch (error) {
    assert.match(String(error), /^ReplicaFilesError: \/memory\/\S+ is (damaged|missing|truncated).*Move \/memory away/)
    return undefined
  }
}

function changed(contents: Contents, name: string, change: (bytes: Uint8Array) => unknown): Contents {
  const bytes = new Uint8Array(contents.get(name)!)
  change(bytes)
  return new Map(contents).set(name, bytes)
}

function without(contents: Contents, name: string): Contents {
  return new Map([...contents].filter(([other]) => other !== name))
}

interface Fault {
  readonly kind: 'missing' | 'short' | 'flipped' | 'zeroed' | 'zeroed to the end'
  readonly what: string
  readonly contents: Contents
}

/** Every byte, but only a sample of long runs of one value. */
function* faultsOf(contents: Contents): Generator<Fault> {
  for (const [name, bytes] of contents) {
    const fault = (kind: Fault['kind'], at: number, damaged: Contents): Fault => {
      return { kind, what: `${name} ${kind} at ${at}`, contents: damaged }
    }
    yield fault('missing', 0, without(contents, name))
    for (let at = 0; at < bytes.length; at++) {
      const isInRun = at >= 32 && bytes.subarray(at - 32, at + 1).every(byte => byte === bytes[at])
      if (isInRun && at % 509 !== 0 && at < bytes.length - 1) continue
      yield fault(
        'flipped',
        at,
        changed(contents, name, copy => (copy[at]! ^= 1 << (at % 8))),
      )
      if (at % 8 !== 0 && !isInRun) continue
      yield fault('short', at, new Map(contents).set(name, bytes.subarray(0, at)))
      yield fault(
        'zeroed to the end',
        at,
        changed(contents, name, copy => copy.fill(0, at)),
      )
    }
    for (const size of [SECTOR_BYTES, 4096]) {
      for (let at = 0; at < bytes.length; at += size) {
        yield fault(
          'zeroed',
          at,
          changed(contents, name, copy => copy.fill(0, at, at + size)),
        )
      }
    }
  }
}

/** Stops `act` at each of its calls in turn, and yields what the next start may find. */
async function* crashes(
  start: SimulatedFiles,
  act: (files: SimulatedFiles) => Promise<unknown>,
): AsyncGenerator<SimulatedFiles> {
  for (let call = 1, isDone = false; !isDone; call++) {
    const files = start.restarted()
    files.failsAt = { call, isForEver: true }
    await act(files).catch(error => assert.match(String(error), /no space left/))
    isDone = files.calls < call
    yield files.restarted()
    yield* files.powerCuts()
  }
}

describe('a state directory that release 0.3.0 quarantined because its election term exceeds 2^53', () => {
  const WIDE = { ...TERM, seq: 8_835_955_221 * 2 ** 20 + 1 }
  const options = { replacesDamaged: true, self: { ...SELF, incarnation: 4 } }

  /** `lost`: a file that the set lacks. */
  async function setAside(promised = WIDE, lost = ''): Promise<{ intact: Contents; contents: Contents }> {
    const { files, writer } = await written(['c'])
    writer.directory.promise(promised)
    await settle()
    const intact = files.contents
    const replaced = new SimulatedFiles(without(intact, 'promise'))
    await open(replaced, options)
    return { intact, contents: without(replaced.contents.set('damaged-promise', intact.get('promise')!), lost) }
  }

  it('gets its files and its id back, despite a crash at any point', async () => {
    const { intact, contents } = await setAside()
    const expected = (await savedOf(intact))!
    assert.deepEqual([expected.promised, expected.entries.length], [WIDE, 3])
    for await (const files of crashes(new SimulatedFiles(contents), each => open(each, options))) {
      const { found, writer } = await open(files, options)
      assert.deepEqual([found.saved, writer.directory.directoryId], [expected, SELF])
      assert.doesNotMatch([...files.contents.keys()].join(), /damaged-|reinstating/)
    }
  })

  it('stays quarantined if its files are also damaged, or contain a different term', async () => {
    const lost = ['replica', 'promise', 'manifest', 'state-2', 'log-3'].map(name => setAside(WIDE, `damaged-${name}`))
    for (const { contents } of await Promise.all([...lost, setAside(LATER)])) {
      const { found, writer } = await open(new SimulatedFiles(contents), options)
      assert.deepEqual([found.saved.isDamaged, writer.directory.directoryId], [true, options.self])
    }
  })

  it('keeps any state that it has stored since the quarantine', async () => {
    const { contents } = await setAside()
    const files = new SimulatedFiles(without(contents, 'damaged-promise'))
    ;(await open(files, options)).writer.begin().append('new')
    await settle()
    const both = files.contents.set('damaged-promise', contents.get('damaged-promise')!)
    assert.deepEqual((await open(new SimulatedFiles(both), options)).commands, ['new'])
  })
})

describe("damage detection in a replica's state directory", () => {
  for (const [how, last] of [
    ['closed', ['c', LONG]],
    ['killed after a short batch', ['c', 'd']],
    ['killed after a long batch', ['c', LONG]],
  ] as const) {
    it(`never loses data silently if the writing process was ${how}`, async () => {
      const { files, writer } = await written(last)
      if (how === 'closed') await writer.directory.close()
      const intact = (await savedOf(files.contents))!
      assert.deepEqual([intact.entries.length, intact.promised, intact.unreadable], [4, LATER, undefined])
      const unreadable = { ...intact, entries: intact.entries.slice(0, 2), unreadable: { term: LATER, length: 4 } }
      const outcomes = new Set<string>()
      for (const { kind, what, contents } of faultsOf(files.contents)) {
        const saved = await savedOf(contents)
        outcomes.add(saved === undefined ? 'damage' : saved.unreadable === undefined ? 'same' : 'unreadable')
        if (saved === undefined) continue
        assert.ok(kind !== 'missing' && kind !== 'short', what)
        assert.ok(how !== 'closed' || !what.startsWith('log-') || kind !== 'flipped', what)
        assert.deepEqual(saved, saved.unreadable === undefined ? intact : unreadable, what)
      }
      assert.deepEqual([...outcomes].sort(), ['damage', 'same', ...(how === 'closed' ? [] : ['unreadable'])])
    })
  }

  it('ensures that damage is not reported after a mere torn write, wherever in a page the batch ends', async () => {
    const ends = new Set<number>()
    for (let size = 3200; size < 3800; size += 64) {
      const { files, writer } = await written(['c'])
      const name = [...files.contents.keys()].findLast(each => each.startsWith('log-'))!
      const before = files.contents.get(name)!
      writer.append('x'.repeat(size))
      await settle()
      ends.add((await open(new SimulatedFiles(files.contents))).found.unclosed!.log.end)
      // The sectors with the batch's identifier, its entries, and the two trailing identifiers.
      const sectors = [0, 2048, 4096, 8192]
      for (let lost = 0; lost < 2 ** sectors.length; lost++) {
        const torn = changed(files.contents, name, bytes => {
          for (const [i, at] of sectors.entries())
            if (lost & (1 << i)) bytes.set(before.subarray(at, at + SECTOR_BYTES), at)
        })
        assert.ok(((await savedOf(torn))?.entries.length ?? 0) >= 3, `${size} bytes, lost sectors ${lost.toString(2)}`)
      }
    }
    assert.ok([4032, 4096, 4160].every(end => ends.has(end)))
  })

  it('reports a missing last log file, even if the previous file looks like the last after a crash', async () => {
    const files = (await written(['c'])).files.restarted()
    ;(await resume(files)).writer.append('d')
    await settle()
    await assert.rejects(open(new SimulatedFiles(without(files.contents, 'log-4'))), /log-4 is missing/)
  })

  it('still finds the end of the last log batch after any one sector or page of that batch is zeroed', async () => {
    const { files, writer } = await written([LONG])
    writer.append(LONG, LONG)
    await settle()
    const log = Buffer.from(files.contents.get('log-3')!)
    const start = log.indexOf('CSRB', log.indexOf(LONG))
    const end = log.lastIndexOf(LONG) + LONG.length
    for (const size of [64, SECTOR_BYTES, 4096]) {
      for (let at = start - (start % size); at < end; at += size) {
        const saved = await savedOf(
          changed(files.contents, 'log-3', copy => copy.fill(0, Math.max(at, start), at + size)),
        )
        assert.deepEqual(
          [saved?.entries.length, saved?.unreadable],
          [3, { term: LATER, length: 5 }],
          `${size} at ${at}`,
        )
      }
    }
  })

  it('repairs one bad copy of the promised election term, and logs the repair', async () => {
    let { contents }: { contents: Contents } = (await written(['c'])).files
    for (const at of [20, 4096 + 20, 20]) {
      const files = new SimulatedFiles(changed(contents, 'promise', copy => copy[at]!++))
      const lines: string[] = []
      const { found } = await open(files, { log: (_, line) => lines.push(line) })
      assert.deepEqual(found.saved.promised, LATER)
      assert.match(lines.join(), /copies in \/memory\/promise was torn or damaged/)
      contents = files.contents
    }
  })

  it('ensures that damage is quarantined despite a crash at any point, and reported until repaired', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { contents } = (await written(['c'])).files
    const options = { replacesDamaged: true, self: { ...SELF, incarnation: 4 } }
    for (const name of ['replica', 'log-3']) {
      const damaged = without(contents, name)
      for await (const files of crashes(new SimulatedFiles(damaged), each => open(each, options))) {
        const { found, writer } = await open(files, options)
        assert.deepEqual(
          [found.saved.isDamaged, found.saved.image, writer.directory.directoryId],
          [true, undefined, options.self],
        )
        for (const [kept, bytes] of damaged) assert.deepEqual(files.contents.get(`damaged-${kept}`), bytes)
      }
    }
    let files = new SimulatedFiles(without(contents, 'state-2'))
    for (let round = 0; round < 3; round++) {
      const lines: string[] = []
      const { writer } = await open(files, { ...options, log: (level, line) => lines.push(`${level} ${line}`) })
      assert.match(lines.join(), /^error \/memory\/state-\d is missing/)
      // The image that follows a disk error is not a state from the others.
      files.failsAt = { call: files.calls + 1, isForEver: false }
      writer.directory.promise(TERM)
      await settle()
      t.mock.timers.tick(2000)
      await settle()
      assert.equal((await savedOf(files.contents))?.isDamaged, true)
      writer.begin()
      await settle()
      assert.equal((await savedOf(files.contents))?.isDamaged, false)
      assert.ok(files.contents.size <= 10, 'one set of damaged files is kept')
      files = new SimulatedFiles(without(files.contents, 'state-3'))
    }
  })
})

describe('an unreadable last batch in the log on disk', () => {
  async function unreadable(): Promise<SimulatedFiles> {
    const { contents } = (await written(['c', 'd', LONG])).files
    return new SimulatedFiles(changed(contents, 'log-3', copy => copy[5000]!++))
  }
  const bound = { term: LATER, length: 5 }

  it('is reported after every restart, until the log has grown back to the end of that batch', async () => {
    const act = async (files: SimulatedFiles): Promise<void> => {
      const { writer } = await resume(files)
      writer.term = LATER
      writer.append('c', 'd').renewImage()
      await writer.directory.close()
    }
    for await (const left of crashes(await unreadable(), act)) {
      assert.deepEqual((await open(left)).found.saved.unreadable, bound)
    }
    const files = await unreadable()
    await act(files)
    const { writer } = await resume(files)
    writer.term = LATER
    writer.append('e')
    await settle()
    assert.equal((await savedOf(files.contents))!.unreadable, undefined)
    writer.renewImage()
    await settle()
    assert.equal((await savedOf(files.contents))!.unreadable, undefined)
  })

  it('is reported until a snapshot that replaces the log is on disk', async () => {
    const files = await unreadable()
    const { writer } = await resume(files)
    const finish = writer.directory.startImage(1, 0)
    await settle()
    assert.deepEqual((await savedOf(files.contents))!.unreadable, bound)
    finish({ history: new Uint8Array(), state: new Uint8Array() })
    await settle()
    assert.equal((await savedOf(files.contents))!.unreadable, undefined)
  })

  it('is not reported when a killed process has written only the first pages of a batch', async () => {
    const { files, writer } = await written([LONG])
    const before = files.contents.get('log-3')!
    writer.append(LONG)
    await settle()
    const trailer = Buffer.from(files.contents.get('log-3')!).lastIndexOf('CSRB')
    for (let end = 0; end <= trailer; end += 4096) {
      const saved = await savedOf(changed(files.contents, 'log-3', copy => copy.set(before.subarray(end), end)))
      assert.deepEqual([saved?.entries.length, saved?.unreadable], [end === trailer ? 4 : 3, undefined], `at ${end}`)
    }
  })
})

describe("a replica's log that is reopened on a full volume", () => {
  async function append(files: SimulatedFiles, command: string): Promise<Reopened['writer']> {
    files.isFull = true
    const { writer } = await resume(files)
    writer.term = LATER
    writer.append(command)
    await settle()
    return writer
  }

  it('needs no free space, and keeps what it has stored through two crashes in a row', async () => {
    const { files, writer } = await written(['c'])
    const before = files.contents.get('log-3')!
    writer.append(LONG)
    await settle()
    const unfinished = changed(files.contents, 'log-3', copy => copy.set(before.subarray(8192), 8192))
    let stored = 3
    const act = async (each: SimulatedFiles): Promise<void> => {
      const next = await append(each, 'd'.repeat(5000))
      stored = Math.max(3, next.storedLength)
      await next.directory.close()
    }
    for await (const left of crashes(new SimulatedFiles(unfinished), act)) {
      const { entries, unreadable } = (await savedOf(left.contents))!
      assert.ok(entries.length >= stored)
      if (unreadable !== undefined) continue
      await append(left, 'e')
      const [synced] = left.powerCuts()
      assert.deepEqual((await open(synced!)).commands.slice(entries.length), ['e'])
    }
    assert.equal(stored, 4)
  })

  it('never drops a damaged batch silently', async () => {
    const act = async (files: SimulatedFiles): Promise<void> => (await append(files, 'd')).directory.close()
    for await (const left of crashes((await written([LONG])).files, act)) {
      const saved = await savedOf(changed(left.contents, 'log-3', copy => copy[5000]!++))
      assert.ok(saved === undefined || saved.unreadable?.length === 3)
    }
  })
})

describe('a failed fsync in a state directory', () => {
  it('does not let the next process trust data that is only in the page cache', async () => {
    const { files: start } = await written(['c'])
    for (let call = 1, isDone = false; !isDone; call++) {
      const files = start.restarted()
      const { writer } = await resume(files)
      files.failsAt = { call: files.calls + call, isForEver: false }
      writer.append(LONG).directory.promise({ ...TERM, seq: 12 })
      await settle()
      isDone = files.calls < files.failsAt.call
      const next = files.restarted()
      const { saved } = (await open(next)).found
      for (const left of next.powerCuts()) {
        const after = (await open(left)).found.saved
        assert.deepEqual([after.entries, after.promised], [saved.entries, saved.promised], `call ${call}`)
      }
      await writer.directory.close()
    }
  })

  it('is retried in the same one of the two on-disk copies of the election term, not in the intact one', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    for (const failing of [1, 2]) {
      const { files, writer } = await written(['c'])
      const offsets: number[] = []
      const openFile = files.open.bind(files)
      t.mock.method(files, 'open', async (name: string, isSynced?: boolean) => {
        const file = await openFile(name, isSynced)
        const write = (bytes: Uint8Array, at: number) =>
          offsets.push(at) === failing ? Promise.reject(new Error('EIO')) : file.write(bytes, at)
        return name === 'promise' ? { ...file, write } : file
      })
      writer.directory.promise({ ...TERM, seq: 12 })
      await settle()
      assert.equal(writer.promised.seq, LATER.seq)
      t.mock.timers.tick(2000)
      await settle()
      assert.deepEqual([offsets, writer.promised.seq], [failing === 1 ? [0, 0, 4096] : [0, 4096, 4096, 0], 12])
    }
  })
})

describe('a state directory in format version 1', () => {
  function sample(name: string): Contents {
    const directory = new URL(`${name}/`, VERSION_1)
    return new Map(readdirSync(directory).map(file => [file, new Uint8Array(readFileSync(new URL(file, directory)))]))
  }

  for (const [name, commands, history] of [
    ['closed', 'abcd', 'closed it cleanly'],
    ['killed', 'abcd', 'was killed'],
    ['unsynced', 'cd', 'left it unsynced'],
  ] as const) {
    it(`is migrated despite a crash at any point, if its last writer ${history}`, async () => {
      const files = new SimulatedFiles(sample(name))
      const first = await resume(files)
      assert.equal(first.commands.join('').replace(/[^a-d]/g, ''), commands)
      assert.deepEqual([first.found.saved.unreadable, first.found.saved.promised.seq > 0], [undefined, true])
      assert.notDeepEqual(first.writer.directory.directoryId, SELF)
      for await (const left of crashes(new SimulatedFiles(sample(name)), open)) {
        const { found, writer } = await open(left)
        assert.deepEqual(
          [found.saved, writer.directory.directoryId],
          [first.found.saved, first.writer.directory.directoryId],
        )
      }
      first.writer.append('e')
      await settle()
      assert.deepEqual((await open(files.restarted())).commands, [...first.commands, 'e'])
    })
  }

  it('reports damage, or an unreadable batch of unknown length, for any flipped bit', async () => {
    const contents = sample('killed')
    const intact = (await savedOf(contents))!
    for (const fault of faultsOf(contents)) {
      const isFoundAnyway = fault.kind === 'missing' && !fault.what.startsWith('log-3')
      if (fault.kind !== 'flipped' && !isFoundAnyway) continue
      const saved = await savedOf(fault.contents)
      if (saved?.unreadable !== undefined) assert.equal(saved.unreadable.length, Number.MAX_SAFE_INTEGER)
      else if (saved !== undefined) assert.deepEqual(saved, intact, fault.what)
    }
  })
})
