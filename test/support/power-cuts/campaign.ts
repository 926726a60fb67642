// `npm run campaign power-cuts`: kills qemu while three nodes in its guest write to a map, boots the same disks again,
// and checks that every node has every acknowledged write. Killing a process leaves the page cache intact; killing the
// guest does not. A second run disables fsync in the guest and must lose writes, which shows that the check can fail.
//
// It needs Debian on x86-64 with `qemu-system-x86` and `e2fsprogs`, and downloads Debian's kernel and busybox into
// `.campaign/`. A boot takes minutes with software emulation; `-- --accel kvm` selects hardware virtualisation.

import { execFileSync, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { wholeNumber } from '../../../bench/command-line.js'
import { readOptions } from '../../../bench/options.js'
import { DAMAGED_PREFIX } from '../../../src/replication/storage/file-names.js'
import { buildGuest, type GuestImage } from '../qemu/guest-image.js'

const NODE_IDS = [1, 2, 3]
const BOOT_TIMEOUT_MS = 600_000
/** The cut follows the last counted acknowledgement by a random time up to this, to hit any step of a write. */
const CUT_JITTER_MS = 50
const CONSOLE_LINES = 80

const options = readOptions({
  cuts: { type: 'string', default: '10' },
  writes: { type: 'string', default: '1000' },
  accel: { type: 'string', default: 'tcg' },
  verbose: { type: 'boolean' },
})
const cuts = wholeNumber('cuts', options.cuts, 1)
const meanWrites = wholeNumber('writes', options.writes, 2)

interface Boot {
  /** By node and series: the writes that the node has. */
  readonly found: ReadonlyMap<string, number>
  /** By series: the writes that were acknowledged. */
  readonly acknowledged: ReadonlyMap<string, number>
  /** The first report of damage or diverged replicas. A power cut alone must never cause one. */
  readonly damage: string | undefined
}

/** Boots the guest, and cuts its power after about that many acknowledged writes. */
async function bootAndCut(
  image: GuestImage,
  disks: readonly string[],
  variables: string,
  writes: number,
): Promise<Boot> {
  const qemu = spawn(
    'qemu-system-x86_64',
    [
      ...['-accel', options.accel, '-m', '1024', '-nodefaults', '-nic', 'none', '-display', 'none', '-no-reboot'],
      ...['-serial', 'stdio', '-kernel', image.kernel, '-initrd', image.initramfs],
      ...['-append', `console=ttyS0 quiet mitigations=off no_timer_check panic=-1 ${variables}`],
      ...disks.flatMap(disk => ['-drive', `file=${disk},format=raw,if=virtio,cache=writeback`]),
    ],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  )
  const cut = (): void => void qemu.kill('SIGKILL')
  await once(qemu, 'spawn')
  const closed = once(qemu, 'close')
  process.once('exit', cut)
  const deadline = setTimeout(cut, BOOT_TIMEOUT_MS)
  const found = new Map<string, number>()
  const acknowledged = new Map<string, number>()
  const output: string[] = []
  let damage: string | undefined
  let remaining = Number.POSITIVE_INFINITY
  // A line that the cut truncates has a lower count, or none.
  for await (const line of createInterface({ input: qemu.stdout })) {
    const has = /^has (\d+ \S+) (\d+)$/.exec(line)
    const ack = /^ack (\S+) (\d+)$/.exec(line)
    if (has !== null) found.set(has[1]!, Number(has[2]))
    else if (ack !== null) acknowledged.set(ack[1]!, Math.max(Number(ack[2]), acknowledged.get(ack[1]!) ?? 0))
    else if (line === 'loaded') remaining = writes + 1
    else {
      output.push(line)
      if (line.includes(`/${DAMAGED_PREFIX}`) || line.includes('committed history differs')) {
        damage ??= line
        cut()
      }
      if (options.verbose) console.log(`    ${line}`)
    }
    if ((ack !== null || line === 'loaded') && --remaining === 0) setTimeout(cut, randomInt(CUT_JITTER_MS))
  }
  await closed
  clearTimeout(deadline)
  process.off('exit', cut)
  if (remaining > 0 && damage === undefined)
    throw new Error(`the guest exited or timed out:\n${output.slice(-CONSOLE_LINES).join('\n')}`)
  return { found, acknowledged, damage }
}

/** Returns false at the first cut that loses a write or damages a directory. */
async function runCuts(image: GuestImage, work: string, fsync: 'yes' | 'no'): Promise<boolean> {
  const disks = NODE_IDS.map(nodeId => join(work, `disk-${nodeId}-${fsync}`))
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` }
  for (const disk of disks) execFileSync('mkfs.ext4', ['-q', disk, '1G'], { env })
  const expected = new Map<string, number>()
  for (let boot = 0; boot <= cuts; boot++) {
    const writes = boot === cuts ? 1 : randomInt(Math.ceil(meanWrites / 2), Math.ceil(1.5 * meanWrites))
    const { found, acknowledged, damage } = await bootAndCut(image, disks, `boot=${boot} fsync=${fsync}`, writes)
    if (damage !== undefined) {
      console.log(`  cut ${boot}: ${damage}`)
      return false
    }
    let total = 0
    let lost = 0
    for (const [series, count] of expected) {
      total += count
      lost += count - Math.min(count, ...NODE_IDS.map(nodeId => found.get(`${nodeId} ${series}`) ?? 0))
    }
    if (boot > 0) console.log(`  cut ${boot}: ${lost} of ${total} acknowledged writes lost`)
    if (lost > 0) return false
    for (const [series, count] of acknowledged) expected.set(series, count)
  }
  return true
}

const work = mkdtempSync(join(tmpdir(), 'power-cuts-'))
process.on('exit', () => rmSync(work, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
try {
  const image = buildGuest(resolve('.campaign/power-cuts'), work)
  console.log('with fsync')
  if (!(await runCuts(image, work, 'yes'))) throw new Error('data was lost')
  console.log('without fsync, which must lose data')
  if (await runCuts(image, work, 'no')) throw new Error('nothing was lost without fsync, so the cuts prove nothing')
  console.log('passed')
} catch (error) {
  const { code, path, message } = error as NodeJS.ErrnoException
  const hint = 'the campaign needs Debian on x86-64 with qemu-system-x86 and e2fsprogs'
  console.error(`power-cuts: ${code === 'ENOENT' ? `${path} is missing; ${hint}` : message}`)
  process.exitCode = 1
}
