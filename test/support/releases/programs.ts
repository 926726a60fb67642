// The programs of one release as real processes on loopback, with one working directory.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { configurationText } from '../../../src/connection/embedded/node-description.js'
import type { NodeDescription } from '../../../src/index.js'
import { READY } from '../daemon/single-daemon.js'
import { Child } from '../processes/child.js'
import { WAIT } from './nodes.js'

export class Programs {
  readonly #build: string
  readonly #folder: string
  readonly #children: Child[] = []

  constructor(build: string, folder: string) {
    this.#build = build
    this.#folder = folder
    mkdirSync(folder, { recursive: true })
  }

  /** `line` is split at spaces. */
  spawn(line: string, nodeFlags: readonly string[] = []): Child {
    const [program, ...args] = line.split(' ')
    const cwd = this.#folder
    const env = {
      HOME: cwd,
      COROSYNC_STRICT_INVARIANTS: process.env.COROSYNC_STRICT_INVARIANTS,
      COROSYNC_IPC_PREFIX: `fixture-${process.pid}-`,
      COROSYNC_SERVICES_SOCKET: join(cwd, 'socket'),
    }
    const child = new Child(process.execPath, [...nodeFlags, join(this.#build, 'bin', program!), ...args], { env, cwd })
    this.#children.push(child)
    return child
  }

  async start(line: string, ready: RegExp): Promise<Child> {
    const child = this.spawn(line)
    await child.until(ready, WAIT.waitMs)
    return child
  }

  /** Runs corosync-services. Returns standard output, followed by standard error. */
  async services(line: string, status = 0, nodeFlags: readonly string[] = []): Promise<string> {
    const child = this.spawn(`corosync-services ${line}`, nodeFlags)
    assert.equal((await child.ended).code, status, `${line}: ${child.stderr}`)
    return child.stdout + child.stderr
  }

  /** The working directory is also the daemon's state directory. */
  async startDaemon(node: NodeDescription, moreSections = ''): Promise<void> {
    const sections = `system {\nstate_dir: ${this.#folder}\nsched_rr: no\nmove_to_root_cgroup: no\n}\nlogging {\nto_syslog: no\n}\n`
    const uid = process.getuid?.() ?? 0
    const access = uid === 0 ? '' : `uidgid {\nuid: ${uid}\n}\n`
    const ring = configurationText({ removeSlowNodes: false, ...node })
    writeFileSync(join(this.#folder, 'conf'), ring + sections + access + moreSections)
    await this.start(`corosync -f -c ${this.#folder}/conf -l ${this.#folder}/pid`, READY)
  }

  async stop(): Promise<void> {
    for (const child of this.#children.splice(0).reverse()) {
      child.kill('SIGTERM')
      await child.ended
    }
  }
}
