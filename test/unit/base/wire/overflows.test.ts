// The kinds of overflow that corosync 3.2.0 fixed in its decoders, for every protocol generation: counts whose sum or
// product wraps at 32 bits, and messages that are shorter than their fixed part.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  createCommitEntry,
  createCommitToken,
  createJoin,
  MessageType,
  type WireGeneration,
} from '../../../../src/base/wire/generation.js'
import { createLegacyGeneration } from '../../../../src/base/wire/generation-legacy.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { LEGACY_NAMES } from '../../../../src/base/wire/legacy-behaviour.js'

/** The lengths of the lists. No other field has these values, so the tests can find the counts by them. */
const [PROCS, FAILED] = [19, 23]
/** Enough bytes after a message that a decoder cannot fail for lack of them. */
const ROOM = 65_536

function generation(name: (typeof LEGACY_NAMES)[number] | '3', littleEndian: boolean): WireGeneration {
  if (name === '3') return createGeneration3({ littleEndian })
  return createLegacyGeneration({ name, nodeId: 1, own: [Uint8Array.of(10, 78, 0, 1)], littleEndian })
}

/** A copy of `message` in which each count of `changes` is replaced. */
function withCounts(message: Buffer, little: boolean, changes: readonly (readonly [number, number])[]): Buffer {
  const encoded = (value: number) => {
    const bytes = Buffer.alloc(4)
    new DataView(bytes.buffer).setUint32(0, value, little)
    return bytes
  }
  const copy = Buffer.from(message)
  for (const [count, value] of changes) copy.set(encoded(value), message.indexOf(encoded(count)))
  return copy
}

/** The counts at which `count * entryLength` reaches 2^31 or wraps to almost nothing. */
function wrapping(entryLength: number): number[] {
  return [2 ** 31, 2 ** 32, 2 ** 33].map(product => Math.ceil(product / entryLength)).concat(2 ** 31, 2 ** 32 - 1)
}

for (const name of ['3', ...LEGACY_NAMES] as const) {
  for (const little of [true, false]) {
    describe(`the decoder of generation ${name}, for a ${little ? 'little' : 'big'}-endian sender,`, () => {
      const [sender, wire] = [generation(name, little), generation(name, true)]
      const self = sender.processorOfNode(1)
      const list = (length: number) => new Array<number>(length).fill(self)

      it('rejects a join whose list lengths wrap when they are added or multiplied (CVE-2026-35092)', () => {
        const join = { ...createJoin(), nodeId: 1, systemFrom: self, procList: list(PROCS), failedList: list(FAILED) }
        const message = Buffer.alloc(ROOM)
        sender.writeJoin(join, message, 0)
        const accepts = (procs: number, failed: number) => {
          const bytes = withCounts(message, little, [
            [PROCS, procs],
            [FAILED, failed],
          ])
          assert.equal(wire.open(bytes, 0, ROOM), MessageType.join)
          return wire.readJoin(bytes, 0, ROOM, createJoin())
        }
        assert.ok(accepts(PROCS, FAILED))
        for (const count of wrapping(wire.joinLength(1, 0) - wire.joinLength(0, 0))) {
          const rest = 2 ** 32 - count
          assert.deepEqual([accepts(count, 0), accepts(1, count), accepts(count, rest)], [false, false, false])
        }
      })

      const entry = { ...createCommitEntry(), ring: { ...createCommitEntry().ring, rep: sender.repOf(self) } }
      const token = { ...createCommitToken(), nodeId: 1, ring: entry.ring, members: list(PROCS) }
      const message = Buffer.alloc(ROOM)
      const length = sender.writeCommitToken({ ...token, entries: token.members.map(() => entry) }, message, 0)
      const accepts = (bytes: Buffer, len: number) =>
        wire.open(bytes, 0, len) === MessageType.commitToken && wire.readCommitToken(bytes, 0, len, createCommitToken())

      it('rejects a commit token whose member count wraps when it is multiplied (CVE-2026-81666)', () => {
        assert.ok(accepts(withCounts(message, little, [[PROCS, PROCS]]), ROOM))
        for (const count of wrapping(wire.commitTokenLength(1) - wire.commitTokenLength(0))) {
          assert.equal(accepts(withCounts(message, little, [[PROCS, count]]), ROOM), false, `${count} members`)
        }
      })

      it('rejects a truncated commit token, even if the rest is still in the buffer (CVE-2026-35091)', () => {
        assert.ok(accepts(message, length))
        for (let len = 0; len < length; len++) assert.equal(accepts(message, len), false, `${len} bytes`)
      })
    })
  }
}
