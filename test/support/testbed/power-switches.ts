// The power of the hosts of a testbed, and a stand-in for their management controllers. Debian's fence_ipmilan runs
// unmodified: its `ipmitool_path` names a script that asks this process through files, and uses no network.

import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Host, Testbed } from './testbed.js'

const POLL_MS = 5

/** The last number of the controller's address is that of the host. */
const IPMITOOL = `#!/bin/sh
while [ $# -gt 1 ]; do [ "$1" = -H ] && host=\${2##*.}; shift; done
cd "$(dirname "$0")"
[ -e broken ] && { echo 'Error: Unable to establish IPMI v2 / RMCP+ session' >&2; exit 1; }
if [ "$1" != status ]; then
  touch "request-$host-$1"
  while [ -e "request-$host-$1" ]; do sleep 0.005; done
fi
[ -e "off-$host" ] && echo 'Chassis Power is off' || echo 'Chassis Power is on'
`

/**
 * It runs in the host's process namespace, and spares the first process and the `cat` that keep the host in existence.
 */
const POWER_OFF = `keeper=$(pgrep -o -P 1 -x cat)
while :; do
  others=
  for each in /proc/[0-9]*; do case \${each#/proc/} in 1|$$|$keeper) ;; *) others="$others \${each#/proc/}";; esac; done
  [ -n "$others" ] || break
  kill -KILL $others
  sleep 0.005
done
ip -4 address flush dev eth0 secondary; ip -6 address flush dev eth0 deprecated
rm -rf /run/* /dev/shm/*; mkdir /run/lock`
const POWER_OFF_MS = 60_000

export class PowerSwitches {
  readonly ipmitool: string
  /** The hosts that a fence agent has powered off, in order. */
  readonly fenced: number[] = []
  /** A mount that a host loses with its power. */
  mountPoint: string | undefined
  /** Called before a host's processes are killed, to release those that wait for a disk. */
  onPowerCut: (index: number) => void = () => {}
  readonly #testbed: Testbed
  readonly #directory: string
  readonly #boot: (host: Host) => void
  readonly #timer: NodeJS.Timeout
  /**
   * The hosts that are off, counted from the start of the power cut. The stand-in reports that only once the host is
   * dead.
   */
  readonly #off = new Set<number>()
  #queue: Promise<void> = Promise.resolve()
  #isServing = false

  /** `boot` starts the programs of a host that is powered on. */
  constructor(testbed: Testbed, boot: (host: Host) => void) {
    this.#testbed = testbed
    this.#boot = boot
    this.#directory = join(testbed.directory, 'power')
    this.ipmitool = join(this.#directory, 'ipmitool')
    mkdirSync(this.#directory)
    writeFileSync(this.ipmitool, IPMITOOL, { mode: 0o755 })
    this.#timer = setInterval(() => this.#serve(), POLL_MS).unref()
  }

  /** While they are broken, every fence fails. */
  set isBroken(isBroken: boolean) {
    if (isBroken) writeFileSync(join(this.#directory, 'broken'), '')
    else rmSync(join(this.#directory, 'broken'), { force: true })
  }

  isOn(index: number): boolean {
    return !this.#off.has(index)
  }

  /** Its processes die without a packet, and it loses its /run and the addresses that were added. */
  off(index: number): Promise<void> {
    return this.#inTurn(async () => {
      if (!this.isOn(index)) return
      this.#off.add(index)
      const host = this.#testbed.host(index)
      for (let link = 0; link < this.#testbed.links; link++) {
        const chain = `chain out${link} { type filter hook egress device eth${link} priority 0; drop; }`
        host.network('nft', ['-f', '-'], `table netdev off { ${chain}; }\n`)
      }
      this.onPowerCut(index)
      // The wrapper of a frozen daemon is frozen too, and must resume to reap it.
      const waking = setInterval(() => host.daemon?.child.kill('SIGCONT'), POLL_MS)
      await host.run('sh', ['-c', POWER_OFF], POWER_OFF_MS).finally(() => clearInterval(waking))
      if (this.mountPoint !== undefined) await host.run('umount', ['-l', this.mountPoint], POWER_OFF_MS)
      await host.daemon?.exited
      writeFileSync(join(this.#directory, `off-${index}`), '')
    })
  }

  on(index: number): Promise<void> {
    return this.#inTurn(async () => {
      if (this.isOn(index)) return
      const host = this.#testbed.host(index)
      host.network('nft', ['delete', 'table', 'netdev', 'off'])
      rmSync(join(this.#directory, `off-${index}`))
      this.#off.delete(index)
      this.#boot(host)
    })
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    await this.#queue
  }

  #inTurn(act: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(act)
    this.#queue = done.catch(() => {})
    return done
  }

  async #serve(): Promise<void> {
    const request = this.#isServing ? undefined : readdirSync(this.#directory).find(name => name.startsWith('request-'))
    if (request === undefined) return
    this.#isServing = true
    const [, index, action] = request.split('-')
    if (action === 'off') this.fenced.push(Number(index))
    await (action === 'off' ? this.off(Number(index)) : this.on(Number(index)))
    rmSync(join(this.#directory, request))
    this.#isServing = false
  }
}
