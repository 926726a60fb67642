import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { readListFile, writeListFile } from '../../../../src/node/membership/list-file.js'
import { ListWriter } from '../../../../src/node/membership/list-writer.js'
import { settingsOf } from '../../../../src/node/membership/settings.js'

const FORMAT_1 = readFileSync(new URL('../../../../../test/data/membership/nodes-1.json', import.meta.url), 'utf8')

describe('the node list file', () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-list-'))
  after(() => rmSync(folder, { recursive: true }))
  const read = (text: string) => {
    writeFileSync(join(folder, 'nodes.json'), text)
    return readListFile(folder)
  }

  it('is read and written in format 1, even after a Windows editor has saved it', async () => {
    assert.equal(await readListFile(folder), undefined)
    const stored = (await read(`\uFEFF${FORMAT_1.replaceAll('\n', '\r\n')}`))!
    await writeListFile(folder, stored)
    assert.deepEqual(JSON.parse(readFileSync(join(folder, 'nodes.json'), 'utf8')), JSON.parse(FORMAT_1))
  })

  it('keeps retired addresses and the given ones, without a field that an older release would reject', async () => {
    const first = (await read(FORMAT_1))!
    const entries = [{ nodeId: 1, address: 'n1' }]
    const stored = { ...first, list: { ...first.list, retired: entries }, given: entries }
    await writeListFile(folder, stored)
    assert.deepEqual(await readListFile(folder), stored)
    const fieldsOf = (text: string) => [JSON.parse(text), JSON.parse(text).list].map(each => Object.keys(each).sort())
    assert.deepEqual(fieldsOf(readFileSync(join(folder, 'nodes.json'), 'utf8')), fieldsOf(FORMAT_1))
  })

  it('opens without the removed key token_pacing', async () => {
    const first = (await read(FORMAT_1))!
    await writeListFile(folder, { ...first, settings: { totem: { token_pacing: 'no', token: 900 } } })
    assert.deepEqual((await readListFile(folder))!.settings, { totem: { token: 900 } })
  })

  it('is refused if it is truncated, has a later format, or has an invalid field', async () => {
    await assert.rejects(() => read(FORMAT_1.slice(0, 200)), /cannot read the node list .*nodes\.json: .*JSON/)
    await assert.rejects(
      () => read(FORMAT_1.replace('"format": 1', '"format": 2')),
      /format 2, which needs a later release/,
    )
    for (const [from, to] of [
      ['"version": 3', '"version": "3"'],
      ['"nodeId": 1,', '"nodeId": -1,'],
      ['"removed": [2]', '"remove": [2]'],
    ] as const) {
      await assert.rejects(() => read(FORMAT_1.replace(from, to)), /a field is missing or invalid/)
    }
  })

  it('is never written concurrently, and a write that hangs counts as failed', async t => {
    const first = (await read(FORMAT_1))!
    const second = { ...first, removedAt: first.list.id }
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const events: unknown[] = []
    let resume = (): void => {}
    const hang = new Promise<void>(resolve => {
      resume = resolve
    })
    const write = (known: unknown): Promise<void> => {
      events.push(known)
      return hang
    }
    const writer = new ListWriter(write, () => events.push('failed'))
    writer.store(first)
    t.mock.timers.tick(3000)
    await writer.storing
    writer.store(second)
    assert.deepEqual(events, [first, 'failed'])
    resume()
    await writer.storing
    assert.deepEqual(events, [first, 'failed', second])
  })

  it('delays nothing and reports no failure if only the record of the options is new', async () => {
    const known = (await read(FORMAT_1))!
    const failures: string[] = []
    const writer = new ListWriter(
      () => Promise.reject(new Error('full')),
      reason => failures.push(reason),
    )
    writer.record(known)
    assert.deepEqual([writer.isWriting, writer.storing], [true, undefined])
    await writer.finish()
    assert.deepEqual([writer.isWriting, failures], [false, []])
    writer.store(known)
    await writer.finish()
    assert.deepEqual(failures, ['full'])
  })

  it('never contains the encryption key', () => {
    const totem = { key: 'secret', keyfile: '/etc/key', secauth: 'on', crypto_cipher: 'aes128' }
    assert.deepEqual(settingsOf({ port: 7, totem }), { port: 7, totem: { crypto_cipher: 'aes128' } })
  })
})
