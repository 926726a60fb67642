import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { type Cluster, type ReplicaOptions, replicate } from 'corosync-ts'
import { createTestCluster } from 'corosync-ts/testing'
import { Seats } from './seats.js'

async function open(node: Cluster, seats = new Seats(), options: ReplicaOptions = {}) {
  const replica = await replicate(node, 'seats', seats, options)
  const book = (seat: string, user: string, requestId: string = randomUUID()) =>
    replica.submit(JSON.stringify({ op: 'book', requestId, seat, user }))
  return { seats, replica, book }
}

test('the booking example sells a seat once, and a restarted replica has the same state', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const [first, second] = await Promise.all([open(cluster.node(1)), open(cluster.node(2)), open(cluster.node(3))])
  assert.equal(await cluster.advanceUntil(first.book('7C', 'ada', 'request-1')), 'booked')
  assert.equal(await second.book('7C', 'bob'), 'taken')
  assert.equal(await second.book('7C', 'ada', 'request-1'), 'booked')

  const restarted = await open(await cluster.restart(3))
  await cluster.advanceUntil(restarted.replica.verify())

  assert.equal(restarted.seats.bookings.get('7C')?.user, 'ada')
})

for (const version of [1, 2]) {
  test(`the booking example restores its whole state from a snapshot of version ${version}`, async t => {
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    const before = await open(cluster.node(1), new Seats(version))
    for (let seat = 0; seat < 250; seat++) await cluster.advanceUntil(before.book(`${seat}`, `user ${seat >> 1}`))
    await cluster.advanceUntil(before.replica.close())

    const after = await open(cluster.node(1), new Seats(version))
    await cluster.advanceUntil(after.replica.sync())

    for (const part of ['bookings', 'outbox', 'counts'] as const)
      assert.deepEqual(after.seats[part], before.seats[part])
  })
}

test('the booking example applies its new rule only to commands after the upgrade', async t => {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  const [old] = await Promise.all(cluster.nodes.map(node => open(node, new Seats(1))))
  for (const seat of ['1A', '1B', '1C']) assert.equal(await cluster.advanceUntil(old!.book(seat, 'ada')), 'booked')

  let node = old!
  for (const id of [1, 2, 3]) {
    node = await open(await cluster.restart(id), new Seats(2), { holdVersion: 1 })
    assert.equal(await cluster.advanceUntil(node.book(`2${id}`, 'ada')), 'booked')
  }
  await cluster.advanceUntil(node.replica.finalizeUpgrade())

  assert.equal(await node.book('3A', 'ada'), 'too many seats')
  assert.equal(node.seats.bookings.size, 6)
  await cluster.advanceUntil(node.replica.verify())
})
