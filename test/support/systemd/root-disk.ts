// Builds the disks of the systemd campaign: a small Debian with this Node.js and the package of this build, and an
// empty file system. Debian's packages are downloaded and unpacked, so their maintainer scripts do not run.

import { hash } from 'node:crypto'
import { cpSync, existsSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { download, makeDisk, SHELL_UNIT, unpack, unpackRoot, withDependencies, writeFiles } from '../qemu/debian.js'
import { buildInitramfs, type GuestImage, PROJECT, run } from '../qemu/guest-image.js'

const PACKAGES = [
  ...['base-files', 'bash', 'coreutils', 'dash', 'debianutils', 'findutils', 'grep', 'hostname', 'libc-bin', 'sed'],
  ...['util-linux', 'e2fsprogs', 'gawk', 'iproute2', 'kmod', 'perl-base', 'libstdc++6', 'procps', 'psmisc', 'wget'],
  ...['systemd', 'systemd-sysv', 'dbus', 'nginx', 'resource-agents', 'podman', 'crun'],
]
/** Packages that the guest does not need. */
const SKIPPED = /^(python3|libpython3|libsnmp|usrmerge)[\w.+-]*$/

const FILES = {
  'etc/hostname': 'n1\n',
  'etc/hosts': '127.0.0.1 localhost n1\n',
  'etc/machine-id': `${'1'.repeat(32)}\n`,
  'etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
  'etc/group': 'root:x:0:\n',
  'etc/systemd/system/campaign.target': '[Unit]\nRequires=basic.target\nWants=dbus.service campaign.service\n',
}

export interface SystemdImage extends GuestImage {
  /** /dev/vda is the root, and /dev/vdb is empty. */
  readonly disks: readonly string[]
}

/** Returns the directory with the unpacked packages, which later runs with the same list reuse. */
function unpackDebian(cache: string): string {
  const unpacked = join(cache, `debian-${hash('sha256', PACKAGES.join()).slice(0, 8)}`)
  if (existsSync(unpacked)) return unpacked
  const downloads = join(cache, 'downloads')
  const root = join(downloads, 'root')
  rmSync(downloads, { recursive: true, force: true })
  const names = withDependencies(PACKAGES).filter(name => !SKIPPED.test(name))
  unpackRoot(download(names, downloads), root)
  renameSync(root, unpacked)
  rmSync(downloads, { recursive: true })
  return unpacked
}

export function buildQemuGuest(caches: string, work: string): SystemdImage {
  const root = join(work, 'debian')
  run('cp', ['-a', unpackDebian(join(caches, 'systemd')), root])
  unpack(run(join(PROJECT, 'scripts/package-deb.sh'), [work]).trim(), root)
  cpSync(process.execPath, join(root, 'usr/bin/node'))
  run(process.execPath, [join(root, 'usr/lib/corosync-ts/bin/compile.cjs')])
  symlinkSync('gawk', join(root, 'usr/bin/awk'))
  symlinkSync('which.debianutils', join(root, 'usr/bin/which'))
  writeFiles(root, { ...FILES, ...SHELL_UNIT })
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
