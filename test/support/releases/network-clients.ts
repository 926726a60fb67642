// The Node.js and Python clients of an earlier release, which stay connected over TLS during an upgrade (holder.ts).
// Out: failed assertions if one sees an error, loses its lock, or has a write that is lost or applied twice.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '../processes/eventually.js'
import type { Host, HostProcess } from '../testbed/testbed.js'
import { entryPoint, THIS_BUILD } from './release.js'

export class NetworkClient {
  /** Also the name of its lock. */
  readonly name: string
  readonly #program: HostProcess
  /** The number of lines before the grant that it must keep. */
  #heldFrom = 0

  static startAll(host: Host, build: string, credentialFile: string): NetworkClient[] {
    const script = [fileURLToPath(new URL('./holder.js', import.meta.url)), entryPoint(build, 'client')]
    const python = ['-B', join(THIS_BUILD, 'test/support/releases/holder.py')]
    const env = { PATH: process.env.PATH, PYTHONPATH: join(build, 'examples/languages') }
    return [
      new NetworkClient('node', host.spawn(process.execPath, [...script, credentialFile, 'node'])),
      new NetworkClient('python', host.spawn('python3', [...python, credentialFile, 'python'], env)),
    ]
  }

  private constructor(name: string, program: HostProcess) {
    this.name = name
    this.#program = program
  }

  get fence(): number {
    return this.#numbers('granted').at(-1) ?? 0
  }

  /** Waits for the next write under the lock. */
  async working(): Promise<void> {
    const seen = this.#lines.length
    await this.#until('a write', () => this.#lines.slice(seen).some(line => !line.startsWith('granted')))
    assert.deepEqual(
      this.#lines.slice(this.#heldFrom).filter(line => line.startsWith('failed')),
      [],
      this.name,
    )
  }

  /** A crash of all nodes ends every lock. Waits until the client works under a later one. */
  async recovered(lostFence: number): Promise<void> {
    await this.#until('a new grant', () => this.fence > lostFence && this.#lines.at(-1)!.startsWith('counted'))
    this.#heldFrom = this.#lines.findLastIndex(line => line.startsWith('granted'))
  }

  /** Returns the number of acknowledged writes. Each error may hide one more that was applied. */
  checkWrites(): number {
    let [last, unknown] = [0, 0]
    for (const [kind, value] of this.#lines.map(line => line.split(' '))) {
      if (kind === 'failed') unknown++
      if (kind !== 'counted') continue
      const sum = Number(value)
      assert.ok(sum > last && sum <= last + 1 + unknown, `the ${this.name} client counted ${value} after ${last}`)
      last = sum
      unknown = 0
    }
    return this.#numbers('counted').length
  }

  get #lines(): string[] {
    return this.#program.stdout.split('\n').slice(0, -1)
  }

  #numbers(kind: string): number[] {
    return this.#lines.filter(line => line.startsWith(kind)).map(line => Number(line.slice(kind.length)))
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    await eventually(
      `${what} of the ${this.name} client`,
      condition,
      () => `${this.#lines.at(-1)}\n${this.#program.stderr}`,
    )
  }
}
