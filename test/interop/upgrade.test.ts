// Upgrades from the previous release, which scripts/build-previous-release.sh builds, and rollbacks to it.

import { mkdtempSync, rmSync } from 'node:fs'
import { getPriority, setPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { FEATURE_LEVEL } from '../../src/library/replication/consensus/feature-rules.js'
import { testStoredState } from '../support/releases/read-state.js'
import { loadRelease, previousBuild, THIS_BUILD } from '../support/releases/release.js'
import { HELD_LEVEL, UpgradeSite } from '../support/releases/site.js'
import { writeState } from '../support/releases/write-state.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** The many process starts must not delay the rings with short timeouts in the file that runs beside this one. */
const NICENESS = 5
setPriority(Math.max(getPriority(), NICENESS))

/** `level` is the feature level after the step. The previous release does not report it. */
const STEPS: readonly [name: string, step: (site: UpgradeSite) => Promise<void>, level?: number][] = [
  ['previous release', site => site.found()],
  ['upgrade with the hold', site => site.roll('current'), HELD_LEVEL],
  ['crash of all nodes with the hold', site => site.crash(), HELD_LEVEL],
  ['rollback', site => site.roll('previous', true)],
  ['second upgrade', site => site.roll('current', true), HELD_LEVEL],
  ['finalize', site => site.finalize(), FEATURE_LEVEL],
  ['crash of all nodes', site => site.crash(), FEATURE_LEVEL],
]

describe('an upgrade under load, with a rollback', { skip: interopSkip() }, () => {
  for (const kind of ['embedded nodes', 'daemons'] as const) {
    it(`loses no acknowledged write on ${kind}`, async t => {
      const site = await UpgradeSite.create(kind)
      t.after(() => site.down())
      for (const [name, step, level] of STEPS) {
        const began = performance.now()
        try {
          await step(site)
          const verified = await site.verify()
          if (level !== undefined) await site.reached(level)
          t.diagnostic(`${name} (${Math.round(performance.now() - began)} ms): verified ${verified}`)
        } catch (cause) {
          throw new Error(`the step '${name}' has failed. The log ends with:\n${site.logTail}`, { cause })
        }
      }
    })
  }
})

describe('the previous release, on files that were written with the hold', {
  skip: interopSkip(),
  timeout: 300_000,
}, () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-stored-'))
  before(async () => {
    process.env.COROSYNC_MAX_FEATURE_LEVEL = `${HELD_LEVEL}`
    await writeState(await loadRelease(THIS_BUILD), folder)
  })
  after(() => rmSync(folder, { recursive: true }))

  testStoredState(folder, () => loadRelease(previousBuild()))
})
