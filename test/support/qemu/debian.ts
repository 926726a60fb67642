// Makes the root disks of guests from Debian's packages. Their maintainer scripts never run on this host.

import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { GUEST_SHELL } from './guest.js'
import { run } from './guest-image.js'

const ON_EMPTY_HOST = ['-o', 'Dir::State::status=/dev/null', '-o', 'Dir::Cache::pkgcache=']
const MERGED = ['bin', 'sbin', 'lib', 'lib64']

/** The files of campaign.service, which runs the shell that QemuGuest talks to. */
export const SHELL_UNIT = {
  'etc/systemd/system/campaign.service':
    '[Service]\nExecStart=/bin/sh /campaign-shell\nStandardInput=tty\nTTYPath=/dev/ttyS1\nOOMPolicy=continue\n',
  'campaign-shell': GUEST_SHELL,
}

/** The packages that apt would install on an empty host. */
export function withDependencies(packages: readonly string[]): string[] {
  const plan = run('apt-get', ['--simulate', '--no-install-recommends', ...ON_EMPTY_HOST, 'install', ...packages])
  return [...plan.matchAll(/^Inst (\S+)/gm)].map(([, name]) => name!)
}

/** Returns the paths of the archives. `folder` must not exist. */
export function download(names: readonly string[], folder: string): string[] {
  mkdirSync(folder, { recursive: true })
  run('apt-get', [...ON_EMPTY_HOST, 'download', ...names], folder)
  return readdirSync(folder).map(name => join(folder, name))
}

/** Unlike `dpkg-deb -x`, it keeps the links from /bin and /lib into /usr. */
export function unpack(archive: string, root: string): void {
  const script = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink --exclude=./usr/share/{doc,locale,man}'
  run('bash', ['-o', 'pipefail', '-c', script, archive], root)
}

export function unpackRoot(archives: readonly string[], root: string): void {
  for (const name of MERGED) {
    mkdirSync(join(root, 'usr', name), { recursive: true })
    symlinkSync(`usr/${name}`, join(root, name))
  }
  for (const archive of archives) unpack(archive, root)
}

export function writeFiles(root: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
}

export function makeDisk(path: string, size: string, ...options: string[]): string {
  run('/sbin/mkfs.ext4', ['-q', ...options, path, size])
  return path
}
