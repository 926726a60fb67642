// Lets an earlier release write its archive in test/data/releases. Needs the git history, a build, root, and the
// C daemon. With `versioned`, this build writes the files of a versioned log, and needs none of those.
// usage: node scripts/generate-release-fixture.mjs VERSION
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeAbandonedFiles } from '../dist/test/support/releases/abandoned-files.js'
import { writeAgents } from '../dist/test/support/releases/agents.js'
import { hasDivergedFiles, writeDivergedFiles } from '../dist/test/support/releases/diverged-files.js'
import { writeHostFiles } from '../dist/test/support/releases/host-files.js'
import { writePrimary } from '../dist/test/support/releases/primary.js'
import {
  isReleased,
  loadRelease,
  previousBuild,
  RELEASES,
  releaseHas,
  THIS_BUILD,
} from '../dist/test/support/releases/release.js'
import { writeReplicaFiles } from '../dist/test/support/releases/replica-files.js'
import { writeSwitchedFiles } from '../dist/test/support/releases/switched-files.js'
import { writeVersionedFiles } from '../dist/test/support/releases/versioned-files.js'
import { writeLevelOne, writeState } from '../dist/test/support/releases/write-state.js'

const [version] = process.argv.slice(2)
const isVersioned = version === 'versioned'
if (!isVersioned && !isReleased(version)) {
  console.error(`usage: node scripts/generate-release-fixture.mjs ${Object.keys(RELEASES).join('|')}|versioned`)
  process.exit(2)
}
const release = await loadRelease(isVersioned ? THIS_BUILD : previousBuild(version))
const archive = join(THIS_BUILD, 'test/data/releases', `${version}.tar.gz`)
const folder = mkdtempSync(join(tmpdir(), 'corosync-fixture-'))

async function writeRelease() {
  if (version === '0.1.0') await writeLevelOne(release, folder)
  else await writeHostFiles(release.build, folder, version)
  if (releaseHas(version, 'runStates')) await writeAgents(release, folder, version)
  if (releaseHas(version, 'primaryComponent')) await writePrimary(release.build, folder)
  if (hasDivergedFiles(version)) await writeDivergedFiles(release, folder)
  if (releaseHas(version, 'recordedRecoveries')) {
    await writeAbandonedFiles(release, folder)
    await writeReplicaFiles(release, folder)
    await writeSwitchedFiles(release.build, folder)
  }
  await writeState(release, folder, version)
}

try {
  if (isVersioned) await writeVersionedFiles(release, folder)
  else await writeRelease()
  // The copies of a file compress better next to each other.
  const kindOf = path => path.split('/').slice(2).join('/')
  // A reserve file only occupies space, and a node creates it again.
  const paths = readdirSync(folder, { recursive: true })
    .filter(path => !path.endsWith('/reserve'))
    .sort((a, b) => kindOf(a).localeCompare(kindOf(b)))
  const options = ['--no-recursion', '--owner=0', '--group=0', '--numeric-owner']
  execFileSync('tar', [...options, '-czf', archive, '-C', folder, ...paths])
  console.log(archive)
} finally {
  rmSync(folder, { recursive: true })
}
