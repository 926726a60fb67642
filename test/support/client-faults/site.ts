// Three corosync-node processes with TLS and state directories on hosts 1 to 3 of a testbed, and two hosts for clients.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ClientOptions } from '../../../src/client.js'
import { CallClient } from '../../../src/connection/call-protocol/client.js'
import { makeSecrets, type TestSecrets } from '../access/secrets.js'
import { until, WAIT_MS } from '../processes/eventually.js'
import { type HostProcess, Testbed } from '../testbed/testbed.js'

const NODE = fileURLToPath(new URL('../../../../bin/corosync-node', import.meta.url))
export const SERVERS: readonly number[] = [1, 2, 3]
export const CLIENT_HOST = 4
export const HOLDER_HOST = 5

/** Waits for the output line `NAME TEXT`, and returns its text. */
export function lineOf(program: HostProcess, name: string): Promise<string> {
  const look = (): string | undefined => {
    const text = new RegExp(`^${name} (.*)\n`, 'm').exec(program.stdout)?.[1]
    assert.ok(text !== undefined || program.running, `a process exited with ${program.result} before '${name}'`)
    return text
  }
  return until(`the line '${name}'`, 2 * WAIT_MS, look)
}

export class ClientSite {
  readonly #testbed: Testbed
  readonly #secrets: TestSecrets
  readonly addresses: readonly string[]
  /** The latest process of each name. */
  readonly #programs = new Map<string, HostProcess>()

  /** A failure includes the end of each log. */
  static async run(scenario: (site: ClientSite) => Promise<void>): Promise<void> {
    const site = new ClientSite(await Testbed.create({ hosts: HOLDER_HOST }))
    try {
      await scenario(site)
    } catch (cause) {
      const logs = [...site.#programs].map(([name, { stderr }]) => `--- ${name}\n${stderr.slice(-3000)}`)
      throw new Error([(cause as Error).message, ...logs].join('\n'), { cause })
    } finally {
      for (const program of site.#programs.values()) program.signal('SIGCONT')
      await site.#testbed.down()
    }
  }

  private constructor(testbed: Testbed) {
    this.#testbed = testbed
    this.addresses = SERVERS.map(id => testbed.host(id).address())
    this.#secrets = makeSecrets(join(testbed.directory, 'secrets'), this.addresses)
  }

  server(id: number): HostProcess {
    return this.#programs.get(`node ${id}`)!
  }

  idOf(server: string): number {
    return this.addresses.indexOf(server.split(':')[0]!) + 1
  }

  /** Resolves when these servers are ready. */
  async start(ids: readonly number[], maxLeaseMs: number): Promise<void> {
    for (const id of ids) {
      this.#spawn(`node ${id}`, id, [
        ...[NODE, '--node-id', `${id}`, '--nodes', `${this.addresses}`, '--listen', this.addresses[id - 1]!],
        ...['--secrets-dir', this.#secrets.listen.secretsDir, '--state-dir', this.#stateDir(id)],
        ...['--max-lease', `${maxLeaseMs / 1000}`],
      ])
    }
    for (const id of ids) await lineOf(this.server(id), 'ready:')
  }

  stateDirs(): readonly string[] {
    return SERVERS.map(id => this.#stateDir(id))
  }

  /** Runs a program of this folder, which gets the options of `connect` as its first argument. */
  client(host: number, program: string, options: ClientOptions & { label: string }, ...args: string[]): HostProcess {
    const file = fileURLToPath(new URL(`${program}-process.js`, import.meta.url))
    const json = JSON.stringify({ credentialFile: this.#secrets.app.file, ...options })
    return this.#spawn(options.label, host, [file, json, ...args])
  }

  /** Calls the Unix socket of a server. */
  call<Result>(id: number, name: string, args: object): Promise<Result> {
    const client = new CallClient(join(this.#stateDir(id), 'corosync-ts.sock'))
    return client.call<Result>(name, args).finally(() => client.close())
  }

  /** The switch drops these packets from and to the host, until `heal`. */
  cut(host: number, protocols: 'udp' | 'tcp' | 'tcp, udp', ways: 'both' | 'outgoing' = 'both'): void {
    const sides = ways === 'both' ? ['iifname', 'oifname'] : ['iifname']
    const rules = sides.map(side => `${side} v0-${host} meta l4proto { ${protocols} } drop;`).join(' ')
    const table = `table bridge cut { chain f { type filter hook forward priority 0; ${rules} }; }\n`
    this.#testbed.switchCommand('nft', ['-f', '-'], table)
  }

  lose(percent: number): void {
    for (const id of SERVERS) this.#testbed.host(id).loss(percent)
  }

  heal(): void {
    this.#testbed.switchCommand('nft', ['add table bridge cut; delete table bridge cut'])
  }

  #stateDir(id: number): string {
    return join(this.#testbed.host(id).directory, 'state')
  }

  #spawn(name: string, host: number, args: readonly string[]): HostProcess {
    const program = this.#testbed.host(host).spawn(process.execPath, args, { PATH: process.env.PATH })
    this.#programs.set(name, program)
    return program
  }
}
