import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { MessagePort } from 'node:worker_threads'
import { MainThreadPort } from '../../../../src/runtime/executive/main-thread-port.js'
import { SHARED_BYTES, SharedWord } from '../../../../src/runtime/executive/protocol.js'

describe("the executive's wait for the main thread", () => {
  it('takes a signal from before the wait once, and leaves the flag clear after a timeout', () => {
    const shared = new SharedArrayBuffer(SHARED_BYTES)
    const port = new MainThreadPort({} as MessagePort, shared, -1)
    new Int32Array(shared)[SharedWord.TO_EXECUTIVE] = 1
    assert.deepEqual([port.awaitRing(1), port.awaitRing(1), port.isRung], [true, false, false])
  })
})
