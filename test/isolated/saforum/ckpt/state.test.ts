import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CheckpointFlag } from '../../../../src/saforum/ckpt/attributes.js'
import type { CheckpointDeadline } from '../../../../src/saforum/ckpt/content.js'
import {
  type CheckpointAttributes,
  type CheckpointCommand,
  encodeCheckpointCommand,
} from '../../../../src/saforum/ckpt/layout.js'
import { MAX_CHECKPOINT_BYTES } from '../../../../src/saforum/ckpt/sections.js'
import { type CheckpointAnswer, CheckpointTable, NEVER_EXPIRES } from '../../../../src/saforum/ckpt/state.js'
import { randomFrom } from '../../../support/testbed/faults.js'

const NS_PER_MS = 1_000_000n
const ATTRIBUTES: CheckpointAttributes = {
  creationFlags: CheckpointFlag.ALL_REPLICAS,
  checkpointSize: 100,
  retentionDuration: 5n * NS_PER_MS,
  maxSections: 5,
  maxSectionSize: 100,
  maxSectionIdSize: 10,
}

const owner = (nodeId: number) => ({ nodeId, pid: 7 })
const bytesOf = (text: string) => new TextEncoder().encode(text)
const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

type Wanted = CheckpointCommand extends infer Each ? (Each extends unknown ? Omit<Each, 'clock'> : never) : never

class Checkpoints {
  readonly deadlines = new Set<CheckpointDeadline>()
  readonly table = new CheckpointTable({
    began: deadline => this.deadlines.add(deadline),
    ended: deadline => this.deadlines.delete(deadline),
  })

  do(command: Wanted, node = 1, clock = 0): CheckpointAnswer {
    return this.table.apply(encodeCheckpointCommand({ ...command, clock } as CheckpointCommand), owner(node))
  }

  open(number: number, options: Partial<CheckpointAttributes> | undefined = {}, node = 1, name = 'c'): number {
    const answer = this.do({ kind: 'open', number, name, attributes: { ...ATTRIBUTES, ...options } }, node)
    assert.equal(answer.refusal, undefined)
    return answer.checkpoint!
  }

  create(checkpoint: number, id: string, data = '', expirationTime = NEVER_EXPIRES): CheckpointAnswer {
    return this.do({ kind: 'create', checkpoint, section: bytesOf(id), expirationTime, data: bytesOf(data) })
  }

  write(checkpoint: number, ...pieces: [id: string, offset: number, data: string][]): CheckpointAnswer {
    const all = pieces.map(([id, offset, data]) => ({ section: bytesOf(id), offset, data: bytesOf(data) }))
    return this.do({ kind: 'write', checkpoint, pieces: all })
  }

  /** Expires all pending deadlines. */
  expire(): void {
    this.do({ kind: 'expire', deadlines: [...this.deadlines].map(({ number }) => number) }, 3)
  }

  content(checkpoint: number): string {
    const sections = [...this.table.find(checkpoint)!.sections.all()]
    return sections.map(({ id, bytes, size }) => `${textOf(id)}=${textOf(bytes.subarray(0, size))}`).join(' ')
  }
}

describe('a batch of SA Forum checkpoint writes', () => {
  const start = (level: number) => {
    const all = new Checkpoints()
    all.table.featureLevelChanged(level)
    const checkpoint = all.open(1)
    all.create(checkpoint, 'a')
    const commands = ['a123', 'a4', 'b5', 'a6'].map(text =>
      encodeCheckpointCommand({
        kind: 'overwrite',
        checkpoint,
        section: bytesOf(text[0]!),
        data: bytesOf(text),
        clock: 0,
      }),
    )
    return { all, commands, content: () => all.content(checkpoint) }
  }

  it('stops at the first refused write', () => {
    const { all, commands, content } = start(6)
    assert.equal(all.table.stored.growthOf(encodeCheckpointCommand({ kind: 'batch', commands })), 4)
    assert.deepEqual(all.do({ kind: 'batch', commands }), { refusal: 'missing' })
    assert.equal(content(), 'a=a4')
  })

  it('has no effect in an older cluster (below feature level 6), or if it contains a non-write command', () => {
    for (const [level, error] of [
      [5, /needs feature level 6/],
      [6, /cannot contain the command 'unlink'/],
    ] as const) {
      const { all, commands, content } = start(level)
      commands.push(encodeCheckpointCommand({ kind: 'unlink', name: 'c' }))
      assert.throws(() => all.do({ kind: 'batch', commands }), error)
      assert.equal(content(), 'a=')
    }
  })
})

