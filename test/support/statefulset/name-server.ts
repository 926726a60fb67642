// A real DNS server on a testbed host, for containers whose addresses change.

import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Host, type HostProcess, until } from '../testbed/testbed.js'

const START_MS = 120_000

export class NameServer {
  /** The path of a resolv.conf that names this server. */
  readonly resolvConf: string
  readonly #names: string
  readonly #server: HostProcess

  constructor(host: Host) {
    this.resolvConf = join(host.directory, 'resolv.conf')
    this.#names = join(host.directory, 'names')
    writeFileSync(this.resolvConf, `nameserver ${host.address()}\n`)
    writeFileSync(this.#names, '')
    const alone = ['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/#/']
    this.#server = host.spawn('dnsmasq', [...alone, `--addn-hosts=${this.#names}`])
  }

  /** Replaces all names with these lines of a hosts file. */
  async publish(lines: readonly string[]): Promise<void> {
    writeFileSync(`${this.#names}.new`, `${lines.join('\n')}\n`)
    renameSync(`${this.#names}.new`, this.#names)
    await until('the DNS server', START_MS, () => this.#server.stderr.includes('read ') || undefined)
    this.#server.signal('SIGHUP')
  }
}
