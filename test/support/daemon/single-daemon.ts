// Our daemon as node 7, alone on this machine's loopback, in a folder of its own; programs find it by a prefix. For
// tests that run as an ordinary user, too.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Tool } from '../../../src/cli/tool.js'
import { Child } from '../processes/child.js'
import { freePort } from '../processes/free-port.js'
import { callTool } from './call-tool.js'

const COROSYNC = fileURLToPath(new URL('../../../../bin/corosync', import.meta.url))
export const READY = /Completed service synchronization, ready to provide service\./

export class SingleDaemon {
  readonly folder: string
  readonly child: Child
  readonly #prefix: string

  private constructor(folder: string, child: Child, prefix: string) {
    this.folder = folder
    this.child = child
    this.#prefix = prefix
  }

  /** The environment for clients of this daemon and for its coordination server. */
  get environment(): NodeJS.ProcessEnv {
    return {
      PATH: process.env.PATH,
      NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
      COROSYNC_IPC_PREFIX: this.#prefix,
      COROSYNC_RUN_DIR: join(this.folder, 'state'),
      COROSYNC_SERVICES_SOCKET: join(this.folder, 'services.sock'),
    }
  }

  /** Runs one of the package's tools until it exits. */
  async run(tool: string, ...args: readonly string[]) {
    const child = new Child(process.execPath, [tool, ...args], { env: this.environment })
    const { code } = await child.ended
    return { code, stdout: child.stdout, stderr: child.stderr }
  }

  /** Like `run`, but in this process; see `callTool`. */
  call(tool: Tool, ...args: readonly string[]) {
    return callTool(this.environment, tool, args)
  }

  /**
   * Starts the daemon without waiting for readiness. `totem` and `node` add lines to those sections; `more` adds
   * sections.
   */
  static async start(prefix: string, { totem = '', node = '', more = '', env = {} } = {}): Promise<SingleDaemon> {
    const folder = mkdtempSync(join(tmpdir(), prefix))
    mkdirSync(join(folder, 'state'))
    const file = join(folder, 'corosync.conf')
    writeFileSync(
      file,
      `totem {
version: 2
transport: udpu
${totem}
interface {
ringnumber: 0
bindnetaddr: 127.0.0.1
mcastport: ${await freePort()}
}
}
nodelist {
node {
nodeid: 7
ring0_addr: 127.0.0.1
${node}
}
}
uidgid {
uid: ${process.getuid?.()}
}
system {
state_dir: ${join(folder, 'state')}
sched_rr: no
}
logging {
to_syslog: no
}
${more}`,
    )
    const child = new Child(process.execPath, [COROSYNC, '-f', '-c', file, '-l', join(folder, 'pid')], {
      env: {
        PATH: process.env.PATH,
        NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
        COROSYNC_IPC_PREFIX: prefix,
        COROSYNC_SERVICES_SOCKET: join(folder, 'services.sock'),
        ...env,
      },
    })
    return new SingleDaemon(folder, child, prefix)
  }

  async end(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.child.ended
    rmSync(this.folder, { recursive: true, force: true })
  }
}
