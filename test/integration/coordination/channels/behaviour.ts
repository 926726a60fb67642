// What applications see of channels. ../stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Tracking } from '../../../../src/connection/core/event-stream.js'
import type { ReceivedEvent } from '../../../../src/index.js'
import type { StoreCluster } from '../../../support/coordination/store-cluster.js'

export function channelBehaviour(stores: StoreCluster): void {
  const open = (id: number, name: string) => stores.on(id).channel<number>(name)
  const read = async (events: Tracking<ReceivedEvent<number>>) =>
    (await stores.drain(events)).map(
      ({ nodeId, value, isRetained }) => `${nodeId}: ${value}${isRetained ? ' retained' : ''}`,
    )

  it('a channel delivers events to all subscribers in the same order', async () => {
    const [one, two, three] = [await open(1, 'news'), await open(2, 'news'), await open(3, 'news')]
    const [first, second] = [await one.subscribe(), await two.subscribe()]
    const even = await three.subscribe({ filter: n => n % 2 === 0 })
    await Promise.all([one.publish(1), two.publish(2), one.publish(3)])
    const seen = await read(first)
    assert.deepEqual(await read(second), seen)
    assert.deepEqual(seen.toSorted(), ['1: 1', '1: 3', '2: 2'])
    assert.deepEqual(await read(even), ['2: 2'])
  })

  it('a channel delivers retained events once to later subscribers, until they expire or are cleared', async () => {
    const [one, two] = [await open(1, 'retained'), await open(2, 'retained')]
    const early = await two.subscribe()
    await one.publish(1, { retainMs: 100 })
    await one.publish(2)
    await stores.cluster.advance(0)
    const late = await two.subscribe({ retained: true })
    await one.publish(3, { retainMs: Number.POSITIVE_INFINITY })
    assert.deepEqual(await read(early), ['1: 1', '1: 2', '1: 3'])
    assert.deepEqual(await read(late), ['1: 1 retained', '1: 3'])
    assert.equal((await stores.on(1).map('retained').entries()).size, 0)
    await stores.cluster.advance(101)
    assert.deepEqual(await read(await two.subscribe({ retained: true })), ['1: 3 retained'])
    await one.clear()
    assert.deepEqual(await read(await two.subscribe({ retained: true })), [])
  })

  it("a channel ends a process's subscriptions when its last handle to the channel closes", async () => {
    const [first, second] = [await open(1, 'closing'), await open(1, 'closing')]
    const events = await second.subscribe()
    await first.close()
    await assert.rejects(first.publish(1), { code: 'CS_ERR_BAD_HANDLE' })
    await (await open(2, 'closing')).publish(2)
    await stores.cluster.advance(0)
    await second.close()
    const seen: number[] = []
    for await (const { value } of events) seen.push(value)
    assert.deepEqual(seen, [2])
  })
}
