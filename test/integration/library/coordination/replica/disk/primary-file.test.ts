import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import {
  isSuperseded,
  PrimaryFile,
  whyNotNew,
} from '../../../../../../src/library/coordination/replica/disk/primary-file.js'

it('stores the primary component for one process at a time, and gives a damaged record a new id', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const damages: string[] = []
  const open = async () => (await PrimaryFile.open(folder, message => damages.push(message)))!
  const first = await open()
  assert.equal(await open(), undefined)
  const members = Array.from({ length: 16 }, (_, nodeId) => ({ nodeId, recordId: nodeId }))
  const session = { number: 1, members }
  const withAttempts = (count: number) => ({
    ...first.found,
    history: { root: 1, era: 0, peak: 16, founders: members, last: session, ambiguous: Array(count).fill(session) },
  })
  await first.write(withAttempts(25))
  await assert.rejects(first.write(withAttempts(30)), RangeError)
  await first.close()

  const second = await open()
  assert.deepEqual(second.found, withAttempts(25))
  await second.close()
  writeFileSync(join(folder, 'primary/decision'), new Uint8Array(8192))
  const third = await open()
  assert.deepEqual([third.found.history, third.found.id === first.found.id], [undefined, false])
  assert.match(damages.join(), /primary\/decision is damaged/)
  await third.close()
  assert.match((await whyNotNew(folder, 1, true))!, /decision was damaged/)
})

it('counts a node as new only if it can rule out an earlier state', async t => {
  const parent = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(parent, { recursive: true }))
  const folder = join(parent, 'services-a-1')
  assert.match((await whyNotNew(folder, 1, false))!, /cannot look for an earlier state: ENOENT/)
  mkdirSync(join(folder, 'primary'), { recursive: true })
  assert.equal(await whyNotNew(folder, 1, false), undefined)
  for (const [name, remedy] of [
    ['services-a-7', /"nodeid: 7"/],
    ['services-b-1', /give that name/],
    ['services-a-1/services-b-1', /give that name/],
  ] as const) {
    await (await PrimaryFile.open(join(parent, name), assert.fail))!.close()
    assert.match((await whyNotNew(folder, 1, false))!, remedy)
    assert.equal(await whyNotNew(folder, 1, true), undefined)
    rmSync(join(parent, name), { recursive: true })
  }
})

it('detects an old copy of a record beside its successor', async t => {
  const parent = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(parent, { recursive: true }))
  const folder = join(parent, 'services-a-1')
  const recordOf = (id: number, root: number, number: number) => {
    const last = { number, members: [{ nodeId: 1, recordId: id }] }
    return { id, abandoned: [], history: { root, era: 0, peak: 1, founders: [], last, ambiguous: [] } }
  }
  const other = (await PrimaryFile.open(join(parent, 'services-b-1'), assert.fail))!
  await other.write({ ...recordOf(1, 7, 5), abandoned: [{ root: 6, number: 9 }] })
  await other.close()
  for (const name of ['services-a-1', 'services-a-2'])
    await (await PrimaryFile.open(join(parent, name), assert.fail))!.close()
  assert.match((await whyNotNew(folder, 1, false))!, /services-b-1 has a state/)
  for (const old of [recordOf(1, 7, 4), recordOf(2, 7, 4), recordOf(1, 6, 9)])
    assert.equal(await isSuperseded(folder, old), true)
  for (const own of [recordOf(1, 7, 5), recordOf(1, 8, 1)]) assert.equal(await isSuperseded(folder, own), false)
})
