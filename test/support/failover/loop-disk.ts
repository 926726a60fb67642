// A small ext4 file system on a loop device, which can be filled or frozen. It is mounted only inside a host of a
// testbed, and the kernel releases the device together with that host.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Host } from '../testbed/testbed.js'

const COMMAND_MS = 120_000
/** Fails unless the directory is on this disk, so that no fault can reach a file system of the machine. */
const ENTER = 'cd "$0"; [ "$(stat -c %d .)" = "$1" ]'

export class LoopDisk {
  readonly device: string
  readonly #host: Host
  /** The mount point and the device number. */
  readonly #identity: readonly string[]
  #freezer: ChildProcess | undefined
  #isFull = false

  static async mount(host: Host, directory: string, sizeMiB: number): Promise<LoopDisk> {
    const script = `image=$(mktemp -p ${host.directory}); truncate -s ${sizeMiB}M $image
mkfs.ext4 -q -m 0 -b 4096 -O ^has_journal $image; mount -o loop $image "$0"; rmdir "$0/lost+found"
losetup -n -O NAME -j $image; stat -c %d "$0"`
    const [device, number] = (await shell(host, script, [directory])).split('\n')
    return new LoopDisk(host, device!, [directory, number!])
  }

  private constructor(host: Host, device: string, identity: readonly string[]) {
    this.#host = host
    this.device = device
    this.#identity = identity
  }

  async fill(): Promise<void> {
    this.#isFull = true
    const script = `${ENTER}; fallocate -l 1G filler || :; LC_ALL=C cat /dev/zero 2>&1 >>filler | grep 'No space'`
    await shell(this.#host, script, this.#identity)
  }

  /** Writers block, and cannot be killed. So the freezer runs outside the host, and thaws even if this process dies. */
  async hang(): Promise<void> {
    const script = `trap '' HUP INT TERM PIPE; ${ENTER}; fsfreeze -f .; set +e; echo frozen; read _; fsfreeze -u .`
    const command = ['-t', `${this.#host.pid}`, '-m', 'sh', '-ec', script, ...this.#identity]
    const freezer = spawn('nsenter', command, { detached: true, stdio: ['pipe', 'pipe', 'inherit'] })
    this.#freezer = freezer
    const [reply] = await Promise.race([once(freezer.stdout, 'data'), once(freezer, 'exit')])
    assert.equal(`${reply}`, 'frozen\n')
  }

  thaw(): void {
    this.#freezer?.stdin?.destroy()
  }

  async repair(): Promise<void> {
    this.thaw()
    if (this.#freezer?.exitCode === null) await once(this.#freezer, 'exit')
    if (this.#isFull) await shell(this.#host, `${ENTER}; rm filler`, this.#identity)
    this.#isFull = false
  }
}

async function shell(host: Host, script: string, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await host.run('sh', ['-ec', script, ...args], COMMAND_MS)
  assert.equal(code, 0, `${script}\n${stderr}`)
  return stdout
}
