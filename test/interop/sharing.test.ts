// A lock that three clients compete for, while its holder is killed, frozen, partitioned, or loses its daemon. Runs on
// our daemons and C ones, with and without a coordination server on each machine.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

const PROGRAM = fileURLToPath(new URL('../support/coordination/sharing-process.js', import.meta.url))
const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const CHANGE_MS = 60_000
const NODES = [1, 2, 3]

interface Held {
  readonly node: number
  readonly fence: number
  readonly count: number
}

class Sharing {
  readonly cluster: ServiceCluster
  readonly #isHosted: boolean
  readonly #hosts = new Map<number, HostProcess>()
  readonly programs = new Map<number, HostProcess>()
  readonly #ended: Held[] = []

  constructor(cluster: ServiceCluster, isHosted: boolean) {
    this.cluster = cluster
    this.#isHosted = isHosted
  }

  environment(node: number): NodeJS.ProcessEnv {
    return { ...process.env, COROSYNC_SERVICES_SOCKET: join(this.cluster.host(node).directory, 'services.sock') }
  }

  #spawn(node: number, args: readonly string[]): HostProcess {
    return this.cluster.host(node).spawn(process.execPath, args, this.environment(node))
  }

  async startHost(node: number): Promise<void> {
    if (!this.#isHosted) return
    const host = this.#spawn(node, [SERVICES, 'serve'])
    this.#hosts.set(node, host)
    await this.#says(host, 'serves programs at')
  }

  async startProgram(node: number): Promise<void> {
    const before = this.programs.get(node)
    if (before !== undefined) this.#ended.push(...heldBy(node, before))
    const program = this.#spawn(node, [PROGRAM])
    this.programs.set(node, program)
    await this.#says(program, 'ready')
  }

  /** Without the state, a restarted node cannot help to form a majority after the next fault. */
  async synced(): Promise<void> {
    for (const program of this.programs.values()) await this.#says(program, 'synced')
  }

  async #says(program: HostProcess, words: string): Promise<void> {
    const seen = () => `${program.stdout}\n${program.stderr}`
    await until(`'${words}'`, CHANGE_MS, () => (program.stdout.includes(words) ? true : undefined), seen)
  }

  /** All holders of the lock so far, ordered by fencing token. */
  get held(): Held[] {
    const known = [...this.programs].flatMap(([node, program]) => heldBy(node, program))
    return [...this.#ended, ...known].sort((a, b) => a.fence - b.fence)
  }

  /** Waits until another client holds the lock. */
  async next(before?: Held): Promise<Held> {
    return until(
      'the next holder',
      CHANGE_MS,
      () => this.held.filter(({ node, fence }) => fence > (before?.fence ?? 0) && node !== before?.node).at(-1),
      () => [...this.programs].map(([node, { stdout, stderr }]) => `${node}: ${stdout}${stderr}`).join('\n'),
    )
  }

  async isLost({ node, fence }: Held): Promise<void> {
    const program = this.programs.get(node)!
    const words = () => program.stdout.slice(program.stdout.indexOf(`has ${fence}`))
    await until('the old holder to know', CHANGE_MS, () => (words().includes('lost') ? true : undefined), words)
  }

  async list(node: number) {
    const tool = this.#spawn(node, [SERVICES])
    const code = await tool.exited
    return { code, stdout: tool.stdout, stderr: tool.stderr }
  }
}

function heldBy(node: number, { stdout }: HostProcess): Held[] {
  return [...stdout.matchAll(/^has (\d+) (\d+)$/gm)].map(([, fence, count]) => ({
    node,
    fence: Number(fence),
    count: Number(count),
  }))
}

for (const isHosted of [true, false]) {
  for (const kinds of ringsOfOurs(isHosted ? ['ours', 'c', 'c'] : ['ours', 'ours', 'ours'])) {
    const title = `a lock on ${ringTitle(kinds)}${isHosted ? ' with coordination servers' : ''}`
    describe(title, { skip: interopSkip() }, () => {
      let sharing: Sharing
      let holder: Held
      before(async () => {
        sharing = new Sharing(await ServiceCluster.form(kinds), isHosted)
        for (const node of NODES) await sharing.startHost(node)
        for (const node of NODES) await sharing.startProgram(node)
        holder = await sharing.next()
      })
      after(() => sharing?.cluster.down())

      it('is listed with its holder and its waiters', async () => {
        let text = ''
        const look = async () => {
          const { code, stdout, stderr } = await sharing.list(1)
          assert.equal(code, 0, stderr)
          text = stdout
          const { node } = sharing.held.at(-1)!
          const isHeld = new RegExp(`^lock printer: held by process \\d+ on node ${node} since `, 'm').test(text)
          return isHeld && text.match(/^ {2}process \d+ on node \d since \S+ waits$/gm)?.length === 2 ? true : undefined
        }
        // Wait until all clients have requested the lock.
        await until('one holder and two that wait', CHANGE_MS, look, () => text)
      })

      it('passes to the next waiter when its holder is killed', async () => {
        sharing.programs.get(holder.node)!.signal('SIGKILL')
        const next = await sharing.next(holder)
        await sharing.startProgram(holder.node)
        await sharing.synced()
        holder = next
      })

      it('passes to the next waiter when its holder hangs, and the old holder is notified later', async () => {
        const frozen = sharing.programs.get(holder.node)!
        frozen.signal('SIGSTOP')
        const next = await sharing.next(holder)
        frozen.signal('SIGCONT')
        await sharing.isLost(holder)
        holder = next
      })

      it('passes to the next waiter when the node of its holder is partitioned', async () => {
        const { cluster } = sharing
        cluster.partition(
          [holder.node],
          NODES.filter(node => node !== holder.node),
        )
        const next = await sharing.next(holder)
        await sharing.isLost(holder)
        const { code, stdout, stderr } = await sharing.list(holder.node)
        assert.equal(code, 1, stdout)
        assert.match(
          stderr,
          isHosted
            ? /all services: may be out of date: more than half of the voters/
            : /locks.*: unknown: more than half of the voters/,
        )
        assert.equal(/^lock printer: held by process \d+ on node \d since /.test(stdout), isHosted)
        cluster.heal()
        await cluster.settled()
        holder = next
      })

      it('passes to the next waiter when the daemon of its holder restarts', async () => {
        const { cluster } = sharing
        await cluster.stop(holder.node, 'SIGKILL')
        const next = await sharing.next(holder)
        cluster.start(holder.node)
        await cluster.settled()
        await sharing.startHost(holder.node)
        await sharing.startProgram(holder.node)
        holder = next
      })

      it('never has two holders at once', async () => {
        const { held } = sharing
        assert.ok(held.length >= 5)
        for (const [i, { count }] of held.entries())
          assert.ok(i === 0 || count > held[i - 1]!.count, JSON.stringify(held))
      })

      if (isHosted) {
        it('keeps a counter that its holders increment from going back, even after all clients are killed', async () => {
          const last = sharing.held.at(-1)!
          for (const program of sharing.programs.values()) program.signal('SIGKILL')
          for (const program of sharing.programs.values()) await program.exited
          await sharing.startProgram(1)
          assert.ok((await sharing.next({ ...last, node: 0 })).count > last.count)
        })
      }
    })
  }
}
