import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ReceivedEvent } from '../../../../../src/library/coordination/channels/api.js'
import { threePrograms } from '../../../../support/coordination/fake-programs.js'
import { quiesce } from '../../../../support/library/fake-cluster.js'

const programs = () => threePrograms(cluster => cluster.channel('news'))

async function read<Value>(events: AsyncIterable<ReceivedEvent<Value>> & { stop(): Promise<void> }): Promise<string[]> {
  await events.stop()
  const seen: string[] = []
  for await (const { nodeId, value, isRetained } of events) {
    seen.push(`${nodeId} ${JSON.stringify(value)}${isRetained ? ' retained' : ''}`)
  }
  return seen
}

describe('a channel', () => {
  it('brings events to all subscribers, the own ones too, in one order', async () => {
    const { a, b, c, cpg, run } = await programs()
    const [one, two] = [await run(a.channel<{ n: number }>('news')), await run(b.channel<{ n: number }>('news'))]
    const subscriptions = [await run(one.subscribe()), await run(two.subscribe())]
    const even = await run((await run(c.channel<{ n: number }>('news'))).subscribe({ filter: ({ n }) => n % 2 === 0 }))
    await run(Promise.all([one.publish({ n: 1 }), two.publish({ n: 2 }), one.publish({ n: 3 })]))
    await quiesce(cpg)
    const [first, second] = [await read(subscriptions[0]!), await read(subscriptions[1]!)]
    assert.deepEqual(first, second)
    assert.deepEqual(first.toSorted(), ['1 {"n":1}', '1 {"n":3}', '2 {"n":2}'])
    assert.deepEqual(await read(even), ['2 {"n":2}'])
  })

  it('has events for those that come later, if they are retained, and each once', async () => {
    const { a, b, c, cpg, run } = await programs()
    const news = await run(a.channel<string>('news'))
    // Retained events need a service on most nodes.
    const channels = await run(Promise.all([a, b, c].map(cluster => cluster.channel('news'))))
    await run(Promise.all(channels.map(channel => channel.clear())))
    const early = await run((await run(b.channel<string>('news'))).subscribe())
    await run(news.publish('old', { retainMs: 60_000 }))
    await run(news.publish('gone'))
    const late = await run((await run(c.channel<string>('news'))).subscribe({ retained: true }))
    await run(news.publish('new', { retainMs: Number.POSITIVE_INFINITY }))
    await quiesce(cpg)
    assert.deepEqual(await read(early), ['1 "old"', '1 "gone"', '1 "new"'])
    assert.deepEqual(await read(late), ['1 "old" retained', '1 "new"'])
    await run(news.clear())
    const last = await run((await run(c.channel<string>('news'))).subscribe({ retained: true }))
    assert.deepEqual(await read(last), [])
  })

  it('is left when all of a program have closed it', async () => {
    const { a, b, cpg, run } = await programs()
    const channel = await run(a.channel('other'))
    const second = await run(a.channel('other'))
    const events = await run(second.subscribe())
    await run(channel.close())
    await assert.rejects(channel.publish(1), { code: 'CS_ERR_BAD_HANDLE' })
    await run((await run(b.channel('other'))).publish(2))
    await run(second.close())
    await quiesce(cpg)
    const seen: unknown[] = []
    for await (const { value } of events) seen.push(value)
    assert.deepEqual(seen, [2])
  })
})
