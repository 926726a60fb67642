// Lets the previous release write its archive in test/data/releases. Needs the git history, and a build.
// usage: node scripts/generate-release-fixture.mjs
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadRelease, previousBuild, THIS_BUILD } from '../dist/test/support/releases/release.js'
import { writeLevelOne, writeState } from '../dist/test/support/releases/write-state.js'

const release = await loadRelease(previousBuild())
const { version } = JSON.parse(readFileSync(join(release.build, 'package.json'), 'utf8'))
const archive = join(THIS_BUILD, 'test/data/releases', `${version}.tar.gz`)
const folder = mkdtempSync(join(tmpdir(), 'corosync-fixture-'))
try {
  await writeLevelOne(release, folder)
  await writeState(release, folder)
  // The copies of a file compress better next to each other.
  const kindOf = path => path.split('/').slice(2).join('/')
  const paths = readdirSync(folder, { recursive: true }).sort((a, b) => kindOf(a).localeCompare(kindOf(b)))
  const options = ['--no-recursion', '--owner=0', '--group=0', '--numeric-owner']
  execFileSync('tar', [...options, '-czf', archive, '-C', folder, ...paths])
  console.log(archive)
} finally {
  rmSync(folder, { recursive: true })
}