describe('the sections of an SA Forum checkpoint', () => {
  it('are written atomically from several fragments, with zeros in the gaps', () => {
    const all = new Checkpoints()
    const id = all.open(1)
    all.create(id, 'a', 'one')
    all.create(id, 'b')
    assert.deepEqual(all.write(id, ['a', 1, 'NE more'], ['b', 2, 'x'], ['a', 0, 'O']), {})
    assert.equal(all.content(id), 'a=ONE more b=\0\0x')
    const faults = [
      all.write(id, ['a', 0, 'x'], ['a', 100, 'x']),
      all.write(id, ['a', 0, 'x'], ['b', 0, 'x'], ['c', 0, 'x']),
      all.write(id, ['a', 0, '']),
    ]
    assert.deepEqual(faults, [
      { refusal: 'invalid', index: 1 },
      { refusal: 'missing', index: 2 },
      { refusal: 'invalid', index: 0 },
    ])
    assert.equal(all.content(id), 'a=ONE more b=\0\0x')
    assert.equal(all.table.find(id)!.sections.memoryUsed, 11)
  })

  it('keep no old data after an overwrite', () => {
    const all = new Checkpoints()
    const id = all.open(1)
    all.create(id, 'a', 'a long text')
    all.do({ kind: 'overwrite', checkpoint: id, section: bytesOf('a'), data: bytesOf('x') })
    all.write(id, ['a', 4, 'y'])
    assert.equal(all.content(id), 'a=x\0\0\0y')
    assert.equal(all.table.find(id)!.sections.memoryUsed, 5)
  })

  it('cannot be created twice, or beyond the limits of the checkpoint', () => {
    const all = new Checkpoints()
    const id = all.open(1, { maxSections: 2 })
    assert.equal(all.create(id, 'a', 'x'.repeat(101)).refusal, 'invalid')
    assert.equal(all.create(id, 'eleven byte').refusal, 'invalid')
    assert.equal(all.create(id, 'a').refusal, undefined)
    assert.equal(all.create(id, 'a').refusal, 'exists')
    assert.equal(all.create(id, 'b').refusal, undefined)
    assert.equal(all.create(id, 'c').refusal, 'full')
  })

  it('never exceed the memory limit of the checkpoint', () => {
    const all = new Checkpoints()
    const id = all.open(1, { maxSectionSize: 2 ** 50 })
    all.create(id, 'a')
    all.create(id, 'b', 'x')
    assert.deepEqual(all.write(id, ['a', 2 ** 40, 'x']), { refusal: 'full', index: 0 })
    assert.deepEqual(all.write(id, ['a', MAX_CHECKPOINT_BYTES - 2, 'x'], ['b', 1, 'x']), { refusal: 'full', index: 1 })
    assert.equal(all.table.find(id)!.sections.memoryUsed, 1)
  })

  it('get unique generated ids until all ids of the allowed length are used up', () => {
    const all = new Checkpoints()
    const long = all.create(all.open(1), '')
    assert.deepEqual(long.section, Uint8Array.of(0, 0, 0, 1, 0, 0, 0, 1))
    const id = all.open(2, { maxSections: 1000, maxSectionIdSize: 1 }, 1, 'short')
    const answers = Array.from({ length: 257 }, () => all.create(id, ''))
    assert.equal(new Set(answers.map(({ section }) => section?.[0])).size, 257)
    assert.equal(answers.at(-1)!.refusal, 'full')
  })

  it('are not deleted at their old expiration time once that time has been changed', () => {
    const all = new Checkpoints()
    const id = all.open(1)
    for (const name of ['a', 'b', 'c']) all.create(id, name, '', 2n * NS_PER_MS + 1n)
    assert.deepEqual(
      [...all.deadlines].map(({ ttlMs }) => ttlMs),
      [3, 3, 3],
    )
    const before = [...all.deadlines].map(({ number }) => number)
    all.do({ kind: 'limit', checkpoint: id, section: bytesOf('b'), expirationTime: 9n * NS_PER_MS })
    all.do({ kind: 'limit', checkpoint: id, section: bytesOf('c'), expirationTime: NEVER_EXPIRES })
    all.do({ kind: 'expire', deadlines: before }, 2)
    assert.equal(all.content(id), 'b= c=')
    all.expire()
    assert.equal(all.content(id), 'c=')
    assert.equal(all.deadlines.size, 0)
  })

  it('take the same time per operation regardless of their number', () => {
    const all = new Checkpoints()
    const ids = [1, 2].map(number => all.open(number, { maxSections: 50_000 }, 1, `c${number}`))
    const cost = (from: number, to: number) => {
      const began = process.cpuUsage()
      for (let n = from; n < to; n++) {
        const id = ids[n % 2]!
        all.create(id, `${n}`, 'x', 1n << 60n)
        if (n < 4000 || n >= 38_000) all.write(id, [`${n}`, 1, 'y'])
      }
      return process.cpuUsage(began).user / 1000
    }
    cost(0, 2000)
    const first = cost(2000, 4000)
    cost(4000, 38_000)
    const last = cost(38_000, 40_000)
    assert.equal(all.deadlines.size, 40_000)
    // A generous bound: an implementation that scans all of them would take twenty times as long.
    assert.ok(last < 8 * first + 50, `${last} ms after ${first} ms`)
  })
})

