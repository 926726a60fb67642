// What programs pass to the library: bytes in every form, and mistakes in every function.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { connect, replicate, startNode } from '../../../../../src/index.js'
import { fakeCluster, quiesce, settled } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'

/** Calls with arguments that the types forbid, as a program in JavaScript may make them. */
type Loose = (...values: readonly unknown[]) => Promise<unknown>

function alone() {
  const cpg = new FakeCpg()
  const { cluster, node } = fakeCluster(cpg, 1)
  cpg.reconfigure([[node.id]])
  return { cpg, cluster }
}

async function refused(names: string, call: () => Promise<unknown>): Promise<void> {
  await assert.rejects(call, (error: unknown) => {
    assert.ok(error instanceof TypeError, `${names}: ${error}`)
    assert.ok(error.message.startsWith(`${names} must be `), `${names}: ${error.message}`)
    assert.match(error.message, /, not /)
    assert.equal((error as { code?: unknown }).code, 'CS_ERR_INVALID_PARAM')
    return true
  })
}

const BYTES: Readonly<Record<string, readonly [unknown, readonly number[]]>> = {
  text: ['hä', [104, 0xc3, 0xa4]],
  'an ArrayBuffer': [Uint8Array.of(1, 2).buffer, [1, 2]],
  'shared memory': [new SharedArrayBuffer(3), [0, 0, 0]],
  'a part of a Buffer': [Buffer.from('abcd').subarray(1, 3), [98, 99]],
  'a DataView': [new DataView(Uint8Array.of(1, 2, 3).buffer, 1), [2, 3]],
  'numbers of 16 bits': [new Uint16Array([0x0102, 0x0304]), [2, 1, 4, 3]],
  'a part of numbers of 64 bits': [new Float64Array([0, 1]).subarray(1), [0, 0, 0, 0, 0, 0, 0xf0, 0x3f]],
  'clamped numbers': [Uint8ClampedArray.of(300), [255]],
}
const NO_BYTES = [undefined, null, 5, true, 7n, {}, [1, 2], new Map(), () => 'x', Promise.resolve('x')]

describe('a message passed to send()', () => {
  it('is accepted in any binary representation', async () => {
    const { cpg, cluster } = alone()
    const got: number[][] = []
    const group = await settled(
      cpg,
      cluster.cpg.join('g', { onEvent: event => event.type === 'message' && got.push([...event.data]) }),
    )
    for (const [value] of Object.values(BYTES)) await settled(cpg, (group.send as Loose).call(group, value))
    await quiesce(cpg)
    assert.deepEqual(
      got,
      Object.values(BYTES).map(([, bytes]) => bytes),
    )
  })

  it('is rejected if it is neither text nor binary data, and blocks no other message', async () => {
    const { cpg, cluster } = alone()
    const got: string[] = []
    const group = await settled(
      cpg,
      cluster.cpg.join('g', { onEvent: event => event.type === 'message' && got.push(String(event.data)) }),
    )
    for (const value of NO_BYTES) await refused('data', () => (group.send as Loose).call(group, value))
    await settled(cpg, group.send('a'))
    await settled(cpg, cluster.cpg.join('another'))
    await quiesce(cpg)
    assert.deepEqual(got, ['97'])
  })
})

describe('a command submitted to a replica', () => {
  it('is accepted if it is text or binary data, and rejected otherwise', async () => {
    const { cpg, cluster } = alone()
    const machine = { apply: (command: Uint8Array) => [...command], snapshot: () => '', restore: () => {} }
    const replica = await settled(cpg, replicate(cluster, 'r', machine, { quorum: 0 }))
    const submit: Loose = value => replica.submit(value as string)
    for (const value of NO_BYTES) await refused('command', () => submit(value))
    for (const [value, bytes] of Object.values(BYTES)) assert.deepEqual(await settled(cpg, submit(value)), bytes)
  })
})

