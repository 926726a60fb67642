// This release starts on the state directories of the earlier releases.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { eventually } from '../../support/processes/eventually.js'
import { checkBasics, checkOwnersDropped } from '../../support/releases/content.js'
import { assertNothingSetAside } from '../../support/releases/nodes.js'
import { filesOf, nodesOnCopy, testStoredState } from '../../support/releases/read-state.js'
import { loadRelease, THIS_BUILD } from '../../support/releases/release.js'
import { checkSaContent } from '../../support/releases/sa-content.js'

for (const version of ['0.5.0', '0.4.0', '0.3.0', '0.2.0'] as const) {
  describe(`a cluster started on state files written by release ${version}`, { timeout: 300_000 }, () => {
    testStoredState(filesOf(version), () => loadRelease(THIS_BUILD))
  })
}

describe('a cluster started on state files written by release 0.1.0', { timeout: 300_000 }, () => {
  const folder = filesOf('0.1.0')

  testStoredState(folder, () => loadRelease(THIS_BUILD))

  it('keeps the old feature set (feature level 1), and upgrades it once the third voter has a replica', async t => {
    const nodes = await nodesOnCopy(t, await loadRelease(THIS_BUILD), folder, { part: 'level-1' })
    const [one] = await Promise.all([nodes.start(1), nodes.start(2), nodes.start(3)])
    await nodes.ready()
    const receipt = JSON.parse(readFileSync(join(folder, 'level-1.json'), 'utf8'))
    await checkBasics(one, receipt)
    await checkSaContent(nodes.release, one, receipt.name)
    await checkOwnersDropped(one, receipt)
    await eventually('disks', async () => (await one.serviceStatus()).every(({ storage }) => storage === 'disk'))
    assert.equal(await one.map(`${receipt.name} timed`).increment('session'), 2)
    const [, two] = await nodes.restart()
    assert.equal(await two!.map(`${receipt.name} timed`).get('session'), 2)
    assert.ok(await two!.map(receipt.name).has('order'))
    assertNothingSetAside(nodes.stateDir)
  })
})
