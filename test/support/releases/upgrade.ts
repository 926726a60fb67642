// Defines the tests of an upgrade from the previous release, which scripts/build-previous-release.sh builds, and of the
// rollback to it.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { testAbandonedFiles, writeAbandonedFiles } from './abandoned-files.js'
import { testStoredAgents } from './agents.js'
import { testDivergedFiles, writeDivergedFiles } from './diverged-files.js'
import { Nodes, storedFiles } from './nodes.js'
import { testStoredPrimary, writePrimary } from './primary.js'
import { nodesOnCopy, testStoredBackup, testStoredState } from './read-state.js'
import {
  hasLowerLevel,
  LATER_LEVEL_REFUSAL,
  loadRelease,
  PREVIOUS_RELEASE,
  previousBuild,
  RELEASES,
  THIS_BUILD,
} from './release.js'
import { testReplicaFiles, writeReplicaFiles } from './replica-files.js'
import { UpgradeSite } from './site.js'
import { writeState } from './write-state.js'

const AGENTS_WRITER = join(THIS_BUILD, 'dist/test/support/releases/agents-writer.js')

/** `level` is the feature level after the step. */
type Step = readonly [name: string, step: (site: UpgradeSite) => Promise<void>, level?: number]

const PREVIOUS_LEVEL = RELEASES[PREVIOUS_RELEASE].level
/** If both releases have the same level, the cluster starts one below, so that a switch under load is still tested. */
const HELD_LEVEL = Math.min(PREVIOUS_LEVEL, FEATURE_LEVEL - 1)
const FINALIZE: Step = ['finalize', site => site.finalize(), FEATURE_LEVEL]
const ROLLBACK: readonly Step[] = [
  ['rollback', site => site.roll('previous', { losesMaps: true, outlastsLease: true })],
  ['second upgrade', site => site.roll('current', { losesMaps: true, outlastsLease: true }), PREVIOUS_LEVEL],
]
const REFUSED_ROLLBACK: Step = ['refused rollback', site => site.attemptRollback(), FEATURE_LEVEL]

const STEPS: readonly Step[] = [
  ['previous release', site => site.found()],
  // Host 2 runs an old server on a new daemon.
  ['upgrade with the hold', site => site.roll('current', { mixed: [2] }), HELD_LEVEL],
  ['crash of all nodes with the hold', site => site.crash(), HELD_LEVEL],
  // The rollback and the second upgrade run at the level of the previous release.
  ...(hasLowerLevel(PREVIOUS_RELEASE) ? [...ROLLBACK, FINALIZE, REFUSED_ROLLBACK] : [FINALIZE, ...ROLLBACK]),
  ['crash of all nodes', site => site.crash(), FEATURE_LEVEL],
]

export function testUpgrade(kind: 'embedded nodes' | 'daemons'): void {
  describe(`an upgrade from ${PREVIOUS_RELEASE} under load, with a rollback`, () => {
    it(`loses no acknowledged write and no lock on ${kind}`, async t => {
      const site = await UpgradeSite.create(kind, HELD_LEVEL)
      t.after(() => site.down())
      for (const [name, step, level] of STEPS) {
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

export function testRollbackFiles(): void {
  const version = PREVIOUS_RELEASE

  describe(`release ${version}, given files that this release wrote with its new features disabled,`, {
    timeout: 300_000,
  }, () => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-stored-'))
    const reader = () => loadRelease(previousBuild(version))
    before(async () => {
      process.env.COROSYNC_MAX_FEATURE_LEVEL = `${PREVIOUS_LEVEL}`
      execFileSync(process.execPath, [AGENTS_WRITER, folder, version])
      await writePrimary(THIS_BUILD, folder, PREVIOUS_LEVEL)
      await writeState(await loadRelease(THIS_BUILD), folder, version)
      await writeDivergedFiles(await loadRelease(THIS_BUILD), folder)
      await writeAbandonedFiles(await loadRelease(THIS_BUILD), folder)
      await writeReplicaFiles(await loadRelease(THIS_BUILD), folder)
      delete process.env.COROSYNC_MAX_FEATURE_LEVEL
    })
    after(() => rmSync(folder, { recursive: true }))

    testStoredState(folder, reader)
    testStoredBackup(folder, reader)
    testStoredAgents(folder, reader, version)
    testStoredPrimary(folder, () => previousBuild(version), version)
    testDivergedFiles(folder, reader)
    testAbandonedFiles(folder, reader)
    testReplicaFiles(folder, reader)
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
        await assert.rejects(cluster.map('early').set('order', 'lost'), LATER_LEVEL_REFUSAL)
        await assert.rejects(cluster.lock('early'), LATER_LEVEL_REFUSAL)
      }
      await old.close()
      assert.deepEqual(storedFiles(upgraded.stateDir), files)
    })
  })
}
