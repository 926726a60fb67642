// Downloads Node.js for arm64 from Debian 13, with the libraries it needs, and unpacks it into a folder for qemu-user.
// apt runs with lists of its own, from the mirror that this machine uses, so the machine's own state is not changed.

import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../qemu/guest-image.js'

const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg'

/** Returns the root folder, which later runs reuse. */
export function unpackArm64Node(cache: string): string {
  const unpacked = join(cache, 'root')
  if (existsSync(unpacked)) return unpacked
  const downloads = join(cache, 'downloads')
  rmSync(downloads, { recursive: true, force: true })
  for (const folder of ['lists/partial', 'archives/partial', 'root'])
    mkdirSync(join(downloads, folder), { recursive: true })
  const [mirror] = run('apt-get', ['indextargets', '--format', '$(REPO_URI)', 'Label: Debian']).split('\n')
  if (!mirror) throw new Error("apt knows no mirror of Debian: run 'apt-get update' on a Debian machine")
  writeFileSync(join(downloads, 'sources.list'), `deb [signed-by=${KEYRING}] ${mirror} trixie main\n`)
  const options = Object.entries({
    'Dir::Etc::sourcelist': join(downloads, 'sources.list'),
    'Dir::Etc::sourceparts': '-',
    'Dir::State::lists': join(downloads, 'lists'),
    'Dir::State::status': '/dev/null',
    'Dir::Cache': downloads,
    'APT::Architecture': 'arm64',
    'APT::Architectures': 'arm64',
  }).flatMap(([name, value]) => ['-o', `${name}=${value}`])
  run('apt-get', [...options, 'update'])
  run('apt-get', [...options, 'install', '--download-only', '--yes', '--no-install-recommends', 'nodejs'])
  const root = join(downloads, 'root')
  for (const name of readdirSync(join(downloads, 'archives')).filter(each => each.endsWith('.deb'))) {
    run('dpkg-deb', ['--extract', join(downloads, 'archives', name), root])
  }
  if (!existsSync(join(root, 'lib'))) symlinkSync('usr/lib', join(root, 'lib'))
  renameSync(root, unpacked)
  rmSync(downloads, { recursive: true })
  return unpacked
}
