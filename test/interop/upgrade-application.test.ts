// A program for the previous release with a replica on disk is upgraded node by node, and rolled back, under load.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { newStateFolder } from '../support/library/loopback.js'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { assertNothingSetAside, Nodes, storedFiles } from '../support/releases/nodes.js'
import {
  LATER_LEVEL_REFUSAL,
  loadRelease,
  PREVIOUS_RELEASE,
  previousBuild,
  THIS_BUILD,
} from '../support/releases/release.js'
import { Ledger } from '../support/replication/versioned-site.js'

const PROGRAM = fileURLToPath(new URL('../support/releases/booking-program.js', import.meta.url))
const OLD = previousBuild(PREVIOUS_RELEASE)
const NODES = [1, 2, 3]
/** The results that each running node must get after every step. */
const RESULTS = 20

const resultsOf = ({ stdout }: Child, word: 'done' | 'threw'): string[] =>
  Array.from(stdout.matchAll(new RegExp(`^${word} (\\S+)\n`, 'gm')), ([, id]) => id!)
const statesOf = ({ stdout }: Child): string[] => Array.from(stdout.matchAll(/^state at .*\n/gm), ([line]) => line)

class Site {
  readonly folder = newStateFolder('corosync-seats-')
  readonly #port: number
  readonly #running = new Map<number, Child>()
  readonly #all: Child[] = []

  constructor(t: TestContext, port: number) {
    this.#port = port
    t.after(async () => {
      await Promise.all(this.#all.map(child => child.stop()))
      rmSync(this.folder, { recursive: true })
    })
  }

  #spawn(nodeId: number, build: string, version: number): Child {
    const child = new Child(process.execPath, [PROGRAM, build, `${nodeId}`, `${this.#port}`, this.folder, `${version}`])
    this.#all.push(child)
    return child
  }

  async start(nodeIds: readonly number[], build: string, version = 0): Promise<void> {
    for (const nodeId of nodeIds) this.#running.set(nodeId, this.#spawn(nodeId, build, version))
    await this.progress()
  }

