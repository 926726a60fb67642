// One and two rings of the older generations, on real sockets between made-up nodes.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { afterEach, describe, it } from 'node:test'
import { LiveMap } from '../../../../../src/engine/services/cmap/live-map.js'
import { createPacketSecurity } from '../../../../../src/runtime/crypto/packet-security.js'
import { WAIT_MS } from '../../../../support/processes/eventually.js'
import { freePort } from '../../../../support/processes/free-port.js'
import { unless } from '../../../../support/requirements.js'
import { MadeUpNode, type MadeUpOptions, ringAddress } from '../../../../support/runtime/made-up-rings.js'

const skip = unless('binding')

const nodes: MadeUpNode[] = []
afterEach(() => {
  for (const node of nodes.splice(0)) node.loop.close()
})

const sealed = (key: number) => () =>
  createPacketSecurity({ model: 'nss', cipher: 'aes256', hash: 'sha1', key: new Uint8Array(128).fill(key) })!

/** Both are started, and the first has sent the token. */
async function pair(options: Omit<MadeUpOptions, 'port'>, other: Partial<MadeUpOptions> = {}) {
  const port = await freePort()
  const [a, b] = [new MadeUpNode(1, { port, ...options }), new MadeUpNode(2, { port, ...options, ...other })]
  nodes.push(a, b)
  for (const { loop } of nodes) loop.turn(0)
  a.passToken()
  return { a, b, port }
}

function turnUntil(what: string, reached: () => boolean): void {
  const limit = performance.now() + WAIT_MS
  while (!reached()) {
    assert.ok(performance.now() < limit, `gave up waiting for ${what}`)
    for (const { loop } of nodes) loop.turn(1)
  }
}

function tokensMore(node: MadeUpNode, count: number): () => boolean {
  const enough = node.tokens + count
  return () => node.tokens >= enough
}

const faulty = (node: MadeUpNode) => node.loop.transport.rings()!.map(ring => ring.faulty)

describe('the ring transport of corosync 1.x and 2.x', { skip }, () => {
  for (const [name, options] of [
    ['one corosync 1.4 ring, unencrypted', { rings: 1, mode: 'none', wire: '1.4' }],
    ['two passive rings, encrypted', { rings: 2, mode: 'passive', security: sealed(7) }],
    ['two active rings, unencrypted', { rings: 2, mode: 'active', wire: '1.4' }],
    [
      'two active rings, encrypted, without UDP offload',
      { rings: 2, mode: 'active', security: sealed(7), offload: false },
    ],
  ] as const) {
    it(`delivers messages ahead of the token that was sent after them (${name})`, async () => {
      const { a, b } = await pair(options)
      let said = 0
      for (let round = 1; round <= 40; round++) {
        for (let i = 0; i < 5; i++) a.toSay.push(said++)
        turnUntil('the token to come round', tokensMore(b, 2))
        assert.ok(b.heardAtTokens.at(-1)! >= said, `round ${round}`)
      }
      assert.deepEqual(
        [...new Set(b.heard)].sort((x, y) => x - y),
        Array.from({ length: said }, (_, i) => i),
      )
      assert.equal(a.loop.transport.stats.sendFailures, 0)
    })
  }

  for (const mode of ['passive', 'active'] as const) {
    for (const security of [undefined, sealed(7)]) {
      const how = `${mode}, ${security === undefined ? 'unencrypted' : 'encrypted'}`
      const options: Omit<MadeUpOptions, 'port'> = {
        rings: 2,
        mode,
        ...(security === undefined ? { wire: '1.4' } : { security }),
      }

      it(`continues when one of two redundant rings is cut, and reuses it after repair (rrp_mode ${how})`, async () => {
        const { a, b } = await pair(options)
        const map = new LiveMap()
        a.loop.transport.publish(map)
        turnUntil('tokens', tokensMore(a, 10))
        for (const node of [a, b]) node.cut(1)
        turnUntil('the verdict of both', () => [a, b].every(node => faulty(node)[1] === true))
        assert.deepEqual(faulty(a), [false, true])
        assert.equal(map.getNumber('runtime.totem.pg.mrp.rrp.1.faulty', 'u8'), 1)
        assert.match(a.loop.transport.rings()![1]!.status, /^Marking .* interface 127\.0\.1\.1 FAULTY$/)
        turnUntil('tokens on the other', tokensMore(a, 50))
        for (const node of [a, b]) node.heal(1)
        turnUntil('the recovery', () => [a, b].every(node => faulty(node)[1] === false))
        assert.ok(a.lines.some(line => line.includes('Automatically recovered ring 1')))
        assert.equal(a.loop.transport.rings()![1]!.status, 'ring 1 active with no faults')
        assert.equal(map.getNumber('runtime.totem.pg.mrp.rrp.1.faulty', 'u8'), 0)
        turnUntil('tokens on both', tokensMore(a, 50))
      })

      it(`passes no token while both redundant rings are cut, and resumes afterwards (rrp_mode ${how})`, async () => {
        const { a, b } = await pair(options)
        turnUntil('tokens', tokensMore(a, 10))
        for (const node of [a, b]) for (const ring of [0, 1]) node.cut(ring)
        for (let i = 0; i < 20; i++) for (const { loop } of nodes) loop.turn(1)
        const before = [a.tokens, b.tokens]
        for (let i = 0; i < 100; i++) for (const { loop } of nodes) loop.turn(1)
        assert.deepEqual([a.tokens, b.tokens], before)
        for (const node of [a, b]) for (const ring of [0, 1]) node.heal(ring)
        turnUntil('tokens again', tokensMore(a, 50))
      })
    }
  }

  it('reuses a faulty ring that an administrator re-enables, until it fails again', async () => {
    const { a, b } = await pair({ rings: 2, mode: 'passive', wire: '1.4' })
    turnUntil('tokens', tokensMore(a, 10))
    for (const node of [a, b]) node.cut(0)
    turnUntil('the verdict', () => faulty(a)[0] === true && faulty(b)[0] === true)
    const status = a.loop.transport.linkStatus(() => ({ members: [1, 2], frameRoom: 1000 }))
    assert.equal(status.ringStatus()[0]!.status, 'Marking ringid 0 interface 127.0.0.1 FAULTY')
    const seen = status.nodeStatus(2)!.links.map(link => `${link?.source} ${link?.destination} ${link?.connected}`)
    assert.deepEqual(seen, ['127.0.0.1 127.0.9.9 false', '127.0.1.1 127.0.1.2 true'])
    status.reenable!()
    assert.deepEqual(status.ringStatus(), [
      { name: '127.0.0.1', status: 'ring 0 active with no faults' },
      { name: '127.0.1.1', status: 'ring 1 active with no faults' },
    ])
    turnUntil('the next verdict', () => faulty(a)[0] === true)
  })
})