describe('an SA Forum checkpoint', () => {
  it('is kept for its retention time after the last client closes it', () => {
    const all = new Checkpoints()
    const id = all.open(1)
    all.open(1, {}, 2)
    all.do({ kind: 'close', numbers: [1] })
    assert.equal(all.deadlines.size, 0)
    all.table.left([owner(2)])
    assert.deepEqual(
      [...all.deadlines].map(({ ttlMs }) => ttlMs),
      [5],
    )
    const old = [...all.deadlines].map(({ number }) => number)
    assert.equal(all.open(2), id)
    all.do({ kind: 'expire', deadlines: old })
    assert.notEqual(all.table.find(id), undefined)
    all.do({ kind: 'close', numbers: [2] })
    all.expire()
    assert.equal(all.table.find(id), undefined)
    assert.notEqual(all.open(3), id)
  })

  it('is deleted at the last close if it is unlinked or has no retention time', () => {
    const all = new Checkpoints()
    const old = all.open(1)
    all.do({ kind: 'unlink', name: 'c' })
    assert.equal(all.do({ kind: 'unlink', name: 'c' }).refusal, 'missing')
    assert.equal(all.do({ kind: 'retain', checkpoint: old, duration: 1n }).refusal, 'unfit')
    const other = all.open(2, { retentionDuration: 0n })
    assert.notEqual(other, old)
    all.table.left([owner(1)])
    assert.deepEqual([all.table.find(old), all.table.find(other)], [undefined, undefined])
    assert.equal(all.create(old, 'a').refusal, 'gone')
  })

  it('is reopened for a client that was wrongly presumed dead, except for handles that it has closed', () => {
    const all = new Checkpoints()
    const [id, other] = [all.open(1), all.open(2, {}, 1, 'other')]
    all.table.left([owner(1)])
    all.open(3, {}, 1, 'third')
    assert.equal(all.deadlines.size, 2)
    all.do({ kind: 'keep', openings: [{ number: 1, checkpoint: id }] })
    assert.deepEqual(
      [...all.deadlines].map(({ checkpoint }) => checkpoint === id),
      [false, false],
    )
    all.expire()
    assert.notEqual(all.table.find(id), undefined)
    assert.equal(all.table.find(other), undefined)
  })

  it('has an active replica only until the owner of that replica leaves', () => {
    const all = new Checkpoints()
    const id = all.open(1, { creationFlags: CheckpointFlag.ACTIVE_REPLICA | CheckpointFlag.COLLOCATED })
    all.open(1, { creationFlags: CheckpointFlag.ACTIVE_REPLICA | CheckpointFlag.COLLOCATED }, 2)
    assert.equal(all.create(id, 'a').refusal, 'missing')
    all.do({ kind: 'activate', checkpoint: id }, 2)
    assert.equal(all.create(id, 'a').refusal, undefined)
    all.table.left([owner(2)])
    assert.equal(all.create(id, 'b').refusal, 'missing')
    assert.equal(all.do({ kind: 'activate', checkpoint: all.open(2, {}, 1, 'x') }).refusal, 'unfit')
  })
})

