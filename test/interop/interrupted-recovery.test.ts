// A C daemon keeps its counters when RECOVERY is interrupted, and may install the next ring too early (spec: totem
// 4.5.5). With INTEROP_OURS=c this test fails, because nothing resets the counters in a ring of C daemons.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { MessageType } from '../../src/base/wire/generation.js'
import { DATA_HEADER } from '../../src/engine/knet/packets.js'
import { quickLinks } from '../support/testbed/knet-ring.js'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { interopSkip, type Testbed, until } from '../support/testbed/testbed.js'

const UDP_HEADER = 8
/** The offsets of fields in Totem packets. Only their low bytes are compared. */
const FIELD = { type: 3, tokenSeq: 17, mcastRingSeq: 29, tokenRingSeq: 33 } as const
/** Node 1 sends this token at its last visit before it would install the ring. */
const LAST_ROTATION = 9

/** Drops the packets for node 2 that match one of the patterns. */
function dropForNode2(testbed: Testbed, patterns: readonly Readonly<Record<number, number>>[]): void {
  const rules = patterns.map(pattern => {
    const bytes = Object.entries(pattern).map(
      ([offset, value]) => `@th,${8 * (UDP_HEADER + DATA_HEADER + Number(offset))},8 ${value & 0xff}`,
    )
    return `oifname v0-2 meta l4proto udp ${bytes.join(' ')} drop; `
  })
  const chain = `chain f { type filter hook forward priority 0; ${rules.join('')}}`
  testbed.switchCommand('nft', ['-f', '-'], `table bridge totem { ${chain}; }\n`)
}

function lastRingSeq(peer: Peer): number {
  return Number.parseInt([...peer.log().matchAll(/A new membership \(\w+\.(\w+)\)/g)].at(-1)![1]!, 16)
}

describe('a token loss in the last rotation of a Totem recovery, with old messages still pending,', {
  skip: interopSkip(),
}, () => {
  let testbed: Testbed
  let peers: Peer[]

  before(async () => {
    ;({ testbed, peers } = await createCluster(['c', 'daemon', 'c']))
    testbed.configure({ transport: 'knet', totem: `  token: 1500\n  token_coefficient: 0\n${quickLinks(1)}` })
  })
  after(() => testbed?.down())

  it('is followed by a new ring that all members install', async () => {
    for (const peer of peers) peer.start()
    await converged(peers, [1, 2, 3])
    const first = peers[0]!
    await first.ping('synchronised', 64, 1)
    const old = lastRingSeq(first)
    const interrupted = old + 4
    dropForNode2(testbed, [
      { [FIELD.type]: MessageType.mcast, [FIELD.mcastRingSeq]: old },
      { [FIELD.type]: MessageType.orfToken, [FIELD.tokenRingSeq]: interrupted, [FIELD.tokenSeq]: LAST_ROTATION },
    ])
    await first.ping('missed', 64, 7)
    await testbed.host(1).run('corosync-cmapctl', ['-s', 'runtime.force_gather', 'str', 'now'])
    await until(
      'a new ring on all nodes',
      30_000,
      () => (peers.every(peer => lastRingSeq(peer) > interrupted) ? true : undefined),
      () => peers.map(peer => `node ${peer.node}: ${peer.log().slice(-500)}`).join('\n'),
    )
    assert.equal((await peers[1]!.ping('afterwards', 64, 1)).errors, 0)
  })
})
