// Every message above the ring in the unencrypted captures of 1.4 and 2.4 decodes, and encodes back to the same bytes
// but for those that C nodes leave as they were in memory.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { functionOf, serviceOf } from '../../../../src/base/wire/service.js'
import { type ServiceWire, serviceWireOf } from '../../../../src/base/wire/service-wire.js'
import * as sync from '../../../../src/base/wire/sync.js'
import { readYkdMessage, writeYkdState, YKD_ATTEMPT_LENGTH } from '../../../../src/base/wire/ykd.js'
import { GroupBits } from '../../../../src/engine/pg/types.js'
import { captureTitle } from '../../../support/captures/capture-titles.js'
import { type OldGeneration, oldRings } from '../../../support/captures/old-ring-messages.js'
import { checkServiceEncoding } from '../../../support/captures/service-encodings.js'
import type { Received } from '../../../support/engine/messages.js'
import { PackingLayer } from '../../../support/engine/packing-layer.js'

const CAPTURES: Readonly<Record<OldGeneration, readonly string[]>> = {
  '1.4': [
    'broadcast-2n',
    'compat-mixed-2n',
    'compat-none-2n',
    'evs-cfg-pload-2n',
    'ipv6-udp-2n',
    'nodeid-order-2n',
    'recovery-encap-3n',
    'rrp-active-cut-2n',
    'rrp-passive-cut-2n',
    'rrp-passive-reenable-2n',
    'udp-plain-3n',
    'udpu-members-2n',
    'votequorum-3n',
    'ykd-3n',
  ],
  '2.4': [
    'broadcast-2n',
    'ipv6-udp-2n',
    'nodeid-order-2n',
    'recovery-encap-3n',
    'rrp-active-cut-2n',
    'rrp-passive-cut-2n',
    'udp-plain-3n',
    'udpu-member-2n',
    'votequorum-udpu-3n',
  ],
}

/** Messages that we never send: EVS, and the start and data messages of the load generator. */
const NOT_SENT = ['0.0', '13.0', '13.1']

const LITTLE = true

/** Decodes and re-encodes a message, preserving its insignificant bytes. */
function encodeSync(bytes: Buffer, { layout }: ServiceWire['sync']): Buffer {
  const out = Buffer.from(bytes)
  const barrier = sync.createBarrier()
  const type = sync.checkSyncMessage(bytes, 0, bytes.length, LITTLE, layout)
  if (type === sync.SyncMessage.serviceBuild) {
    const build = sync.createServiceBuild()
    assert.ok(sync.readServiceBuild(bytes, 0, bytes.length, LITTLE, build, layout))
    assert.equal(sync.writeServiceBuild(build, out, 0, LITTLE, layout), bytes.length)
    keep(bytes, out, 46, 48)
    keep(bytes, out, 52, 56)
    keep(bytes, out, 56 + build.services.length * 4, bytes.length)
  } else {
    assert.notEqual(type, -1)
    assert.ok(sync.readBarrier(bytes, 0, bytes.length, LITTLE, barrier, layout))
    const length = sync.writeBarrier(barrier, out, 0, LITTLE, layout, type as 0 | 2)
    assert.equal(length, bytes.length)
    keep(bytes, out, 46, 48)
  }
  keep(bytes, out, 4, 8)
  keep(bytes, out, 12, 16)
  return out
}

function keep(from: Buffer, to: Buffer, start: number, end: number): void {
  from.copy(to, start, start, end)
}

function checkYkd(bytes: Buffer): void {
  const message = readYkdMessage(bytes, 0, bytes.length, LITTLE)
  assert.ok(message)
  if (message.kind === 'attempt') {
    assert.equal(bytes.length, YKD_ATTEMPT_LENGTH)
    return
  }
  const out = Buffer.alloc(bytes.length)
  assert.equal(writeYkdState(message.state, out, 0, LITTLE), bytes.length)
  // Preserve the stale entries for past members and attempts.
  keep(bytes, out, 4 + message.state.lastPrimary.members.length * 4, 132)
  keep(bytes, out, 4496 + message.state.ambiguous.length * 136, 8848)
  assert.deepEqual(out, bytes)
}

/** The number of service and function on the ring, if the message has no encoder. */
function checkService(bytes: Buffer, wire: ServiceWire, generation: OldGeneration): string | undefined {
  const id = wire.identify(bytes, 0, bytes.length, LITTLE)
  assert.ok(id >= 0)
  const own = Buffer.from(bytes)
  wire.fromRing(own, 0, LITTLE)
  if (wire.speaks(id) && checkServiceEncoding(id, own, wire.oldMessages)) {
    assert.equal(own.readInt32LE(0), id)
    wire.toRing(own, 0, LITTLE)
    keep(bytes, own, 4, 8)
    keep(bytes, own, 12, 16)
    assert.deepEqual(own, bytes)
    return undefined
  }
  const number = bytes.readInt32LE(generation === '1.4' ? 8 : 0)
  return `${serviceOf(number)}.${functionOf(number)}`
}

function check({ group, bytes }: Received, wire: ServiceWire, generation: OldGeneration): string | undefined {
  if (group === GroupBits.services) return checkService(bytes, wire, generation)
  if (group === GroupBits.ykd) checkYkd(bytes)
  else assert.deepEqual(encodeSync(bytes, wire.sync), bytes)
  return undefined
}

describe('legacy service and synchronisation messages', () => {
  for (const [generation, names] of Object.entries(CAPTURES) as [OldGeneration, readonly string[]][]) {
    const wire = serviceWireOf(generation)
    for (const name of names) {
      const capture = `legacy${generation.replace('.', '')}-${name}`
      it(`survive decoding and re-encoding in ${captureTitle(capture)}`, () => {
        const without = new Set<string>()
        let messages = 0
        for (const { packets } of oldRings(capture, generation)) {
          const { receiver, reassembly } = new PackingLayer()
          for (const { origin, bytes } of packets) reassembly.receive(bytes, 0, bytes.length, origin, false)
          assert.equal(reassembly.stats.malformedPackets + reassembly.stats.unknownGroups, 0)
          for (const message of receiver.messages) {
            const kind = check(message, wire, generation)
            if (kind !== undefined) without.add(kind)
          }
          messages += receiver.messages.length
        }
        assert.ok(messages > 1)
        assert.deepEqual([...without].sort(), name === 'evs-cfg-pload-2n' ? NOT_SENT : [])
      })
    }
  }
})
