// A value that is not JSON, in a map that others read as JSON.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EventStream } from '../../../../src/connection/core/event-stream.js'
import { JSON_VALUES } from '../../../../src/connection/core/validation/values.js'
import { type EntryChange, MapWatchers } from '../../../../src/coordination/maps/watchers.js'
import { ClockedNodes } from '../../../support/coordination/clocked-nodes.js'

describe('a map value that is not valid JSON', { timeout: 120_000 }, () => {
  for (const kind of ['an embedded node', 'a client of the coordination server']) {
    it(`is reported as absent by the watches of ${kind}, and its key is named in read errors`, async t => {
      const nodes = await ClockedNodes.start(t)
      const cluster = kind === 'an embedded node' ? nodes.cluster(1) : await nodes.client(1)
      const lines: string[] = []
      cluster.context.logger = ({ message }) => /cannot be read/.test(message) && lines.push(message)
      const [map, raw] = [cluster.map('m'), cluster.map('m', { bytes: true })]
      const scenario = async () => {
        await raw.set('old', Buffer.from('hello'))
        await map.set('good', null)
        const named = { code: 'CS_ERR_MESSAGE_ERROR', message: /entry 'old' of the map 'm'.*not JSON/ }
        const reads = [
          map.get('old'),
          map.getEntry('old'),
          map.entries(),
          map.page(),
          map.update('old', () => 1),
          map.compareAndSet('old', undefined, 1),
        ]
        await Promise.all(reads.map(read => assert.rejects(read, named)))
        const live = await map.watch()
        assert.deepEqual([...live.unreadable.keys()], ['old'])
        assert.match(lines[0]!, named.message)
        for (let i = 0; i < 20; i++) await raw.set('good', Uint8Array.of(255))
        await raw.set('empty', new Uint8Array())
        await map.set('old', 0)
        await map.delete('good')
        for (const watch of [live, await map.watch('', { afterRevision: live.revision })]) {
          const seen: unknown[] = []
          for await (const { key, value, before } of watch) if (seen.push([key, value, before]) === 23) break
          await watch.stop()
          assert.deepEqual(seen, [
            ['good', undefined, null],
            ...Array(19).fill(['good', undefined, undefined]),
            ['empty', undefined, undefined],
            ['old', 0, undefined],
            ['good', undefined, undefined],
          ])
          assert.deepEqual([...watch.entries], [['good', null]])
          assert.deepEqual([...watch.unreadable.keys()], ['empty'])
        }
        assert.ok(lines.length < 20)
      }
      await nodes.run(scenario())
    })
  }

  it('is reported by a resync', async () => {
    const request = { map: 'm', prefix: '', afterRevision: undefined, format: JSON_VALUES }
    const watcher = new MapWatchers().add(
      request,
      [],
      (what, stop) => new EventStream<EntryChange<unknown>>(what, stop),
    )
    const entry = (text: string) => ({ value: Buffer.from(text), version: 1 })
    const resync = watcher.skipped(1, 9)
    resync.add({ map: 'm', key: 'k', before: entry('1'), after: entry('bad') })
    resync.end()
    watcher.forward({ key: 'k', value: Buffer.from('2'), before: undefined, revision: 10, isResync: false })
    await watcher.stream.stop()
    const seen: unknown[] = []
    for await (const { value, revision, isResync, error } of watcher.stream)
      seen.push([value, revision, isResync, !!error])
    assert.deepEqual(seen, [
      [undefined, 9, true, true],
      [2, 10, false, false],
    ])
  })
})
