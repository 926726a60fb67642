// Defines the tests of an upgrade from an earlier release, which scripts/build-previous-release.sh builds, and of the
// rollback to it.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { FEATURE_LEVEL } from '../../../src/library/replication/consensus/feature-rules.js'
import { testStoredAgents } from './agents.js'
import { hasDivergedFiles, testDivergedFiles, writeDivergedFiles } from './diverged-files.js'
import { Nodes, storedFiles } from './nodes.js'
import { testStoredPrimary, writePrimary } from './primary.js'
import { nodesOnCopy, testStoredBackup, testStoredState } from './read-state.js'
import {
  hasLowerLevel,
  loadRelease,
  PREVIOUS_RELEASE,
  previousBuild,
  RELEASES,
  type ReleasedVersion,
  releaseHas,
  THIS_BUILD,
} from './release.js'
import { UpgradeSite } from './site.js'
import { writeState } from './write-state.js'

const AGENTS_WRITER = join(THIS_BUILD, 'dist/test/support/releases/agents-writer.js')

/** `level` is the feature level after the step. Version 0.1.0 does not report it. */
type Step = readonly [name: string, step: (site: UpgradeSite) => Promise<void>, level?: number]

function stepsOf(version: ReleasedVersion): readonly Step[] {
  const heldLevel = RELEASES[version].level
  // An old server on a new daemon.
  const mixed = version === PREVIOUS_RELEASE ? [2] : []
  return [
    ['previous release', site => site.found()],
    ['upgrade with the hold', site => site.roll('current', { mixed, outlastsLease: true }), heldLevel],
    ['crash of all nodes with the hold', site => site.crash(), heldLevel],
    ['rollback', site => site.roll('previous', { losesMaps: true, outlastsLease: true })],
    ['second upgrade', site => site.roll('current', { losesMaps: true }), heldLevel],
    ['finalize', site => site.finalize(), FEATURE_LEVEL],
    hasLowerLevel(version)
      ? ['refused rollback', site => site.attemptRollback(), FEATURE_LEVEL]
      : ['rollback of one node after finalizing', site => site.rollBackOne(), FEATURE_LEVEL],
    ['crash of all nodes', site => site.crash(), FEATURE_LEVEL],
  ]
}

export function testUpgradeFrom(version: ReleasedVersion, kind: 'embedded nodes' | 'daemons'): void {
  describe(`an upgrade from ${version} under load, with a rollback`, () => {
    it(`loses no acknowledged write and no lock on ${kind}`, async t => {
      const site = await UpgradeSite.create(kind, version)
      t.after(() => site.down())
      for (const [name, step, level] of stepsOf(version)) {
        const began = performance.now()
        try {
          await step(site)
          const verified = await site.verify()
          if (level !== undefined) await site.reached(level)
          t.diagnostic(`${name} (${Math.round(performance.now() - began)} ms): verified ${verified}`)
        } catch (cause) {
          // The TAP reporter of a campaign omits the cause.
          throw new Error(`the step '${name}' has failed: ${cause}\nThe log ends with:\n${site.logTail}`, { cause })
        }
      }
    })
  })
}

export function testRollbackFiles(version: ReleasedVersion): void {
  const released = RELEASES[version]
  const hasAgents = releaseHas(version, 'runStates')
  const hasPrimary = releaseHas(version, 'primaryComponent')

  describe(`release ${version}, given files that this release wrote with its new features disabled,`, {
    timeout: 300_000,
  }, () => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-stored-'))
    const reader = () => loadRelease(previousBuild(version))
    before(async () => {
      process.env.COROSYNC_MAX_FEATURE_LEVEL = `${released.level}`
      if (hasAgents) execFileSync(process.execPath, [AGENTS_WRITER, folder, version])
      if (hasPrimary) await writePrimary(THIS_BUILD, folder, released.level)
      await writeState(await loadRelease(THIS_BUILD), folder, version)
      if (hasDivergedFiles(version)) await writeDivergedFiles(await loadRelease(THIS_BUILD), folder)
      delete process.env.COROSYNC_MAX_FEATURE_LEVEL
    })
    after(() => rmSync(folder, { recursive: true }))

    testStoredState(folder, reader)
    testStoredBackup(folder, reader)
    if (hasAgents) testStoredAgents(folder, reader, version)
    if (hasPrimary) testStoredPrimary(folder, () => previousBuild(version), version)
    if (hasDivergedFiles(version)) testDivergedFiles(folder, reader)
    if (!hasLowerLevel(version)) return

    it('refuses the files on all nodes if the new features were enabled later, and leaves the files unchanged', async t => {
      const upgraded = await nodesOnCopy(t, await loadRelease(THIS_BUILD), folder, { part: 'closed' })
      await upgraded.startAll()
      await upgraded.ready()
      await upgraded.switched()
      await upgraded.close()
      const files = storedFiles(upgraded.stateDir)
      const old = await Nodes.create(await reader(), upgraded.stateDir)
      t.after(() => old.close())
      for (const cluster of await old.startAll()) {
        await assert.rejects(cluster.map('early').set('order', 'lost'), released.refusal)
        await assert.rejects(cluster.lock('early'), released.refusal)
      }
      await old.close()
      assert.deepEqual(storedFiles(upgraded.stateDir), files)
    })
  })
}
