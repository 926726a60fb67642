// Feeds mutated frames, split at random places, to the server's dispatcher and to the decoder of replies. Each frame
// must get one reply or close its connection, and a closed connection must leave no resource open.

import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CallDispatcher } from '../../../src/connection/call-protocol/dispatcher.js'
import { FrameReader } from '../../../src/connection/call-protocol/frame-reader.js'
import {
  decodeCallMessage,
  encodeCallMessage,
  errorOfCallFailure,
} from '../../../src/connection/call-protocol/messages.js'
import type { CallTable } from '../../../src/connection/call-protocol/session.js'
import type { ClusterHandle } from '../../../src/connection/core/handle.js'
import { NodeMemory } from '../../../src/connection/core/node-memory.js'
import { Prng } from '../../../src/sim/prng.js'

const NAMES = ['id', 'handle', 'name', 'number', 'message', '$bytes', '$int', 'constructor', 'then', 'toJSON']
const LEAVES = [null, true, 0, 1, -1, 1.5, 2 ** 53, '', '7', 'ClosedError', 'callError', '\udc80', 2n ** 64n - 1n]
const CALLS = ['echo', 'open', 'close', 'cancel', 'ping', 'toString', '__proto__']

function anyValue(prng: Prng, depth: number): unknown {
  const kind = prng.int(depth === 0 ? 2 : 4)
  if (kind === 0) return prng.pick(LEAVES)
  if (kind === 1) return new Uint8Array(prng.int(9))
  return kind === 2 ? Object.values(anyObject(prng, depth - 1)) : anyObject(prng, depth - 1)
}

function anyObject(prng: Prng, depth: number): object {
  return Object.fromEntries(Array.from({ length: prng.int(3) }, () => [prng.pick(NAMES), anyValue(prng, depth)]))
}

function anyFrame(prng: Prng, id: number): Buffer {
  const whole = encodeCallMessage({ id, call: prng.pick(CALLS), args: anyObject(prng, 3) })
  const frame = prng.chance(0.05) ? whole.subarray(0, 4 + prng.int(whole.length - 4)) : whole
  while (prng.chance(0.3)) frame[prng.int(frame.length)] = prng.int(prng.chance(0.5) ? 128 : 256)
  frame.writeUInt32LE(prng.chance(0.01) ? 2 ** 31 + prng.int(2 ** 30) : frame.length - 4)
  return frame
}

export async function fuzzCalls(count: number, seed: number) {
  const prng = new Prng(seed, 'calls')
  const counts = { frames: 0, results: 0, errors: 0, disconnects: 0 }
  let open = 0
  const table: CallTable = {
    echo: args => ({ args }),
    open: (_, { session }) => {
      open++
      return { handle: session.add({ close: () => open-- }) }
    },
  }
  while (counts.frames < count) {
    const frames = new FrameReader(1 << 20)
    const socket = new Duplex({
      read: () => {},
      write: (frame: Buffer, _, done) => {
        const { event, error, result } = decodeCallMessage(frame.subarray(4))
        assert.ok(errorOfCallFailure(error ?? (result as { args?: unknown })?.args) instanceof Error)
        if (event === undefined) counts[error === undefined ? 'results' : 'errors']++
        done()
      },
    })
    const dispatcher = new CallDispatcher({
      memory: new NodeMemory(),
      socket: socket as Socket,
      frames,
      table,
      cluster: { nodeId: 1 } as ClusterHandle,
      peer: { pid: 1, uid: 0, gid: 0 },
      connection: 1,
      authorize: async () => {},
      grew: () => {},
      drop: reason => {
        assert.match(reason, /^(the (frame|JSON text|text|message)|\$bytes|\$int|a (frame|request)) /)
        counts.disconnects++
        socket.destroy()
      },
    })
    while (!socket.destroyed) {
      const frame = anyFrame(prng, ++counts.frames)
      const cut = prng.int(frame.length)
      for (const chunk of [frame.subarray(0, cut), frame.subarray(cut)]) {
        frames.add(chunk)
        dispatcher.read()
      }
      await nextTurn()
      assert.equal(counts.results + counts.errors + counts.disconnects, counts.frames, frame.toString('hex'))
    }
    assert.equal(open, 0, 'resources of a closed connection')
  }
  return counts
}
