// The errors at limits. The daemon's reply has only a numeric code, so the library names the limit.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { CsError } from '../../../src/base/cs-errors.js'
import { setKey } from '../../../src/cli/map-actions.js'
import { InlineConnection } from '../../../src/connection/embedded/inline-connection.js'
import { CMAP_HANDLES_MAX, PROGRAM_KEYS_MAX } from '../../../src/engine/services/cmap/limits.js'
import type { CpgListener } from '../../../src/engine/services/cpg/types.js'
import { type ClusterError, startNode } from '../../../src/index.js'
import { Cluster } from '../../../src/node/cluster/cluster.js'
import { freePort } from '../../support/processes/free-port.js'

/** A service of groups that does nothing. */
const CONNECTION = {
  deliverSafely() {},
  leave: () => CsError.OK,
  mcast: () => CsError.OK,
  mcastPartial: () => CsError.OK,
  membership: () => [],
  close() {},
}

async function refusal(call: Promise<unknown>): Promise<string> {
  const error = await call.then(
    () => assert.fail('it was accepted'),
    (error: ClusterError) => error,
  )
  assert.ok(error.limit !== undefined && error.message.endsWith(error.limit), error.message)
  return error.message
}

describe('a client that exceeds a limit', () => {
  let cluster: Cluster
  before(async () => {
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port: await freePort() }
    cluster = await startNode({ config, engine: 'dgram' })
  })
  after(() => cluster?.close())

  it('gets an error with the allowed length of cmap keys and values', async () => {
    const { cmap, cpg, cfg, votequorum } = cluster
    const long = 'k'.repeat(300)
    const lengths = 'a key name must have 3 to 255 bytes, not'
    assert.equal(
      await refusal(cmap.set(long, { type: 'u8', value: 1 })),
      `'${long}' is not a valid key: CS_ERR_NAME_TOO_LONG: ${lengths} 300`,
    )
    assert.match(await refusal(cmap.get('ab')), new RegExp(`${lengths} 2$`))
    assert.match(await refusal(cmap.track(long)), new RegExp(`${lengths} 300$`))
    assert.match(await refusal(cmap.keys(long).next()), new RegExp(`${lengths} 300$`))
    assert.match(await refusal(cmap.delete('a b c')), /letters, digits and \. _ - \/ :$/)
    for (const value of [
      { type: 'str', value: 'é'.repeat(10_000) },
      { type: 'bin', value: new Uint8Array(20_000) },
    ] as const)
      assert.equal(
        await refusal(cmap.set('a.key', value)),
        'set a.key: CS_ERR_INVALID_PARAM: a value may have at most 16384 bytes, not 20000',
      )
    assert.match(await refusal(cmap.set('a.key', { type: 'str', value: 'a\0' })), /: a string must not contain NUL$/)
    assert.match(
      await refusal(cmap.set('a.key', { type: 'u8', value: 256 })),
      /: 256 is out of range for the type 'u8'$/,
    )
    for (const call of [cpg.join('g'.repeat(129)), cpg.members('g'.repeat(129))])
      assert.match(await refusal(call), /: CS_ERR_NAME_TOO_LONG: a group name may have at most 128 bytes, not 129$/)
    assert.match(await refusal(cfg.kill(1, 'r'.repeat(300))), /: the reason may have at most 255 bytes, not 300$/)
    assert.match(
      await refusal(votequorum.device.register('d'.repeat(300))),
      /: a device name must have 1 to 254 bytes$/,
    )
  })

  it('sees the limit in the output of corosync-cmapctl too, unless the error name makes it clear', async () => {
    const set = (key: string, value: string) => setKey(cluster.cmap, key, { type: 'str', value })
    await assert.rejects(set('a.key', 'v'.repeat(20_000)), {
      message: 'Failed to set key a.key. Error CS_ERR_INVALID_PARAM: a value may have at most 16384 bytes, not 20000',
    })
    await assert.rejects(set('ab', 'v'), { message: 'Failed to set key ab. Error CS_ERR_NAME_TOO_LONG' })
  })

  it('gets an error that says that cmap is full', async () => {
    let keys = 0
    for await (const _ of cluster.cmap.keys()) keys++
    for (let i = keys; i < PROGRAM_KEYS_MAX; i++) await cluster.cmap.set(`full.${i}`, { type: 'u8', value: 1 })
    assert.equal(
      await refusal(cluster.cmap.set('one.more', { type: 'u8', value: 1 })),
      `set one.more: CS_ERR_NO_MEMORY: the map has reached its limit of ${PROGRAM_KEYS_MAX} keys`,
    )
  })

  it('gets an error that says that it has too many trackers', async () => {
    for (let i = 0; i < CMAP_HANDLES_MAX; i++) await cluster.stats.track('stats.some.key')
    assert.match(
      await refusal(cluster.stats.track('stats.some.key')),
      new RegExp(`: CS_ERR_NO_RESOURCES: this client has reached its limit of ${CMAP_HANDLES_MAX} trackers$`),
    )
  })

  it('gets an error that says that a CPG group is full', async () => {
    const connection = { ...CONNECTION, join: () => CsError.NO_RESOURCES }
    const options = { nodeId: 1, configuredNodeIds: [1], cpg: { connect: () => connection }, stop: async () => {} }
    const beside = new Cluster(() => new InlineConnection(options))
    assert.equal(
      await refusal(beside.cpg.join('crowd')),
      "joining 'crowd': CS_ERR_NO_RESOURCES: the group has 128 members, its limit while a node of C corosync is in the ring",
    )
    await beside.close()
  })

  it('gets an error that explains why it lost its CPG membership', async () => {
    const self = { nodeId: 1, pid: process.pid }
    const group = new TextEncoder().encode('crowd')
    let listener: CpgListener | undefined
    const connection = { ...CONNECTION, join: () => CsError.OK }
    const cpg = {
      connect(given: CpgListener) {
        listener = given
        return connection
      },
    }
    let link: InlineConnection | undefined
    const beside = new Cluster(() => {
      link = new InlineConnection({ nodeId: 1, configuredNodeIds: [1], cpg, stop: async () => {} })
      return link
    })
    const joining = beside.cpg.join('crowd')
    while (listener === undefined) await new Promise(setImmediate)
    listener.membershipChanged({ group, members: [{ ...self, reason: 0 }], left: [], joined: [{ ...self, reason: 1 }] })
    link?.worked()
    const member = await joining
    const ended = (async () => {
      for await (const _ of member);
    })()
    listener.membershipChanged({ group, members: [], left: [{ ...self, reason: 5 }], joined: [] })
    link?.worked()
    assert.equal(
      await refusal(ended),
      "membership of 'crowd': CS_ERR_NO_RESOURCES: the group has 128 members, its limit while a node of C corosync is in the ring",
    )
    await beside.close()
  })
})
