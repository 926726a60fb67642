// A copy of this machine's root file system on a testbed host, in which packages can be installed. Its changes are in
// memory, and disappear with the host. Its /usr/bin/node is the Node.js that runs the test.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { CommandResult, Host } from '../testbed/testbed.js'

const COMMAND_MS = 60_000

export class MachineCopy {
  readonly #host: Host
  /** As the host's own namespace sees it. */
  readonly #root: string

  private constructor(host: Host) {
    this.#host = host
    this.#root = join(host.directory, 'copy/root')
  }

  /** `files` maps paths in the copy to the files of this machine that are put there. */
  static async create(host: Host, files: Readonly<Record<string, string>>): Promise<MachineCopy> {
    const copies = Object.entries(files).map(([to, from]) => `cp ${from} root${to}`)
    const script = `cd ${host.directory}; mkdir copy; mount -t tmpfs copy copy; cd copy; mkdir upper work root
      mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work copy root
      mount -t proc proc root/proc; mount --rbind /dev root/dev; mount --bind /run root/run
      rm -f root/usr/bin/node; touch root/usr/bin/node; mount --bind -o ro ${process.execPath} root/usr/bin/node
      ${copies.join('\n')}`
    const { code, stderr } = await host.run('sh', ['-ec', script])
    assert.equal(code, 0, stderr)
    return new MachineCopy(host)
  }

  run(...command: string[]): Promise<CommandResult> {
    const environment = ['env', '-u', 'COROSYNC_IPC_PREFIX', 'DEBIAN_FRONTEND=noninteractive']
    return this.#host.run('chroot', [this.#root, ...environment, ...command], COMMAND_MS)
  }

  /** Returns the standard output. */
  async succeeds(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...command)
    assert.equal(code, 0, `${command.join(' ')}\n${stdout}${stderr}`)
    return stdout
  }

  /** Builds a C client with the installed libraries, and returns its path. It prints the code of its initialization. */
  async buildSaClient(): Promise<string> {
    const source = `#include <stdio.h>
      #include <corosync/saCkpt.h>
      int main(void) {
        SaCkptHandleT handle;
        printf("%d", saCkptInitialize(&handle, NULL, &(SaVersionT){ 'B', 1, 1 }));
      }`
    const flags = '$(PKG_CONFIG_PATH=/usr/lib64/pkgconfig pkg-config --cflags --libs libSaCkpt)'
    await this.succeeds('sh', '-ec', `echo "$0" >/client.c; cc -o /client /client.c ${flags}`, source)
    return '/client'
  }

  /** Builds a CPG client with our library or the distribution's. Returns the code of its initialization, and `ldd`. */
  runCpgClient(library: 'ours' | 'stock'): Promise<string> {
    const source = `#include <stdio.h>
      #include <corosync/cpg.h>
      int main(void) { printf("%d", cpg_initialize(&(cpg_handle_t){ 0 }, NULL)); }`
    const ours = '$(PKG_CONFIG_PATH=/usr/lib64/pkgconfig pkg-config --cflags --libs corosync-ts-cpg)'
    const script = `echo "$0" >/cpg.c; cc -o /cpg /cpg.c ${library === 'ours' ? ours : '-lcpg'}; /cpg; ldd /cpg`
    return this.succeeds('sh', '-ec', script, source)
  }

  async has(path: string): Promise<boolean> {
    return (await this.run('test', '-e', path)).code === 0
  }
}
