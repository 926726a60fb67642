// Builds the disks of the systemd campaign: a small Debian with this Node.js and the package of this build, and an
// empty file system. Debian's packages are downloaded and unpacked, so their maintainer scripts do not run.

import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { GUEST_SHELL } from '../qemu/guest.js'
import { buildInitramfs, type GuestImage, PROJECT, run } from '../qemu/guest-image.js'

const PACKAGES = [
  ...['base-files', 'bash', 'coreutils', 'dash', 'debianutils', 'findutils', 'grep', 'hostname', 'libc-bin', 'sed'],
  ...['util-linux', 'e2fsprogs', 'gawk', 'iproute2', 'kmod', 'perl-base', 'libstdc++6', 'procps', 'psmisc', 'wget'],
  ...['systemd', 'systemd-sysv', 'dbus', 'nginx', 'resource-agents'],
]
/** Packages that the guest does not need. */
const SKIPPED = /^(python3|libpython3|libsnmp|usrmerge)[\w.+-]*$/
const MERGED = ['bin', 'sbin', 'lib', 'lib64']

const FILES = {
  'etc/hostname': 'n1\n',
  'etc/hosts': '127.0.0.1 localhost n1\n',
  'etc/machine-id': `${'1'.repeat(32)}\n`,
  'etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
  'etc/group': 'root:x:0:\n',
  'etc/systemd/system/campaign.target': '[Unit]\nRequires=basic.target\nWants=dbus.service campaign.service\n',
  'etc/systemd/system/campaign.service':
    '[Service]\nExecStart=/bin/sh /campaign-shell\nStandardInput=tty\nTTYPath=/dev/ttyS1\nOOMPolicy=continue\n',
  'campaign-shell': GUEST_SHELL,
}

export interface SystemdImage extends GuestImage {
  /** /dev/vda is the root, and /dev/vdb is empty. */
  readonly disks: readonly string[]
}

/** Unlike `dpkg-deb -x`, it keeps the links from /bin and /lib into /usr. */
function unpack(archive: string, root: string): void {
  const script = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink --exclude=./usr/share/{doc,locale,man}'
  run('bash', ['-o', 'pipefail', '-c', script, archive], root)
}

/** Returns the directory with the unpacked packages, which later runs reuse. */
function unpackDebian(cache: string): string {
  const unpacked = join(cache, 'debian')
  if (existsSync(unpacked)) return unpacked
  const downloads = join(cache, 'downloads')
  const root = join(downloads, 'root')
  rmSync(downloads, { recursive: true, force: true })
  for (const name of MERGED) {
    mkdirSync(join(root, 'usr', name), { recursive: true })
    symlinkSync(`usr/${name}`, join(root, name))
  }
  const onEmptyHost = ['-o', 'Dir::State::status=/dev/null', '-o', 'Dir::Cache::pkgcache=']
  const plan = run('apt-get', ['--simulate', '--no-install-recommends', ...onEmptyHost, 'install', ...PACKAGES])
  const names = [...plan.matchAll(/^Inst (\S+)/gm)].map(([, name]) => name!).filter(name => !SKIPPED.test(name))
  run('apt-get', ['download', ...names], downloads)
  for (const name of readdirSync(downloads)) if (name.endsWith('.deb')) unpack(join(downloads, name), root)
  renameSync(root, unpacked)
  rmSync(downloads, { recursive: true })
  return unpacked
}

function makeDisk(path: string, size: string, ...options: string[]): string {
  run('/sbin/mkfs.ext4', ['-q', ...options, path, size])
  return path
}

export function buildQemuGuest(caches: string, work: string): SystemdImage {
  const root = join(work, 'debian')
  run('cp', ['-a', unpackDebian(join(caches, 'systemd')), root])
  unpack(run(join(PROJECT, 'scripts/package-deb.sh'), [work]).trim(), root)
  cpSync(process.execPath, join(root, 'usr/bin/node'))
  run(process.execPath, [join(root, 'usr/lib/corosync-ts/bin/compile.cjs')])
  symlinkSync('gawk', join(root, 'usr/bin/awk'))
  symlinkSync('which.debianutils', join(root, 'usr/bin/which'))
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const disks = [makeDisk(join(work, 'vda'), '1G', '-d', root), makeDisk(join(work, 'vdb'), '32M')]
  rmSync(root, { recursive: true })
  const script = `ip link add eth0 type dummy
ip address add 192.0.2.1/24 dev eth0
ip link set eth0 up
mkdir /debian
mount -t ext4 /dev/vda /debian
exec switch_root /debian /lib/systemd/systemd`
  const modules = ['dummy', 'watchdog', 'softdog']
  return { ...buildInitramfs(join(caches, 'power-cuts'), work, { modules, files: [], script }), disks }
}
