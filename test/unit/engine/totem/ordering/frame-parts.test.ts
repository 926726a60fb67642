import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { createMcastHeader } from '../../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../../src/base/wire/generation3.js'
import { Frame } from '../../../../../src/engine/totem/frame.js'
import { FrameParts, INCOMPLETE_FRAMES_MAX } from '../../../../../src/engine/totem/ordering/frame-parts.js'

function split(seq: number, littleEndian = true) {
  const bytes = new Uint8Array(randomBytes(30_001))
  createGeneration3({ littleEndian }).writeMcast({ ...createMcastHeader(), nodeId: 1, systemFrom: 1, seq }, bytes, 0)
  const frame = Object.assign(new Frame(bytes, 0, bytes.length), { len: bytes.length })
  const parts = [0, 1, 2].map(i => new FrameParts().cut(frame, i, 3)).map(({ buf, len }) => buf.slice(0, len))
  return { bytes, parts }
}

/** Returns the completed frame, or whether the part is passed on. */
function add(receiver: FrameParts, part: Uint8Array | undefined, changes = {}) {
  const wire = createGeneration3()
  const header = createMcastHeader()
  wire.open(part!, 0, part!.length)
  assert.ok(wire.readMcast(part!, 0, part!.length, header))
  const copy = receiver.add({ ...header, ...changes }, part!, 0, part!.length)
  return receiver.completed?.buf.slice(0, receiver.completed.len) ?? copy !== undefined
}

describe('the fragments of a forwarded Totem frame', () => {
  it('are reassembled in any arrival order and either byte order, and are each forwarded once', () => {
    const receiver = new FrameParts()
    const [a, b] = [split(1), split(2, false)]
    const arrivals = [a.parts[2], b.parts[0], a.parts[2], a.parts[0], b.parts[1], b.parts[2], a.parts[1]]
    assert.deepEqual(
      arrivals.map(part => add(receiver, part)),
      [true, true, false, true, true, b.bytes, a.bytes],
    )
  })

  it('are never combined with fragments of another frame or ring', () => {
    for (const seq of [1, 5]) {
      const receiver = new FrameParts()
      add(receiver, split(1).parts[0])
      if (seq === 1) receiver.clear()
      const { bytes, parts } = split(seq)
      assert.deepEqual(
        parts.toReversed().map(part => add(receiver, part)),
        [true, true, bytes],
      )
    }
  })

  it('are kept until delayed fragments arrive, for a limited number of frames', () => {
    const receiver = new FrameParts()
    const frames = Array.from({ length: INCOMPLETE_FRAMES_MAX + 1 }, (_, seq) => split(seq))
    for (const { parts } of frames) for (const part of parts.slice(1)) add(receiver, part)
    assert.deepEqual(add(receiver, frames[1]!.parts[0]), frames[1]!.bytes)
    assert.equal(add(receiver, frames[0]!.parts[0]), true)
  })

  it('are dropped if their header fields are inconsistent', () => {
    const wrong = [
      { guarantee: 0x303 },
      { guarantee: 0x900 },
      { guarantee: -1 },
      { nodeIdField: 9 },
      { nodeIdField: 1e9 },
    ]
    for (const changes of wrong) assert.equal(add(new FrameParts(), split(1).parts[0], changes), false)
  })
})
