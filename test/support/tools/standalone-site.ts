// One user's home directory, in which corosync-node and the tools run as real processes.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Child } from '../processes/child.js'

const BIN = fileURLToPath(new URL('../../../../bin/', import.meta.url))

export class StandaloneSite {
  readonly home = mkdtempSync(join(tmpdir(), 'standalone-'))
  readonly stateDir = join(this.home, '.local/state/corosync-ts')
  readonly socket = `${this.stateDir}.sock`
  /** With the prefix, no tool can reach a real daemon. */
  readonly env: NodeJS.ProcessEnv = {
    PATH: process.env.PATH,
    HOME: this.home,
    COROSYNC_IPC_PREFIX: `site-${process.pid}-`,
  }
  readonly #children: Child[] = []

  /** `line` is split at spaces, and omits the program's `corosync-`. */
  spawn(line: string, ...more: string[]): Child {
    const [program, ...args] = line.trim().split(/ +/)
    const words = [`${BIN}corosync-${program}`, ...args, ...more]
    const child = new Child(process.execPath, words, { env: this.env, cwd: this.home })
    this.#children.push(child)
    return child
  }

  async startNode(options = ''): Promise<Child> {
    const node = this.spawn(`node ${options}`)
    await node.until(/^ready: /)
    return node
  }

  /** Returns standard output, followed by standard error. */
  async run(line: string, status = 0): Promise<string> {
    const child = this.spawn(line)
    assert.equal((await child.ended).code, status, `${line}: ${child.stderr}`)
    return child.stdout + child.stderr
  }

  async end(): Promise<void> {
    await Promise.all(this.#children.map(child => child.stop()))
    rmSync(this.home, { recursive: true })
  }
}
