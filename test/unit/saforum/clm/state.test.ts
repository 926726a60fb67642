import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type ClmNodeRecord,
  changesBetween,
  decodeClmAnnouncement,
  encodeClmAnnouncement,
  MembershipExchange,
  type NodeChange,
} from '../../../../src/saforum/clm/state.js'

const ring = (view: number, nodeId = 1) => ({ nodeId, seq: view * 4 })
const process = (nodeId: number) => ({ nodeId, pid: 100 })
/** Node id, time of booting, view of becoming a member. */
const rows = (records: readonly ClmNodeRecord[] = []) =>
  records.map(({ nodeId, bootTime, initialView }) => [nodeId, bootTime, initialView])

/** Processes on these nodes, which have booted at ten times their id. */
class Ring {
  readonly exchanges = new Map<number, MembershipExchange>()

  /** A ring of nodes with and without a process. All that come along have been together before. */
  form(view: number, nodes: readonly number[], lost: (nodeId: number) => readonly number[] = () => []): void {
    const processes = nodes.filter(nodeId => this.exchanges.has(nodeId)).map(process)
    for (const { nodeId } of processes) {
      const exchange = this.exchanges.get(nodeId)!
      exchange.processesChanged(processes, lost(nodeId))
      exchange.ringChanged(ring(view, nodes[0]), nodes)
    }
    this.announce(processes.map(({ nodeId }) => nodeId))
  }

  announce(nodes: readonly number[]): void {
    const said = nodes.map(nodeId => [nodeId, this.exchanges.get(nodeId)!.announcement()!] as const)
    for (const [from, announcement] of said) {
      const received = decodeClmAnnouncement(encodeClmAnnouncement(announcement))!
      for (const nodeId of nodes) this.exchanges.get(nodeId)!.announced(process(from), received)
    }
  }

  start(...nodes: number[]): this {
    for (const nodeId of nodes) this.exchanges.set(nodeId, new MembershipExchange(nodeId * 10))
    return this
  }

  view(nodeId: number) {
    const view = this.exchanges.get(nodeId)!.takeView()
    return view && { number: view.viewNumber, rows: rows(view.records), returned: [...view.returned] }
  }
}

describe('the membership views of the SA Forum CLM service', () => {
  it('record since when each node has been a member, and when it booted', () => {
    const all = new Ring().start(1, 2, 3)
    all.form(1, [1])
    all.form(2, [1, 2, 3])
    const expected = [
      [1, 10, 1],
      [2, 20, 2],
      [3, 30, 2],
    ]
    for (const nodeId of [1, 2, 3]) assert.deepEqual(all.view(nodeId)?.rows, expected)
    all.form(5, [1, 2])
    all.form(5, [3])
    all.form(6, [1, 2, 3])
    for (const nodeId of [1, 2, 3]) assert.deepEqual(all.view(nodeId)?.rows, [...expected.slice(0, 2), [3, 30, 6]])
  })

  it('continue from the side with more nodes when two partitions merge', () => {
    const all = new Ring().start(1, 2, 3)
    all.form(1, [1, 2, 3])
    all.form(2, [1])
    all.form(3, [2, 3])
    all.form(4, [1, 2, 3])
    for (const nodeId of [1, 2, 3]) {
      assert.deepEqual(all.view(nodeId)?.rows, [
        [1, 10, 4],
        [2, 20, 1],
        [3, 30, 1],
      ])
    }
  })

  it('record that a node was absent, even if it is back in the next ring', () => {
    const all = new Ring().start(1, 2)
    all.form(1, [1, 2])
    assert.deepEqual(all.view(1)?.returned, [])
    all.start(2)
    all.form(2, [1, 2], nodeId => (nodeId === 1 ? [2] : []))
    assert.deepEqual(all.view(1), {
      number: 2,
      rows: [
        [1, 10, 1],
        [2, 20, 2],
      ],
      returned: [2],
    })
    assert.deepEqual(all.view(1)?.returned, [])
  })

  it('include nodes that do not run the service, and are passed on to a process that starts later', () => {
    const all = new Ring().start(1)
    all.form(1, [1, 2, 3])
    all.form(2, [1, 2, 3, 4])
    const before = [
      [1, 10, 1],
      [2, 0, 1],
      [3, 0, 1],
      [4, 0, 2],
    ]
    assert.deepEqual(all.view(1)?.rows, before)
    all.start(4)
    const both = [1, 4].map(process)
    all.exchanges.get(1)!.processesChanged(both, [])
    all.exchanges.get(4)!.processesChanged(both, [])
    all.exchanges.get(4)!.ringChanged(ring(2), [1, 2, 3, 4])
    assert.equal(all.view(4), undefined)
    all.announce([1, 4])
    for (const nodeId of [1, 4]) assert.deepEqual(all.view(nodeId)?.rows, [...before.slice(0, 3), [4, 40, 2]])
  })

  it('wait for every process to announce itself, unless it has left or stays silent', () => {
    const exchange = new MembershipExchange(10)
    exchange.processesChanged([1, 2, 3].map(process), [])
    assert.equal(exchange.announcement(), undefined)
    assert.ok(exchange.ringChanged(ring(1), [1, 2, 3]))
    assert.ok(!exchange.ringChanged(ring(1), [1, 2, 3]))
    exchange.announced(process(1), exchange.announcement()!)
    exchange.announced(process(2), { ring: ring(9), bootTime: 20, records: [] })
    exchange.processesChanged([1, 2].map(process), [])
    assert.ok(exchange.isWaiting)
    exchange.settle()
    assert.deepEqual(rows(exchange.takeView()?.records)[1], [2, 0, 1])
    exchange.announced(process(2), { ring: ring(1), bootTime: 20, records: [] })
    assert.deepEqual(rows(exchange.takeView()?.records)[1], [2, 20, 1])
  })

  it('are unaffected by a malformed announcement message', () => {
    const bytes = encodeClmAnnouncement({
      ring: ring(1),
      bootTime: 1,
      records: [{ nodeId: 1, bootTime: 1, initialView: 1 }],
    })
    for (let length = 0; length < bytes.length; length++) {
      assert.equal(decodeClmAnnouncement(bytes.subarray(0, length)), undefined)
    }
    assert.equal(decodeClmAnnouncement(new TextEncoder().encode('hello')), undefined)
  })
})

describe('the changes between two CLM membership views', () => {
  const node = (nodeId: number, name = `n${nodeId}`) => ({ nodeId, name, address: '', bootTime: 0, initialView: 1 })

  it('list the nodes that have joined, left, rejoined or been renamed', () => {
    const changes = changesBetween(
      [node(1), node(2), node(3), node(4)],
      [node(1), node(2, 'new'), node(4), node(5)],
      new Set([4]),
    )
    assert.deepEqual(
      changes.map(({ node: { nodeId }, change }) => `${nodeId} ${change}`),
      ['1 none', '2 reconfigured', '4 joined', '5 joined', '3 left'],
    )
  })

  it('show no change for a node that has merely started the CLM service and reported its boot time', () => {
    const [{ change }] = changesBetween([node(1)], [{ ...node(1), bootTime: 7 }]) as [NodeChange]
    assert.equal(change, 'none')
  })
})
