// A root shell on a testbed host, for the commands of the manual. Their changes to system directories stay in memory
// and on that host, so the paths of a page need no replacement.

import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import type { Host, HostProcess } from './testbed.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

export class PageShell {
  readonly host: Host

  private constructor(host: Host) {
    this.host = host
  }

  /** The working directory has links to the folders of this clone, and /etc/corosync is empty. */
  static async create(host: Host): Promise<PageShell> {
    const shell = new PageShell(host)
    await shell.run(`mkdir layers; mount -t tmpfs layers layers
      for path in /etc /usr/local /var/cache /var/log; do
        mkdir -p layers$path/upper layers$path/work
        mount -t overlay -o lowerdir=$path,upperdir=layers$path/upper,workdir=layers$path/work page $path
      done
      for path in /etc/corosync /var/log/corosync; do mkdir -p $path; mount -t tmpfs empty $path; done
      for name in bin c conf examples; do ln -s "${ROOT}$name" .; done`)
    return shell
  }

  /** Stops at the first command that fails. */
  spawn(script: string): HostProcess {
    const env = { PATH: `${ROOT}bin:${process.env.PATH}:/usr/sbin:/sbin`, HOME: this.host.directory }
    return this.host.spawn('sh', ['-ec', `cd\n${script}`], env)
  }

  /** Returns the standard output. */
  async run(script: string): Promise<string> {
    const shell = this.spawn(script)
    assert.equal(await shell.exited, 0, `${script}\n${shell.stdout}${shell.stderr}`)
    return shell.stdout
  }
}