/** A random command, with few names so that commands collide. */
function randomCommand(random: () => number): Wanted {
  const below = (n: number) => Math.floor(random() * n)
  const checkpoint = 1 + below(12)
  const section = bytesOf(['a', 'b', 'c', ''][below(4)]!)
  const name = ['x', 'y'][below(2)]!
  const data = bytesOf('.'.repeat(below(60)))
  const expirationTime = [NEVER_EXPIRES, NS_PER_MS][below(2)]!
  const number = 1 + below(5)
  const maxSections = 1 + below(2) * 2
  const commands: Wanted[] = [
    { kind: 'open', number: below(1000), name, attributes: { ...ATTRIBUTES, maxSections } },
    { kind: 'close', numbers: Array.from({ length: 100 }, () => below(1000)) },
    { kind: 'keep', openings: [{ number, checkpoint }] },
    { kind: 'unlink', name },
    { kind: 'retain', checkpoint, duration: BigInt(below(3)) },
    { kind: 'create', checkpoint, section, expirationTime, data },
    { kind: 'create', checkpoint, section, expirationTime, data },
    { kind: 'delete', checkpoint, section },
    { kind: 'limit', checkpoint, section, expirationTime },
    { kind: 'write', checkpoint, pieces: [{ section, offset: below(60), data }] },
    { kind: 'overwrite', checkpoint, section, data },
    { kind: 'expire', deadlines: [below(40)] },
  ]
  return commands[below(commands.length)]!
}

describe('a snapshot of the checkpoint state machine', () => {
  it('restores a state that gives the same results for later commands', () => {
    let done = 0
    for (let seed = 1; seed <= 40; seed++) {
      const random = randomFrom(seed)
      const [all, copy] = [new Checkpoints(), new Checkpoints()]
      for (let step = 0; step < 100; step++) {
        if (random() < 0.2) copy.table.restore(all.table.snapshot())
        const command = randomCommand(random)
        const node = random() < 0.5 ? 1 : 2
        const answer = all.do(command, node)
        if (answer.refusal === undefined) done++
        assert.deepEqual(copy.do(command, node), answer)
        if (random() < 0.05) for (const each of [all, copy]) each.table.left([owner(1), owner(2)])
        assert.deepEqual(copy.table.snapshot(), all.table.snapshot())
        assert.deepEqual(copy.deadlines, all.deadlines)
      }
    }
    assert.ok(done > 1000, `only ${done} commands were done`)
  })

  it('is rejected without effect if it is truncated or has another version', () => {
    const all = new Checkpoints()
    all.create(all.open(1), 'a', 'x')
    const snapshot = all.table.snapshot()
    assert.throws(() => all.table.restore(Uint8Array.from([3, ...snapshot.subarray(1)])), /version 3, not 1 or 2/)
    assert.throws(() => all.table.restore(snapshot.subarray(0, -1)), /malformed data: truncated/)
    assert.deepEqual(all.table.snapshot(), snapshot)
  })
})

describe('commands to the SA Forum checkpoint state machine', () => {
  it('are rejected without effect if they are malformed', () => {
    const all = new Checkpoints()
    all.open(1)
    const before = all.table.snapshot()
    const unlink = encodeCheckpointCommand({ kind: 'unlink', name: 'c' })
    for (const bytes of [unlink.subarray(0, -1), Uint8Array.from([...unlink, 0]), Uint8Array.of(99, 0, 0, 0)]) {
      assert.throws(() => all.table.apply(bytes, owner(1)), RangeError)
    }
    assert.deepEqual(all.table.snapshot(), before)
  })
})
