import assert from 'node:assert/strict'
import { it } from 'node:test'
import { refreshNeighbours } from '../../../../../src/runtime/executive/transport/neighbour-refresh.js'
import type { DatagramTaker } from '../../../../../src/runtime/executive/transport/plain-receive.js'

it('the refresh of the neighbour (ARP) cache contacts each active peer at growing intervals for one minute', () => {
  let attached: DatagramTaker | undefined
  let [now, received] = [0, 0]
  const taker = { receive: () => void received++ }
  const sent: Record<string, number[]> = { a: [], b: [] }
  refreshNeighbours({ attach: each => (attached = each) }, taker, address => sent[address]!.push(now / 1000))
  for (; now < 100_000; now += 500) attached!.receive(now, new Uint8Array(1), 0, 1, now === 7000 ? 'b' : 'a')
  assert.deepEqual(sent, { a: [0, 1, 2, 3, 4.5, 7.5, 11.5, 17.5, 26.5, 40, 60], b: [7] })
  assert.equal(received, 200)
  assert.equal(attached, taker)
})
