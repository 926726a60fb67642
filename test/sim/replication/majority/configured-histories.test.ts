// Random histories of replicas whose voters follow the configuration: files change, on some nodes later than on others,
// rings break, and one replica at a time restarts without its memory.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { type Replica, replicate } from '../../../../src/replication/replicate.js'
import { Prng } from '../../../../src/sim/prng.js'
import { fakeCluster, quiesce, settled, turn } from '../../../support/library/fake-cluster.js'
import { FakeCpg, type FakeNode } from '../../../support/library/fake-cpg.js'
import { type ListedNodes, ListedNodesMap } from '../../../support/library/listed-nodes.js'
import { Diary } from '../../../support/replication/diary.js'

const NODES = [1, 2, 3, 4, 5, 6]
const EVENTS = 60
const SEEDS = Array.from({ length: 6 }, (_, i) => i + 1)

interface Site {
  readonly node: FakeNode
  readonly diary: Diary
  replica: Replica<number> | undefined
}

class History {
  readonly #prng: Prng
  readonly #cpg = new FakeCpg()
  readonly #maps: ReadonlyMap<number, ListedNodesMap>
  readonly #sites = new Map<number, Site>()
  #rings: readonly (readonly number[])[] = [NODES]
  #down: number | undefined
  #commands = 0
  readonly #answered: string[] = []

  constructor(seed: number) {
    this.#prng = new Prng(seed, 'voters')
    const all = Object.fromEntries(NODES.map(nodeId => [nodeId, undefined]))
    this.#maps = new Map(NODES.map(nodeId => [nodeId, new ListedNodesMap(all)]))
  }

  async run(): Promise<void> {
    for (const nodeId of NODES) this.#start(nodeId)
    await this.#until(() => this.#areActive)
    for (let i = 0; i < EVENTS; i++) {
      this.#event()
      for (let turns = this.#prng.int(12); turns > 0; turns--) await turn(this.#cpg)
    }
    if (this.#down !== undefined) this.#start(this.#down)
    this.#form([NODES])
    const file = this.#file()
    for (const map of this.#maps.values()) map.reload(file)
    const voters = NODES.filter(nodeId => nodeId in file && file[nodeId] !== 'no')
    await this.#until(
      () => this.#areActive && [...this.#sites.values()].every(({ replica }) => `${replica?.voters}` === `${voters}`),
    )
    const replicas = [...this.#sites.values()].map(({ replica }) => replica!)
    await settled(this.#cpg, Promise.all(replicas.map(replica => replica.sync())))
    const [text = '', ...others] = new Set([...this.#sites.values()].map(({ diary }) => diary.text))
    assert.deepEqual(others, [])
    assert.deepEqual(
      this.#answered.filter(command => !text.includes(command)),
      [],
    )
    await settled(this.#cpg, Promise.all(replicas.map(replica => replica.close())))
  }

  #event(): void {
    const prng = this.#prng
    const kind = prng.int(9)
    if (kind < 4) this.#submit()
    else if (kind < 6) {
      const file = this.#file()
      for (const map of this.#maps.values()) if (prng.chance(0.6)) map.reload(file)
    } else if (kind < 8) {
      const side = NODES.filter(() => prng.chance(0.7))
      this.#form(prng.chance(0.5) ? [NODES] : [side, NODES.filter(nodeId => !side.includes(nodeId))])
    } else if (this.#down !== undefined) {
      this.#start(this.#down)
      this.#down = undefined
    } else if (this.#areActive) {
      this.#down = prng.pick(NODES)
      this.#cpg.crash(this.#sites.get(this.#down)!.node)
      this.#sites.delete(this.#down)
      this.#form(this.#rings)
    }
  }

  /** At least three nodes keep the state: with two, a restart at the wrong moment needs an administrator. */
  #file(): ListedNodes {
    const prng = this.#prng
    const listed = NODES.filter(() => prng.chance(0.85))
    const file: ListedNodes = Object.fromEntries(
      listed.map(nodeId => [nodeId, prng.chance(0.4) ? ('no' as const) : undefined]),
    )
    return listed.filter(nodeId => file[nodeId] !== 'no').length < 3 ? this.#file() : file
  }

  #submit(): void {
    const command = `<${++this.#commands}>`
    const { replica } = this.#prng.pick([...this.#sites.values()])
    replica?.submit(command).then(
      () => this.#answered.push(command),
      () => {},
    )
  }

  #start(nodeId: number): void {
    const { cluster, node } = fakeCluster(this.#cpg, nodeId, { configured: NODES })
    this.#maps.get(nodeId)!.serve(cluster)
    const site: Site = { node, diary: new Diary(), replica: undefined }
    this.#sites.set(nodeId, site)
    this.#form(this.#rings)
    replicate(cluster, 'diary', site.diary, { quorum: 'majority', followConfiguration: true }).then(
      replica => {
        site.replica = replica
      },
      () => {},
    )
  }

  #form(rings: readonly (readonly number[])[]): void {
    this.#rings = rings
    const running = rings.map(ring => ring.filter(nodeId => this.#sites.has(nodeId)))
    this.#cpg.reconfigure(
      running.filter(ring => ring.length > 0),
      count => this.#prng.int(count),
    )
  }

  get #areActive(): boolean {
    return this.#sites.size === NODES.length && [...this.#sites.values()].every(s => s.replica?.state === 'active')
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await quiesce(this.#cpg)
      await pause(1)
    }
  }
}

describe('replicas whose voters are taken from a changing configuration file', { concurrency: SEEDS.length }, () => {
  for (const seed of SEEDS) {
    it(`keep one state with all acknowledged commands, and converge on the last configured voters (seed ${seed})`, () =>
      new History(seed).run())
  }
})
