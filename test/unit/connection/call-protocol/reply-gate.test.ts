import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ReplyGate } from '../../../../src/connection/call-protocol/reply-gate.js'
import { VirtualClock } from '../../../../src/testing/virtual-clock.js'

const MIB = 2 ** 20

it('the server holds back a large reply until the previous one is read, or its reader disconnects or is too slow', async () => {
  const clock = new VirtualClock()
  const gate = new ReplyGate(MIB, { now: () => clock.nowMs, after: clock.after.bind(clock) })
  const sockets: { writableLength: number }[] = []
  const reply = () => gate.wrote(sockets[sockets.push({ writableLength: MIB }) - 1]!, MIB)
  const repliesAfter = async (ms: number) => {
    clock.moveTo(clock.nowMs + ms)
    await new Promise(setImmediate)
    return sockets.length
  }
  assert.equal(gate.enter(), undefined)
  reply()
  for (let i = 0; i < 4; i++) gate.enter()!.then(reply)
  assert.equal(await repliesAfter(100), 1)
  sockets[0]!.writableLength = 0
  assert.equal(await repliesAfter(100), 2)
  gate.closed(sockets[1]!)
  assert.equal(await repliesAfter(100), 3)
  assert.equal(await repliesAfter(1900), 3)
  assert.equal(await repliesAfter(100), 4)
})