  async stop(nodeIds: readonly number[], signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const children = nodeIds.map(nodeId => this.#running.get(nodeId)!)
    for (const nodeId of nodeIds) this.#running.delete(nodeId)
    for (const child of children) child.kill(signal)
    for (const child of children)
      assert.equal((await child.ended).code, signal === 'SIGTERM' ? 0 : null, child.stderr.slice(-2000))
  }

  /** Node 2 is killed, and the others close. The remaining two must commit meanwhile. */
  async replace(nodeIds: readonly number[], build: string, version = 0): Promise<void> {
    for (const nodeId of nodeIds) {
      await this.stop([nodeId], nodeId === 2 ? 'SIGKILL' : 'SIGTERM')
      await this.progress()
      await this.start([nodeId], build, version)
    }
  }

  /** Runs the previous release on a stopped node, and returns the error with which its replica ends. */
  async refusal(nodeId: number): Promise<string> {
    const child = this.#spawn(nodeId, OLD, 0)
    await child.until(/^(ended:|done|threw) /m)
    assert.match(child.stdout, /^ended: [^\n]*\n?$/)
    await child.ended
    return child.stdout
  }

  async progress(): Promise<void> {
    for (const [nodeId, child] of this.#running) {
      const count = (): number => Math.min(resultsOf(child, 'done').length, resultsOf(child, 'threw').length)
      const wanted = count() + RESULTS
      const seen = (): string => `${child.stdout.slice(-300)}${child.stderr.slice(-2000)}`
      await eventually(`commands of node ${nodeId}`, () => count() >= wanted || child.process.exitCode !== null, seen)
      assert.equal(child.process.exitCode, null, seen())
    }
  }

  /** Checks that the running replicas have one state, with every acknowledged command, and returns its version. */
  async check(): Promise<number> {
    const acknowledged = this.#all.flatMap(child => resultsOf(child, 'done'))
    const children = [...this.#running.values()]
    const before = children.map(child => statesOf(child).length)
    children[0]!.kill('SIGUSR2')
    await eventually('the states', () => children.every((child, i) => statesOf(child).length > before[i]!))
    const [line, ...others] = children.map(child => statesOf(child).at(-1)!)
    for (const other of others) assert.ok(other === line, 'the states differ')
    const [, version, json] = /version (\d+): (.*)/.exec(line!)!
    const { done } = JSON.parse(json!) as { done: string[] }
    const applied = new Set(done)
    assert.equal(applied.size, done.length, 'a command was applied twice')
    assert.deepEqual(
      acknowledged.filter(id => !applied.has(id)),
      [],
    )
    for (const child of this.#all) {
      assert.deepEqual(
        resultsOf(child, 'threw').filter(id => applied.has(id)),
        [],
      )
      assert.doesNotMatch(child.stdout, /^lost: /m)
      assert.doesNotMatch(child.stderr, /^error: .*'seats'|is ignored/m)
    }
    assertNothingSetAside(this.folder)
    return Number(version)
  }
}

describe(`a program for ${PREVIOUS_RELEASE} with a majority, a directory and fsync`, { timeout: 600_000 }, () => {
  it('is upgraded node by node without a change, and rolled back while it uses no version', async t => {
    const site = new Site(t, await freePort())
    await site.start(NODES, OLD)
    for (const build of [THIS_BUILD, OLD]) {
      for (const nodeId of NODES) {
        await site.replace([nodeId], build)
        assert.equal(await site.check(), 0)
      }
    }
    // Only the files of the other release have the state.
    for (const [signal, build] of [
      ['SIGKILL', THIS_BUILD],
      ['SIGTERM', OLD],
      ['SIGTERM', THIS_BUILD],
      ['SIGKILL', OLD],
    ] as const) {
      await site.stop(NODES, signal)
      await site.start(NODES, build)
      assert.equal(await site.check(), 0)
    }
  })

  it('keeps a log at version 0 while it runs, and stops on a later version without disturbing the others', async t => {
    const site = new Site(t, await freePort())
    await site.start(NODES, OLD)
    await site.replace([1, 2], THIS_BUILD, 1)
    assert.equal(await site.check(), 0)
    await site.replace([1], OLD)
    await site.replace([3, 1], THIS_BUILD, 1)
    await eventually('the rise', async () => (await site.check()) === 1)

    await site.stop([1], 'SIGKILL')
    const directory = join(site.folder, 'seats-1')
    const files = storedFiles(directory)
    assert.match(await site.refusal(1), LATER_LEVEL_REFUSAL)
    assert.deepEqual(storedFiles(directory), files)
    await site.start([1], THIS_BUILD, 1)

    await site.stop([1], 'SIGTERM')
    rmSync(directory, { recursive: true })
    assert.match(await site.refusal(1), LATER_LEVEL_REFUSAL)
    await site.progress()
    await site.start([1], THIS_BUILD, 1)
    assert.equal(await site.check(), 1)
  })
})

describe(`a witness of ${PREVIOUS_RELEASE}`, { timeout: 600_000 }, () => {
  it('votes, and keeps the log at version 0 in spite of a finalize, until it is upgraded', async t => {
    const [old, current] = await Promise.all([loadRelease(OLD), loadRelease(THIS_BUILD)])
    const nodes = await Nodes.create(current, newStateFolder('corosync-witness-'))
    const options = { memoryOnly: true, handOverMs: 10_000 }
    const starting = old.library.startNode({ ...nodes.options(3), ...options })
    t.after(async () => {
      await Promise.all([nodes.close(), starting.then(cluster => cluster.close())])
      rmSync(nodes.stateDir, { recursive: true })
    })
    const clusters = await Promise.all([1, 2].map(nodeId => nodes.start(nodeId, undefined, options)))
    const voter = await old.library.witness(await starting, 'ledger')
    const replicas = await Promise.all(
      clusters.map(cluster => current.library.replicate(cluster, 'ledger', new Ledger(1), { memoryOnly: true })),
    )
    await Promise.all([voter, ...replicas].map(each => each.active()))
    await assert.rejects(replicas[0]!.finalizeUpgrade(), /on node 3 is a witness of release 0\.5\.0/)
    assert.equal((await replicas[1]!.submit('a')).version, 0)

    await (await starting).close()
    await current.library.witness(await nodes.start(3, undefined, options), 'ledger')
    await eventually('the rise', () => replicas.every(({ version }) => version === 1))
  })
})
