import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import {
  findOtherFolders,
  otherFoldersText,
} from '../../../../../../src/library/coordination/replica/disk/other-folders.js'
import { PrimaryFile } from '../../../../../../src/library/coordination/replica/disk/primary-file.js'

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
  assert.deepEqual([second.wasDamaged, third.wasDamaged], [false, true])
})

it('finds every other folder that may have a decision', async t => {
  const parent = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(parent, { recursive: true }))
  const folder = join(parent, 'services-a-1')
  assert.deepEqual(await findOtherFolders(join(parent, 'new/services-a-1')), [])
  for (const name of ['services-a-1/primary', 'services-c-1/maps', 'database/primary'])
    mkdirSync(join(parent, name), { recursive: true })
  assert.deepEqual(await findOtherFolders(folder), [])
  for (const [name, remedy] of [
    ['services-a-7', /"nodeid: 7"/],
    ['services-b-1', /name it .*services-a-1$/],
    ['services-a-1.old', /name it/],
    ['services-port-5415', /name it/],
    ['backup', /name it/],
    ['services-a-1/services-b-1', /name it/],
  ] as const) {
    await (await PrimaryFile.open(join(parent, name), assert.fail))!.close()
    assert.match(otherFoldersText(folder, await findOtherFolders(folder), 1), remedy)
    rmSync(join(parent, name), { recursive: true })
  }
  const links = ['services-d-1', 'services-e-1'].map(name => join(parent, name))
  symlinkSync('unmounted', links[0]!)
  symlinkSync(links[1]!, links[1]!)
  assert.deepEqual(await findOtherFolders(folder), links)
  await assert.rejects(findOtherFolders(join(links[1]!, 'services-a-1')), { code: 'ELOOP' })
})
