// qemu guests with software RoCE on two Ethernet segments (spec: iba 10). Guest N has 10.0.R.N on ring R. Each segment
// is a hub in this process, which can drop frames. The guests have this build, and the old daemons that are installed.

import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { GUEST_SHELL, QemuGuest } from '../qemu/guest.js'
import { buildInitramfs, type GuestImage, PROJECT, run } from '../qemu/guest-image.js'
import { Segment } from '../qemu/segment.js'

export const LEGACY_PREFIXES = { '1.4': process.env.COROSYNC_LEGACY_14, '2.4': process.env.COROSYNC_LEGACY_24 }
const LIBRARIES = '/usr/lib/x86_64-linux-gnu'
const PROJECT_FILES = [
  'package.json',
  'bin',
  'conf',
  'dist/src',
  'dist/programs',
  'dist/exports',
  'node_modules/koffi',
  'node_modules/@koromix',
]
const MODULES =
  'failover net_failover virtio_net crc32_generic configfs udp_tunnel ip6_udp_tunnel ib_core ib_uverbs ib_cm iw_cm rdma_cm rdma_ucm rdma_rxe'

export function buildRdmaImage(cache: string, work: string): GuestImage {
  const tools = join(work, 'tools')
  mkdirSync(tools)
  writeFileSync(join(tools, 'campaign-shell'), GUEST_SHELL)
  const prefixes = Object.values(LEGACY_PREFIXES).filter(prefix => prefix !== undefined)
  const clients = Object.entries({ ours: '/usr', ...LEGACY_PREFIXES }).flatMap(([kind, prefix]) => {
    if (prefix === undefined) return []
    const client = join(tools, `exchange-${kind}`)
    const paths = [`-I${prefix}/include`, `-L${prefix}/lib`, `-Wl,--disable-new-dtags,-rpath,${prefix}/lib`]
    run('cc', ['-O2', '-o', client, join(PROJECT, 'test/support/rdma/exchange.c'), ...paths, '-lcpg'])
    return [client]
  })
  const rxe = readdirSync(`${LIBRARIES}/libibverbs`).find(name => name.startsWith('librxe'))
  const loaded = ['librdmacm.so.1', `libibverbs/${rxe}`].map(name => `${LIBRARIES}/${name}`)
  const programs = ['/usr/bin/rdma', '/usr/bin/setpriv', ...loaded]
  const daemons = prefixes.map(prefix => `${prefix}/sbin/corosync`)
  const needed = [process.execPath, ...programs, ...clients, ...daemons].flatMap(
    file => run('env', [`LD_LIBRARY_PATH=${dirname(file)}/../lib`, 'ldd', file]).match(/\/\S+/g) ?? [],
  )
  return buildInitramfs(cache, work, {
    kernel: 'linux-image-amd64',
    modules: MODULES.split(' '),
    files: [
      [process.execPath, 'bin/node'],
      [tools, 'bin'],
      ...[...new Set([...prefixes, ...programs, ...needed, '/etc/libibverbs.d/rxe.driver'])].map(
        file => [file, file] as const,
      ),
      ...PROJECT_FILES.map(file => [join(PROJECT, file), join('project', file)] as const),
    ],
    script: `mkdir -p /run /dev/shm /var/run /var/lib/corosync /etc/corosync
mount -t tmpfs none /dev/shm
ln -s /bin/env /usr/bin/env
echo root:x:0:0::/:/bin/sh >/etc/passwd
export PATH=/usr/bin:/bin:/project/bin
# Not as process 1: when an orphan exits, busybox discards the part of a line that it has read.
sh /bin/campaign-shell <>/dev/ttyS1 >&0 &
wait`,
  })
}

export interface Fabric {
  readonly guests: readonly QemuGuest[]
  readonly segments: readonly Segment[]
}

export async function bootFabric(image: GuestImage, count: number, accel: string): Promise<Fabric> {
  const segments = [new Segment(), new Segment()]
  await Promise.all(segments.map(({ socket }) => once(socket, 'listening')))
  const boot = async (node: number): Promise<QemuGuest> => {
    const devices = segments.flatMap((segment, ring) => segment.device(node, ring))
    const guest = new QemuGuest({ ...image, disks: [] }, accel, devices)
    await guest.reply('the boot').catch(error => Promise.reject(new Error(`${error}\n${guest.console.join('\n')}`)))
    await guest.run(`for r in 0 1; do
      ip link set eth$r up; ip addr add 10.0.$r.${node}/24 dev eth$r; rdma link add rxe$r type rxe netdev eth$r
    done`)
    return guest
  }
  return { segments, guests: await Promise.all(Array.from({ length: count }, (_, i) => boot(i + 1))) }
}
