// A durable store on loopback: three embedded nodes, or three etcd servers and a client of their leader.

import { mkdirSync, rmSync } from 'node:fs'
import { type EtcdServers, startEtcd } from './etcd.js'
import { memoryKibibytes } from './readings.js'
import { clients, end, Store } from './store.js'
import type { StoreOptions, StoreReading } from './store-process.js'

type TrioOptions = Pick<StoreOptions, 'measuresBlocks' | 'library' | 'usesFastPath'>

export class Trio {
  readonly #directory: string
  readonly #options: TrioOptions
  readonly #port = 25_000 + Math.floor(Math.random() * 4000)
  readonly #etcd: EtcdServers | undefined
  readonly #stores: Store[] = []

  constructor(directory: string, isEtcd: boolean, options: TrioOptions = {}) {
    this.#options = options
    this.#directory = directory
    this.#etcd = isEtcd ? startEtcd(directory, this.#port) : undefined
  }

  /** Returns the writer: our node with that id, or the client of etcd. */
  async start(writerId = 1): Promise<Store> {
    await Promise.all((this.#etcd ? [1] : [1, 2, 3]).map(nodeId => this.#begin(nodeId)))
    return this.#stores[this.#etcd ? 0 : writerId - 1]!
  }

  async #begin(nodeId: number): Promise<void> {
    const directory = `${this.#directory}/node${nodeId}`
    mkdirSync(directory)
    const endpoints = this.#etcd ? [await this.#etcd.leader()] : []
    const system = this.#etcd ? 'etcd' : 'ours'
    const store = new Store()
    this.#stores[nodeId - 1] = store
    await store.call({
      system,
      nodeId,
      port: this.#port,
      directory,
      endpoints,
      clients,
      ...this.#options,
    })
  }

  /** Stops a follower and deletes its data. The result starts it again, and waits until it has the state. */
  async removeFollower(): Promise<() => Promise<void>> {
    const leader = await this.#etcd?.leader()
    if (this.#etcd) return this.#etcd.remove(this.#etcd.addresses.find(address => address !== leader)!)
    await end(this.#stores[2]!.process, 'SIGTERM')
    rmSync(`${this.#directory}/node3`, { recursive: true })
    return () => this.#begin(3)
  }

  memoryBytes(field: 'VmRSS' | 'VmHWM'): number[] {
    const nodes = this.#etcd?.processes ?? this.#stores.map(store => store.process)
    return nodes.map(({ pid }) => memoryKibibytes(pid!, field) * 1024)
  }

  blocks(): Promise<StoreReading[]> {
    return Promise.all(this.#stores.map(store => store.call({ blocks: true })))
  }

  async stop(): Promise<void> {
    const children = [...this.#stores.map(store => store.process), ...(this.#etcd?.processes ?? [])]
    await Promise.all(children.map(child => end(child)))
  }
}
