// `npm run campaign systemd`: runs the Debian package of this build under a real systemd, in a qemu guest. Cgroups,
// the OOM killer, mounts and the watchdog device that it uses are all the guest's.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readOptions } from '../../../bench/options.js'
import { QemuGuest } from '../qemu/guest.js'
import { GuestNode } from './node.js'
import { buildQemuGuest, type SystemdImage } from './root-disk.js'
import { SCENARIOS } from './scenarios.js'
import { STANDALONE_QEMU_OPTIONS, STANDALONE_SCENARIOS } from './standalone.js'

const options = readOptions({
  only: { type: 'string', default: Object.keys(SCENARIOS).join(',') },
  accel: { type: 'string', default: 'tcg' },
})

/** Returns the scenarios that have failed. They share a guest until one fails or takes it down. */
async function runScenarios(image: SystemdImage, names: readonly string[]): Promise<string[]> {
  const failed: string[] = []
  let guest: QemuGuest | undefined
  for (const name of names) {
    console.log(name)
    try {
      const isStandalone = name in STANDALONE_SCENARIOS
      if (isStandalone || !guest?.isRunning) {
        guest?.powerOff()
        guest = new QemuGuest(image, options.accel, isStandalone ? STANDALONE_QEMU_OPTIONS : [])
        await guest.reply('the boot')
      }
      await SCENARIOS[name]!(new GuestNode(guest), result => console.log(`  ok: ${result}`))
      if (!isStandalone) continue
      guest.powerOff()
      guest = undefined
    } catch (error) {
      failed.push(name)
      console.log(`  FAILED: ${(error as Error).stack}`)
      console.log(await guest!.logs())
      guest!.powerOff()
      guest = undefined
    }
  }
  guest?.powerOff()
  return failed
}

const work = mkdtempSync(join(tmpdir(), 'systemd-campaign-'))
process.on('exit', () => rmSync(work, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
try {
  const names = options.only.split(',')
  const unknown = names.find(name => !Object.hasOwn(SCENARIOS, name))
  if (unknown !== undefined) throw new Error(`there is no scenario '${unknown}'; --help lists them`)
  const failed = await runScenarios(buildQemuGuest(resolve('.campaign'), work), names)
  if (failed.length > 0) throw new Error(`failed: ${failed.join(', ')}`)
  console.log('passed')
} catch (error) {
  const { code, path, message } = error as NodeJS.ErrnoException
  const hint = 'the campaign needs Debian on x86-64 with qemu-system-x86 and e2fsprogs'
  console.error(`systemd: ${code === 'ENOENT' ? `${path} is missing; ${hint}` : message}`)
  process.exitCode = 1
}
