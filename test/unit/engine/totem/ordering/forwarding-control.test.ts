import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ForwardingControl } from '../../../../../src/engine/totem/ordering/forwarding-control.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../../src/engine/totem/parameters.js'

const PARAMETERS = { ...DEFAULT_TOTEM_PARAMETERS, netMtu: 2048 }
const { maxMessages, netMtu, tokenRetransmitMs } = PARAMETERS

/** A ring of eight with one sender. The costs are in ms per frame. */
class Ring {
  readonly verdicts: string[] = []
  readonly control = new ForwardingControl(8, 0, verdict => this.verdicts.push(verdict))
  directMs = 14
  forwardedMs = 2

  rotate(times = 1) {
    for (let i = 0; i < times; i++) {
      const frames = this.control.limit || maxMessages
      const ms = frames * (this.control.forwards ? this.forwardedMs : this.directMs)
      this.control.add({ ms, baseMs: 1, frames, bytes: frames * netMtu }, PARAMETERS)
    }
    return this
  }

  until(phase: string) {
    for (let i = 0; i < 1000 && this.control.phase !== phase; i++) this.rotate()
    assert.equal(this.control.phase, phase)
    return this
  }
}

describe('the choice between forwarding frames from node to node and sending them directly to all', () => {
  it('starts a forwarding trial at 20 KiB per token visit, and stays within max_messages', () => {
    const ring = new Ring().until('trial')
    assert.equal(ring.control.limit * netMtu, 20 << 10)
    assert.equal(ring.rotate().control.limit, maxMessages)
  })

  it('sends less per token visit when a rotation nears the retransmit timeout', () => {
    const ring = new Ring().until('forwarding').rotate()
    assert.equal(ring.control.limit, 4 * maxMessages)
    ring.forwardedMs = 10
    assert.equal(ring.rotate().control.limit, Math.floor((0.75 * tokenRetransmitMs) / 10))
  })

  it('halves the send limit after a rotation that exceeds the retransmit timeout, as after a packet loss', () => {
    const ring = new Ring().until('forwarding').rotate()
    ring.forwardedMs = 11
    assert.deepEqual(ring.rotate().verdicts, ['faster', 'loss'])
    ring.forwardedMs = 2
    assert.equal(ring.until('forwarding').rotate(3).control.limit, 2 * maxMessages)
  })

  it('stops forwarding when direct sends have become just as fast', () => {
    const ring = new Ring().until('recheck').until('forwarding')
    ring.directMs = ring.forwardedMs
    assert.deepEqual(ring.until('direct').verdicts, ['faster', 'notFaster'])
  })
})