describe('the filter for incoming datagrams on a corosync 1.4 ring', { skip }, () => {
  async function unknownSenders(options: Omit<MadeUpOptions, 'port'>, datagrams: readonly Uint8Array[]) {
    const { a, port } = await pair(options)
    const socket = createSocket('udp4')
    // Send from a listed address, or the datagram would be dropped earlier.
    await new Promise<void>(done => socket.bind(0, ringAddress(0, 2), done))
    const before = a.loop.transport.stats.receivedDatagrams
    const tokens = a.tokens
    for (const datagram of datagrams) {
      await new Promise<unknown>(done => socket.send(datagram, port, ringAddress(0, 1), done))
    }
    await new Promise<void>(done => socket.close(done))
    const arrived = () => a.loop.transport.stats.receivedDatagrams - before - (a.tokens - tokens)
    turnUntil('the datagrams', () => arrived() >= datagrams.length)
    return a
  }
  const of3 = Uint8Array.from([0x70, 0xc0, 3, 1, ...new Array<number>(40).fill(0)])

  it('counts datagrams of another wire protocol, and logs their sender once a minute', async () => {
    const a = await unknownSenders({ rings: 1, mode: 'none', wire: '1.4' }, [of3, of3, of3])
    assert.deepEqual(
      a.lines.filter(line => line.includes('uses wire protocol')),
      ['warning [TOTEM] message from 127.0.0.2 uses wire protocol 3, but this ring uses 1.4; ignoring'],
    )
    assert.deepEqual(
      a.loop.transport.refusals().map(({ cause, from, count, listedAs }) => ({ cause, from, count, listedAs })),
      [{ cause: 'version', from: '127.0.0.2', count: 3, listedAs: 2 }],
    )
  })

  it('rejects and logs datagrams that are encrypted with a different key', async () => {
    const { b } = await pair({ rings: 1, mode: 'none', wire: '1.4', security: sealed(7) }, { security: sealed(8) })
    turnUntil('a refusal', () => b.loop.transport.refusals().length > 0)
    assert.ok(b.lines.includes('warning [TOTEM] Received message has invalid digest... ignoring. from=127.0.0.1'))
    assert.equal(b.tokens, 0)
  })
})
