// The three clients of the campaign `operate`, on the applications' host. Out: their events, in a ledger.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { until } from '../processes/eventually.js'
import type { HostProcess } from '../testbed/testbed.js'
import type { Ledger } from './ledger.js'
import { type Machine, ROOT } from './site.js'

export const CREDENTIAL_FILE = '/etc/shop/app.json'
const NODE_CLIENT = fileURLToPath(new URL('client-process.js', import.meta.url))
const PYTHON_CLIENT = join(ROOT, 'test/support/operate/client.py')
/** It covers the pause of grants, and several blocks of the event loop. */
const PROGRESS_MS = 120_000

export class Clients {
  readonly processes: ReadonlyMap<string, HostProcess>
  readonly #ledger: Ledger

  constructor({ host }: Machine, ledger: Ledger, leaseMs: number) {
    const env = { ...process.env, PYTHONPATH: join(ROOT, 'examples/languages') }
    const start = (program: string, ...args: string[]): HostProcess => host.spawn(program, args, env)
    this.#ledger = ledger
    this.processes = new Map([
      ['plain', start(process.execPath, NODE_CLIENT, 'plain', 'blocking', CREDENTIAL_FILE, '0')],
      ['blocking', start(process.execPath, NODE_CLIENT, 'blocking', 'python', CREDENTIAL_FILE, `${leaseMs + 1000}`)],
      ['python', start('python3', '-B', PYTHON_CLIENT, 'python', 'plain', CREDENTIAL_FILE)],
    ])
    for (const [name, { child }] of this.processes)
      createInterface(child.stdout!).on('line', line => ledger.record(name, JSON.parse(line)))
  }

  /** Resolves when each client has written under its lock, and has had a turn, both after `since`. */
  async progress(since: number): Promise<void> {
    const idle = (): string[] => [...this.processes.keys()].filter(name => !this.#ledger.hasWorkedSince(name, since))
    const look = (): true | undefined => {
      for (const [name, { running, stderr }] of this.processes) assert.ok(running, `${name} has exited: ${stderr}`)
      return idle().length === 0 || undefined
    }
    await until('the clients to work', PROGRESS_MS, look, () => `no progress of ${idle()}`)
  }
}
