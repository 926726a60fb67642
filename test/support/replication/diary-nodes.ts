// Replicas of a diary on the nodes of a test cluster, by the name of their guarantees.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Replica, type ReplicaOptions, replicate } from '../../../src/replication/replicate.js'
import { createTestCluster, type TestCluster } from '../../../src/testing/test-cluster.js'
import { Diary } from './diary.js'

export const GUARANTEES = {
  optimistic: { quorum: 0 },
  memory: { memoryOnly: true },
  unsynced: { fsync: false },
  synced: {},
} as const

export interface DiaryReplica {
  readonly diary: Diary
  readonly replica: Replica<number>
  /** Every state that `onChange` has reported. */
  readonly states: string[]
}

export class DiaryNodes {
  readonly test: TestCluster
  /** The warnings and errors of all nodes. */
  readonly logged: string[]

  static async start(t: TestContext, nodes = 3): Promise<DiaryNodes> {
    const logged: string[] = []
    const test = await createTestCluster({
      nodes,
      log: ({ level, message }, nodeId) => ['warning', 'error'].includes(level) && logged.push(`${nodeId}: ${message}`),
    })
    t.after(() => test.close())
    return new DiaryNodes(test, logged)
  }

  private constructor(test: TestCluster, logged: string[]) {
    this.test = test
    this.logged = logged
  }

  async open(nodeId: number, options: ReplicaOptions = {}, name = 'diary', diary = new Diary()): Promise<DiaryReplica> {
    const states: string[] = []
    const onChange = (state: string) => void states.push(state)
    const replica = await this.test.advanceUntil(
      replicate(this.test.node(nodeId), name, diary, { onChange, ...options }),
    )
    return { diary, replica, states }
  }

  /** Resolves when all of them are active. */
  async openAll(nodeIds: readonly number[], options: ReplicaOptions = {}, name = 'diary'): Promise<DiaryReplica[]> {
    const all: DiaryReplica[] = []
    for (const nodeId of nodeIds) all.push(await this.open(nodeId, options, name))
    await this.does(all.map(({ replica }) => replica.active()))
    return all
  }

  async does(calls: readonly Promise<unknown>[]): Promise<void> {
    await this.test.advanceUntil(Promise.all(calls), { limitMs: 60_000 })
  }

  async closeAll(all: readonly { readonly replica: { close(): Promise<void> } }[]): Promise<void> {
    for (const { replica } of all) await this.does([replica.close()])
  }

  /** Appends a command, and checks that all replicas then have this text. */
  async write(all: readonly DiaryReplica[], command: string, text: string): Promise<void> {
    await this.does([all[0]!.replica.submit(command)])
    await this.does(all.map(({ replica }) => replica.sync()))
    assert.deepEqual(
      all.map(({ diary }) => diary.text),
      all.map(() => text),
    )
  }
}
