// Builds the guest of the power-cut campaign: Debian's kernel, and an initramfs with busybox, this Node.js and this
// build. The packages are downloaded and unpacked, not installed, so no privileges are needed. The other campaigns
// build their own initramfs with it.

import { execFileSync } from 'node:child_process'
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const PROJECT = fileURLToPath(new URL('../../../../', import.meta.url))
const GUEST = 'dist/test/support/power-cuts/guest.js'
/** Each node's thread would take much longer to load its modules one by one. */
const RING_THREAD_BUNDLE = ['bin/start.cjs', 'bin/ring-thread.cjs', 'dist/exports']
const PROJECT_FILES = [
  ...RING_THREAD_BUNDLE,
  'package.json',
  'dist/src',
  'node_modules/koffi',
  'node_modules/@koromix',
  GUEST,
]
/** In the order in which they are loaded. Those that a kernel has built in are skipped. */
const MODULES = ['virtio_ring', 'virtio', 'virtio_pci_legacy_dev', 'virtio_pci_modern_dev', 'virtio_pci', 'virtio_blk']

export interface GuestImage {
  readonly kernel: string
  readonly initramfs: string
}

export function run(command: string, args: readonly string[], cwd?: string): string {
  return execFileSync(command, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

function filesBelow(path: string): string[] {
  return readdirSync(path, { recursive: true, encoding: 'utf8' })
}

/** Returns the directory with the unpacked packages, which later runs reuse. */
function unpackPackages(cache: string, image: string): string {
  const unpacked = join(cache, 'packages')
  if (existsSync(unpacked)) return unpacked
  const [, kernel] = /Depends: (linux-image-\S+)/.exec(run('apt-cache', ['depends', image])) ?? []
  if (kernel === undefined) throw new Error(`Debian's package ${image} is unknown; run apt-get update`)
  const downloads = join(cache, 'downloads')
  rmSync(downloads, { recursive: true, force: true })
  mkdirSync(downloads, { recursive: true })
  run('apt-get', ['download', kernel, 'busybox-static'], downloads)
  for (const archive of readdirSync(downloads)) run('dpkg-deb', ['-x', archive, 'root'], downloads)
  renameSync(join(downloads, 'root'), unpacked)
  rmSync(downloads, { recursive: true })
  return unpacked
}

export interface InitramfsContents {
  /** Debian's metapackage of the kernel, if the small one for clouds lacks a module. */
  readonly kernel?: string
  /** Kernel modules besides those for virtio disks, in the order in which they are loaded. */
  readonly modules: readonly string[]
  /** Pairs of a path on this host and one in the guest. */
  readonly files: readonly (readonly [string, string])[]
  /** The end of the init script. The kernel passes `name=value` words of its command line as environment variables. */
  readonly script: string
}

function initScript(modules: readonly string[], script: string): string {
  return `#!/bin/busybox sh
set -e
/bin/busybox mkdir -p /proc /sys /dev /tmp
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
for module in ${modules.join(' ')}; do insmod /$module; done
ip link set lo up
${script}
`
}

export function buildGuest(cache: string, work: string): GuestImage {
  const libraries = run('ldd', [process.execPath]).match(/\/\S+/g) ?? []
  return buildInitramfs(cache, work, {
    modules: [],
    files: [
      [process.execPath, 'bin/node'],
      ...libraries.map(library => [library, library] as const),
      ...PROJECT_FILES.map(file => [join(PROJECT, file), join('project', file)] as const),
    ],
    script: `node=1
for disk in a b c; do
  mkdir /disk$node
  mount -t ext4 /dev/vd$disk /disk$node
  node=$((node + 1))
done
exec /bin/node --max-opt=2 /project/${GUEST}`,
  })
}

export function buildInitramfs(cache: string, work: string, contents: InitramfsContents): GuestImage {
  const packages = unpackPackages(cache, contents.kernel ?? 'linux-image-cloud-amd64')
  const packaged = filesBelow(packages).map(file => join(packages, file))
  const find = (pattern: RegExp): string | undefined => packaged.find(file => pattern.test(file))
  const root = join(work, 'root')
  const copy = (from: string, to: string): void => cpSync(from, join(root, to), { recursive: true, dereference: true })

  const busybox = find(/\/bin\/busybox$/)!
  copy(busybox, 'bin/busybox')
  for (const [from, to] of contents.files) copy(from, to)
  const modules = [...MODULES, ...contents.modules].flatMap(name => find(new RegExp(`/${name}\\.ko(\\.xz)?$`)) ?? [])
  for (const module of modules) copy(module, basename(module))
  const names = modules.map(module => basename(module))
  writeFileSync(join(root, 'init'), initScript(names, contents.script), { mode: 0o755 })

  const initramfs = join(work, 'initramfs')
  const output = openSync(initramfs, 'w')
  try {
    const input = filesBelow(root)
      .filter(file => !/\.(map|d\.ts)$/.test(file))
      .sort()
      .join('\n')
    execFileSync(busybox, ['cpio', '-o', '-H', 'newc'], { cwd: root, input, stdio: ['pipe', output, 'pipe'] })
  } finally {
    closeSync(output)
  }
  rmSync(root, { recursive: true })
  return { kernel: find(/\/boot\/vmlinuz-/)!, initramfs }
}
