import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { unless } from '../../../../support/requirements.js'
import { EncryptedPair, pairPacket } from '../../../../support/runtime/encrypted-pair.js'

/** Sends packets of these lengths, the last as a unicast if `token` is set, and checks what arrives. */
function exchange(pair: EncryptedPair, lengths: readonly number[], token: boolean) {
  const packets = lengths.map((length, i) => pairPacket(length, i + 1))
  const received: Uint8Array[] = []
  pair.receivingNode.onReceive = (buf, off, len) => {
    // The packets with which the pair was opened are filled with 0.
    if (buf[off + len - 1] !== 0) received.push(buf.slice(off + 16, off + len))
  }
  for (const packet of packets) {
    if (token && packet === packets.at(-1)) pair.sender.transport.unicast(2, packet, 0, packet.length)
    else pair.sender.transport.multicast(packet, 0, packet.length)
  }
  pair.runUntil(() => received.length === packets.length)
  assert.deepEqual(
    received,
    packets.map(packet => packet.subarray(16)),
  )
}

describe("the transport's encryption threads (totem.threads)", { skip: unless('binding') }, () => {
  for (const wire of ['2.4', '1.4'] as const) {
    it(`send messages in order, and before the token that follows them, with the corosync ${wire} protocol`, async t => {
      const pair = await EncryptedPair.open({ wire, threads: 1, offload: true })
      t.after(() => pair.close())
      assert.match(pair.lines.join(), /totem\.threads/)
      for (const token of [true, false]) exchange(pair, [...new Array(50).fill(1390), 80], token)
    })
  }

  it('keep the order of large and small knet packets, and follow key changes', async t => {
    const pair = await EncryptedPair.open({ wire: '3', threads: 1, offload: true })
    t.after(() => pair.close())
    assert.match(pair.lines.join(), /totem\.threads/)
    exchange(pair, [40_000, 100, 10_000, 80], true)
    const keyed = (value: number) =>
      ({ model: 'nss', cipher: 'aes128', hash: 'sha1', key: new Uint8Array(128).fill(value) }) as const
    // A receiver keeps three retired keys, so it no longer accepts the first key at the end.
    for (const crypto of [keyed(1), undefined, keyed(2), keyed(3)]) {
      pair.sender.transport.loadSecurity(crypto)
      exchange(pair, [20_000], false)
      pair.receiver.transport.loadSecurity(crypto)
      pair.receiver.transport.activateSecurity()
      // The sender activates the key by itself, at the first packet that uses it.
      let heard = false
      pair.sendingNode.onReceive = () => {
        heard = true
      }
      pair.receiver.transport.multicast(pairPacket(64, 0), 0, 64)
      pair.runUntil(() => heard)
      exchange(pair, [20_000, 80], true)
    }
  })

  it('are not started if the setting is 0', async t => {
    const pair = await EncryptedPair.open({ wire: '2.4', threads: 0, offload: true })
    t.after(() => pair.close())
    assert.doesNotMatch(pair.lines.join(), /totem\.threads/)
  })
})
