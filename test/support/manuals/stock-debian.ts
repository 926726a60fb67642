// The root disk of a minimal installation of this host's Debian release, with its own Node.js and a C compiler. dpkg
// and apt install it inside a guest, once. Pacemaker needs a corosync, so its archives wait in /archives/later.

import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { download, makeDisk, SHELL_UNIT, unpackRoot, withDependencies, writeFiles } from '../qemu/debian.js'
import { QemuGuest } from '../qemu/guest.js'
import { buildInitramfs } from '../qemu/guest-image.js'

const BASE = ['?essential', 'apt', 'mawk', 'usr-is-merged']
const SYSTEM = ['systemd-sysv', 'udev', 'dbus', 'iproute2', 'procps', 'nodejs', 'gcc', 'libc6-dev']
const PACEMAKER = ['pacemaker', 'pacemaker-cli-utils']
const INSTALL_MS = 60 * 60_000
const INSTALLED = 'Debian is installed'

const FILES = {
  ...SHELL_UNIT,
  'etc/systemd/system/campaign.target': '[Unit]\nRequires=multi-user.target\nWants=campaign.service\n',
  'etc/hosts': '127.0.0.1 localhost\n192.0.2.1 n1\n192.0.2.2 n2\n',
  'var/lib/dpkg/status': '',
  'archives/install': `export PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive
cd /archives
ln -s mawk /usr/bin/awk
dpkg --force-depends --install base/base-passwd_*
dpkg --force-depends --force-unsafe-io --unpack base/*
rm /usr/bin/awk
dpkg --force-depends --configure mawk
dpkg --configure --pending
apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io -o Dpkg::Use-Pty=0 ./rest/*
rm -r base rest install`,
}

const INSTALLER = `mkdir /debian
mount -t ext4 /dev/vda /debian
chown -hR 0:0 /debian
for folder in proc sys dev; do mount --bind /$folder /debian/$folder; done
chroot /debian /bin/sh -e /archives/install </dev/null
umount /debian/proc /debian/sys /debian/dev /debian
echo ${INSTALLED}
reboot -f`

/** Returns the path of the disk, which later runs reuse. */
export async function stockDebian(caches: string, work: string, accel: string): Promise<string> {
  const disk = join(caches, 'manuals/debian.img')
  if (existsSync(disk)) return disk
  console.log(`installing Debian in ${disk}`)
  const root = join(work, 'debian')
  const base = withDependencies(BASE)
  const excluded = [...base, 'corosync', ...PACEMAKER]
  const rest = withDependencies([...BASE, ...SYSTEM, ...PACEMAKER]).filter(name => !excluded.includes(name))
  unpackRoot(download(base, join(root, 'archives/base')), root)
  download(rest, join(root, 'archives/rest'))
  download(PACEMAKER, join(root, 'archives/later'))
  writeFiles(root, FILES)
  mkdirSync(dirname(disk), { recursive: true })
  const unfinished = makeDisk(`${disk}.new`, '3G', '-F', '-d', root)
  rmSync(root, { recursive: true })

  const image = buildInitramfs(join(caches, 'power-cuts'), work, { modules: [], files: [], script: INSTALLER })
  const guest = new QemuGuest({ ...image, disks: [unfinished], keepsWrites: true }, accel)
  await guest.waitFor('the installation of Debian', () => !guest.isRunning, INSTALL_MS)
  if (!guest.console.includes(INSTALLED)) throw new Error(`Debian was not installed:\n${guest.console.join('\n')}`)
  renameSync(unfinished, disk)
  return disk
}
