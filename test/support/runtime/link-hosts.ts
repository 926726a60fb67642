// Two hosts with virtual cables between them, for tests of transports: network namespaces, each living as long as the
// process in it, which drives a real loop (link-process.ts).

import assert from 'node:assert/strict'
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import type { TransportConfig } from '../../../src/runtime/net/transport.js'
import type { LinkCommand, LinkReport } from './link-process.js'

const program = fileURLToPath(new URL('./link-process.js', import.meta.url))

export class LinkHost {
  readonly child: ChildProcessByStdio<Writable, Readable, null>
  readonly #answers: AsyncIterator<string>

  private constructor() {
    this.child = spawn('unshare', ['-n', process.execPath, program], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#answers = createInterface(this.child.stdout)[Symbol.asyncIterator]()
  }

  static async create(): Promise<LinkHost> {
    const host = new LinkHost()
    // Once the process replies, it is inside its namespace.
    await host.do({})
    return host
  }

  async do(command: LinkCommand): Promise<LinkReport> {
    this.child.stdin.write(`${JSON.stringify(command)}\n`)
    const { value, done } = await this.#answers.next()
    assert.ok(!done, 'the host ended')
    return JSON.parse(value as string) as LinkReport
  }

  async ip(command: string): Promise<void> {
    const { output } = await this.do({ run: ['ip', ...command.split(' ')] })
    assert.equal(output, '', command)
  }

  open(transport: TransportConfig): Promise<LinkReport> {
    return this.do({ open: transport })
  }

  async end(): Promise<void> {
    const ended = once(this.child, 'exit')
    this.child.stdin.end()
    this.child.kill('SIGKILL')
    await ended
  }
}

/** An interface ethN on both, with the addresses 10.99.N.1 and .2, and fd99::N:1 and fd99::N:2. */
export async function plugCable(a: LinkHost, b: LinkHost, link = 0): Promise<void> {
  const name = `eth${link}`
  await a.ip(`link add ${name} type veth peer name ${name} netns ${b.child.pid}`)
  for (const [i, host] of [a, b].entries()) {
    await host.ip(`addr add 10.99.${link}.${i + 1}/24 dev ${name}`)
    await host.ip(`-6 addr add fd99::${link === 0 ? '' : `${link}:`}${i + 1}/64 dev ${name} nodad`)
    await host.ip(`link set ${name} up`)
    await host.ip('link set lo up')
    await host.ip(`route add 239.${192 + link}.0.0/16 dev ${name}`)
  }
}