describe('a library call with an invalid value', () => {
  const machine = { apply: () => 1, snapshot: () => '', restore: () => {} }
  const { cluster } = alone()
  const { cpg, cmap, stats, cfg, quorum, votequorum } = cluster
  const { device } = votequorum
  const ring = { nodeId: 1, seq: 4 }
  const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
  const start: Loose = options => startNode(options as never)
  const replicas: Loose = (...values) => replicate(...(values as [never, never, never, never]))
  const first = async (events: AsyncIterable<unknown>): Promise<void> => {
    for await (const _ of events) return
  }

  // Each with the argument at fault and the calls that make the mistake.
  const mistakes: readonly (readonly [string, ...(() => Promise<unknown>)[]])[] = [
    ['name', () => cpg.join(5 as never), () => cpg.members(undefined as never)],
    ['options', () => cpg.join('g', 'now' as never), () => start(), () => start('file'), () => connect(5 as never)],
    ['onEvent', () => cpg.join('g', { onEvent: {} as never })],
    ['onEnd', () => cpg.join('g', { onEnd: true as never }), () => replicas(cluster, 'r', machine, { onEnd: 1 })],
    ['cluster', () => replicas(undefined, 'r', machine), () => replicas({}, 'r', machine)],
    ['machine', () => replicas(cluster, 'r'), () => replicas(cluster, 'r', () => {})],
    ['machine.apply', () => replicas(cluster, 'r', { ...machine, apply: undefined })],
    ['machine.restore', () => replicas(cluster, 'r', { ...machine, restore: 'x' })],
    [
      'the result of snapshot',
      () => replicas(cluster, 'r', { ...machine, snapshot: () => new Map() }),
      () => replicas(cluster, 'r', { ...machine, snapshot: async () => [1] }),
    ],
    [
      'quorum',
      ...['Majority', 'all', true, Number.NaN, -1, Number.POSITIVE_INFINITY].map(
        value => () => replicas(cluster, 'r', machine, { quorum: value }),
      ),
    ],
    ['onChange', () => replicas(cluster, 'r', machine, { onChange: 'x' })],
    ['key', () => cmap.get(1 as never), () => stats.delete({} as never), () => cmap.track(null as never)],
    ['value', () => cmap.set('test.a', 5 as never)],
    ['value.type', () => cmap.set('test.a', { type: 'u128', value: 1 } as never)],
    [
      'value.value',
      () => cmap.set('test.a', { type: 'u8', value: '1' } as never),
      () => cmap.set('test.a', { type: 'u64', value: 1 } as never),
      () => cmap.set('test.a', { type: 'str', value: 1 } as never),
      () => cmap.set('test.a', { type: 'bin', value: [1] } as never),
    ],
    ['step', () => cmap.adjust('test.a', 0.5), () => cmap.adjust('test.a', '1' as never)],
    ['prefix', () => first(cmap.keys(1 as never)), () => first(cmap.entries({} as never))],
    ['events', () => cmap.track('test.a', { events: 'add' as never })],
    ['events[]', () => cmap.track('test.a', { events: ['change' as never] })],
    [
      'nodeId',
      () => cfg.nodeStatus('1' as never),
      () => cfg.addresses(-1),
      () => cfg.kill(1.5, 'x'),
      () => votequorum.info(2 ** 32),
      () => votequorum.setVotes(Number.NaN, 1),
    ],
    ['reason', () => cfg.kill(2, undefined as never)],
    ['kind', () => cfg.tryShutdown('now' as never)],
    ['model', () => quorum.track({ model: 2 as never })],
    [
      'votes',
      ...[-1, 0.5, 2 ** 31, '3', undefined].flatMap(value => [
        () => votequorum.setVotes(1, value as never),
        () => votequorum.setExpected(value as never),
      ]),
      () => votequorum.setExpected(0),
    ],
    ['name', () => device.register(1 as never), () => device.unregister({} as never)],
    ['castVote', () => device.poll('d', 'no' as never, ring)],
    ['ring', () => device.poll('d', true, undefined as never)],
    ['ring.seq', () => device.poll('d', true, { nodeId: 1, seq: -4 })],
    ['allow', () => device.setMasterWins('d', 0 as never)],
    ['timeoutMs', () => connect({ timeoutMs: -1 }), () => connect({ timeoutMs: 'soon' as never })],
    [
      'maxQueuedBytes',
      () => connect({ maxQueuedBytes: Number.NaN }),
      () => start({ config: 'x', maxQueuedBytes: '1' }),
    ],
    ['sockets', () => connect({ sockets: 1 as never })],
    ['config', () => start({}), () => start({ config: 5 }), () => start({ config: null })],
    ['engine', () => start({ config: 'x', engine: 'Dgram' })],
    ['logLevel', () => start({ config: 'x', logLevel: 'verbose' })],
    ['log', () => start({ config: 'x', log: 'file' })],
    ['config.nodeId', ...[0, '1', -1, undefined].map(nodeId => () => start({ config: { nodeId, nodes } }))],
    ['config.nodes', () => start({ config: { nodeId: 1 } }), () => start({ config: { nodeId: 1, nodes: {} } })],
    ['config.nodes[0]', () => start({ config: { nodeId: 1, nodes: ['127.0.0.1'] } })],
    ['config.nodes[0].address', () => start({ config: { nodeId: 1, nodes: [{ nodeId: 1 }] } })],
    ['config.port', () => start({ config: { nodeId: 1, nodes, port: {} } })],
    ['config.totem.key', () => start({ config: { nodeId: 1, nodes, totem: { key: undefined } } })],
    [
      'config.continueAfterMs',
      ...[0, 499, 700_000, '1000'].map(
        continueAfterMs => () => start({ config: { nodeId: 1, nodes, continueAfterMs } }),
      ),
    ],
  ]

  for (const [name, ...calls] of mistakes) {
    it(`is rejected with a TypeError that says what ${name.includes(' ') ? `${name}()` : `the argument "${name}"`} must be`, async () => {
      for (const call of calls) await refused(name, call)
    })
  }
})
