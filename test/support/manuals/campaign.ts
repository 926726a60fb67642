// `npm run campaign manuals`: follows the manuals of openais and corosync 1.x on stock Debian, in qemu guests. One
// guest installs the packages, with a private Node.js, and reboots. Two copies of its disk then form a cluster.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readOptions } from '../../../bench/options.js'
import { buildPackage } from '../packages/build-package.js'
import { NODE_RELEASE } from '../packages/node-release.js'
import { makeDisk } from '../qemu/debian.js'
import { QemuGuest } from '../qemu/guest.js'
import { buildInitramfs, run } from '../qemu/guest-image.js'
import { Segment } from '../qemu/segment.js'
import { checkOpenais, checkPacemaker, install, setUpOpenais, setUpPacemaker, shutDown } from './steps.js'
import { stockDebian } from './stock-debian.js'

/** The last digit of the MAC address selects the host's name and address. */
const BOOT = `node=$(cut -c17 /sys/class/net/eth0/address)
ip link set eth0 name lan
ip address add 192.0.2.$node/24 dev lan
ip link set lan up
mkdir /debian
mount -t ext4 /dev/vda /debian
echo n$node >/debian/etc/hostname
exec switch_root /debian /sbin/init`

const options = readOptions({
  node: { type: 'string', default: NODE_RELEASE ?? '' },
  cache: { type: 'string', default: '.campaign' },
  accel: { type: 'string', default: 'tcg' },
})
const guests = new Map<number, QemuGuest>()

async function followManuals(caches: string, work: string): Promise<void> {
  if (options.node === '')
    throw new Error('name an unpacked release of Node.js with --node, or use scripts/with-node.sh')
  const [root, packages] = [join(work, 'vda'), join(work, 'packages')]
  buildPackage('deb', packages, '--libraries', '--node', options.node)
  run('cp', ['--sparse=always', await stockDebian(caches, work, options.accel), root])
  const disks = [root, makeDisk(join(work, 'vdb'), '512M', '-d', packages)]
  const modules = ['failover', 'net_failover', 'virtio_net']
  const image = buildInitramfs(join(caches, 'power-cuts'), work, { modules, files: [], script: BOOT })
  const segment = new Segment()
  await once(segment.socket, 'listening')
  const boot = async (node: number, keepsWrites: boolean): Promise<QemuGuest> => {
    const guest = new QemuGuest({ ...image, disks, keepsWrites }, options.accel, segment.device(node))
    guests.set(node, guest)
    await guest.reply('the boot')
    await guest.run('systemctl is-system-running --wait || ! systemctl --failed')
    return guest
  }

  const fresh = await boot(1, true)
  await install(fresh)
  await setUpOpenais(fresh)
  await shutDown(fresh)
  const rebooted = await boot(1, true)
  await checkOpenais(rebooted)
  await setUpPacemaker(rebooted)
  await shutDown(rebooted)
  await checkPacemaker(await Promise.all([boot(1, false), boot(2, false)]))
}

const work = mkdtempSync(join(tmpdir(), 'manuals-campaign-'))
process.on('exit', () => rmSync(work, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
try {
  await followManuals(resolve(options.cache), work)
  console.log('passed')
} catch (error) {
  console.error(`FAILED: ${(error as Error).stack}`)
  for (const [node, guest] of guests) console.error(`node ${node}:\n${await guest.logs()}`)
  process.exitCode = 1
}
for (const guest of guests.values()) guest.powerOff()
