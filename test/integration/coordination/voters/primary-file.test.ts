import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { formerFolderOf, moveFolder } from '../../../../src/coordination/storage/moved-folder.js'
import { findOtherFolders, otherFoldersText } from '../../../../src/coordination/storage/other-folders.js'
import { PrimaryFile, prepareFolder } from '../../../../src/coordination/voters/primary-file.js'

it('the file that records the primary component can be opened by one process at a time, and gets a new id if damaged', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const damages: string[] = []
  const open = async () =>
    (await PrimaryFile.open(folder, await prepareFolder(folder, 1), message => damages.push(message)))!
  const first = await open()
  assert.equal(await open(), undefined)
  const members = Array.from({ length: 16 }, (_, nodeId) => ({ nodeId, recordId: nodeId }))
  const session = { number: 1, members }
  const withAttempts = (count: number) => ({
    ...first.found,
    history: { root: 1, era: 0, peak: 16, founders: members, last: session, ambiguous: Array(count).fill(session) },
  })
  await first.write(withAttempts(25), first.details)
  await assert.rejects(first.write(withAttempts(30), first.details), RangeError)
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

it('a node detects other state directories on its host that may hold an earlier primary component record', async t => {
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
    await (await PrimaryFile.open(join(parent, name), await prepareFolder(join(parent, name), 1), assert.fail))!.close()
    assert.match(otherFoldersText(folder, await findOtherFolders(folder), 1), remedy)
    rmSync(join(parent, name), { recursive: true })
  }
  const links = ['services-d-1', 'services-e-1'].map(name => join(parent, name))
  symlinkSync('unmounted', links[0]!)
  symlinkSync(links[1]!, links[1]!)
  assert.deepEqual(await findOtherFolders(folder), links)
  await assert.rejects(findOtherFolders(join(links[1]!, 'services-a-1')), { code: 'ELOOP' })
})

it('a state directory of release 0.3.0 gets a new identity when its node id changes, and the id can be changed back', async t => {
  const parent = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(parent, { recursive: true }))
  const folderOf = (nodeId: number) => join(parent, `services-a-${nodeId}`)
  const open = async (nodeId: number) => {
    const file = (await PrimaryFile.open(folderOf(nodeId), await prepareFolder(folderOf(nodeId), nodeId), assert.fail))!
    t.after(() => file.close())
    return file
  }
  const first = await open(1)
  const members = [{ nodeId: 1, recordId: first.found.id }]
  const history = { root: 7, era: 0, peak: 1, founders: members, last: { number: 1, members }, ambiguous: [] }
  await first.write({ ...first.found, history }, first.details)
  await first.close()
  rmSync(join(folderOf(1), 'primary/profile'))
  const decision = readFileSync(join(folderOf(1), 'primary/decision'))

  assert.deepEqual(
    [await moveFolder(folderOf(1), folderOf(2), true), await moveFolder(folderOf(1), folderOf(2), true)],
    [true, false],
  )
  const moved = await open(2)
  const { identities, profile } = moved.details
  assert.deepEqual([identities.map(({ nodeId }) => nodeId), moved.found.id === first.found.id], [[1, 2], false])
  assert.deepEqual([profile!.root, profile!.isOfOlderRelease, profile!.hasData], [7, true, false])
  assert.deepEqual(readFileSync(join(folderOf(2), 'primary/decision')), decision)
  await moved.write(moved.found, { identities, profile: { ...profile!, ageMs: 5000 } })
  await moved.close()

  await moveFolder(folderOf(2), folderOf(1), true)
  const back = await open(1)
  assert.deepEqual([back.found.id, back.details.profile!.ageMs], [first.found.id, 5000])
  await back.close()
  writeFileSync(join(folderOf(1), 'primary/profile'), new Uint8Array(8192))
  assert.equal((await open(1)).details.profile!.isOfOlderRelease, false)
})

it('a node whose state directory from release 0.3.0 does not record its former node id reads it from the directory name', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'primary-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = (await PrimaryFile.open(folder, await prepareFolder(folder, 1), assert.fail))!
  const members = [{ nodeId: 3, recordId: file.found.id + 1 }]
  const history = { root: 7, era: 0, peak: 2, founders: members, last: { number: 2, members }, ambiguous: [] }
  await file.write({ ...file.found, history }, file.details)
  await file.close()
  rmSync(join(folder, 'primary/profile'))
  const { identities } = await prepareFolder(folder, 2, 1)
  assert.deepEqual(
    identities.map(({ nodeId }) => nodeId),
    [1, 2],
  )
})

it('a node with a new id adopts no state directory that may belong to another daemon on the host', () => {
  const [own, old] = [0x0a000002, 0x0a000001]
  const former = (nodeId: number, names: readonly string[], ...addresses: readonly string[]) =>
    formerFolderOf(
      `/s/services-a-${nodeId}`,
      nodeId,
      names.map(name => `/s/services-${name}`),
      ['127.0.0.1', ...addresses],
    )
  assert.equal(former(own, [`a-${old}`], '10.0.0.2'), `/s/services-a-${old}`)
  assert.equal(former(own, [`a-${old}`], '10.0.0.2', '10.0.0.1'), undefined)
  assert.equal(former(0x7f000003, [`a-${0x7f000002}`]), undefined)
  for (const names of [[`b-${old}`], [`a-${old}.old`], [`a-${old}`, 'a-9']])
    assert.equal(former(own, names, '10.0.0.2'), undefined)
})

it('a folder moves without the log of an availability manager that is outside the primary component', async t => {
  const root = mkdtempSync(join(tmpdir(), 'moved-'))
  t.after(() => rmSync(root, { recursive: true }))
  for (const name of ['primary', 'amf', 'sa-checkpoints']) mkdirSync(join(root, 'old', name), { recursive: true })
  assert.equal(await moveFolder(join(root, 'old'), join(root, 'new'), false), true)
  assert.match(readdirSync(join(root, 'new')).sort().join(' '), /^amf\.before-move-\d+ primary sa-checkpoints$/)
})
