// The life of a StatefulSet under write load: first start, rolling update, scaling, a lost volume, and the loss of all
// pods. It throws if a step does not complete or an acknowledged write is lost, and returns the longest write pauses.

import assert from 'node:assert/strict'
import { pause, until } from '../testbed/testbed.js'
import { type Pod, PodNetwork, STEP_MS } from './pod-network.js'

const WRITERS = 3
const WRITE_PAUSE_MS = 60

/** Clients of the load balancer. Each repeats a write until a ready pod has acknowledged it. */
class Writers {
  readonly acknowledged: string[] = []
  /** The longest time that one write has taken, including its repetitions. */
  longestMs = 0
  readonly #network: PodNetwork
  readonly #done: Promise<unknown>
  readonly #counts = Array.from({ length: WRITERS }, () => 0)
  #isStopped = false

  constructor(network: PodNetwork) {
    this.#network = network
    this.#done = Promise.all(this.#counts.map((_, writer) => this.#write(writer)))
  }

  /** Resolves when every writer has had further writes acknowledged. */
  async progress(): Promise<void> {
    const before = [...this.#counts]
    const hasMore = () => this.#counts.every((count, i) => count > before[i]! + 5) || undefined
    await until('further writes', STEP_MS, hasMore, () => this.#network.describe())
  }

  stop(): Promise<unknown> {
    this.#isStopped = true
    return this.#done
  }

  async #write(writer: number): Promise<void> {
    let since = performance.now()
    for (let turn = writer; !this.#isStopped; turn++) {
      await pause(WRITE_PAUSE_MS)
      const ready = this.#network.pods.filter(pod => pod.unready === undefined)
      const pod = ready[turn % ready.length]
      const key = `${writer}-${this.#counts[writer]}`
      if (pod === undefined) continue
      // A deleted pod has no address, so a request to it would wait for the timeout of TCP.
      const deleted = new AbortController()
      const gone = (async () => {
        while (!deleted.signal.aborted && !(pod.isDeleted && !pod.container?.running)) await pause(WRITE_PAUSE_MS)
      })()
      const reply = await Promise.race([this.#network.request(pod, 'PUT', `/kv/${key}`, key), gone])
      deleted.abort()
      if (reply?.status !== 204) continue
      this.acknowledged.push(key)
      this.#counts[writer]!++
      this.longestMs = Math.max(this.longestMs, performance.now() - since)
      since = performance.now()
    }
  }
}

export interface LifeCycleResult {
  readonly acknowledged: number
  /** The longest write of each step, in milliseconds. */
  readonly longestMs: Readonly<Record<string, number>>
}

export async function playLifeCycle(report: (line: string) => void): Promise<LifeCycleResult> {
  const network = await PodNetwork.create()
  const writers = new Writers(network)
  const longestMs: Record<string, number> = {}
  const start = async (...ordinals: number[]): Promise<Pod[]> => {
    const pods: Pod[] = []
    for (const ordinal of ordinals) pods.push(await network.create(ordinal))
    await network.publish(...pods)
    await network.untilReady(...pods)
    return pods
  }
  const step = async (name: string, act: () => Promise<unknown>): Promise<void> => {
    const began = performance.now()
    writers.longestMs = 0
    await act()
    await network.untilReady(...network.pods)
    await writers.progress()
    longestMs[name] = Math.round(writers.longestMs)
    const seconds = ((performance.now() - began) / 1000).toFixed(1)
    report(`${name}: ${seconds} s, ${network.pods.length} pods ready, longest write ${longestMs[name]} ms`)
  }
  try {
    await step('start before the names exist', async () => {
      for (const ordinal of [0, 1, 2]) {
        const pod = await network.create(ordinal)
        await network.publish(pod)
        const isLive = async () => (await network.request(pod, 'GET', '/livez')).status === 200 || undefined
        await until(`pod ${ordinal} to be live`, STEP_MS, isLive, () => network.describe())
      }
    })
    await step('rolling update', async () => {
      for (const ordinal of [2, 1, 0]) {
        await network.untilReplaceable(network.pod(ordinal))
        await network.delete(network.pod(ordinal))
        await start(ordinal)
      }
    })
    await step('scale to 5', () => start(3, 4))
    await step('scale to 3', async () => {
      for (const nodeId of [5, 4]) await network.removeNode(nodeId)
      // Until the StatefulSet is scaled down, the removed pods restart, and must not come back.
      const leaving = [network.pod(3), network.pod(4)]
      const isRefused = () => leaving.every(pod => pod.exits.length >= 2) || undefined
      await until('the removed pods to be refused', STEP_MS, isRefused, () => network.describe())
      for (const pod of leaving) assert.match(pod.exits[1]!, /NotAMemberError: node \d was removed from the cluster/)
      await Promise.all(leaving.map(pod => network.delete(pod)))
    })
    await step('scale to 5 with the old volumes', () => start(3, 4))
    await step('a pod loses its volume', async () => {
      await network.delete(network.pod(1), 'SIGKILL')
      network.deleteVolume(1)
      await start(1)
    })
    await step('all pods are deleted at once', async () => {
      await Promise.all(network.pods.map(pod => network.delete(pod, pod.ordinal % 2 === 0 ? 'SIGKILL' : 'SIGTERM')))
      await start(4, 3, 2, 1, 0)
    })
    await writers.stop()

    const { acknowledged } = writers
    const { pods } = network
    for (let first = 0; first < acknowledged.length; first += 50) {
      const read = async (key: string, i: number) =>
        assert.deepEqual(await network.request(pods[i % pods.length]!, 'GET', `/kv/${key}`), { status: 200, body: key })
      await Promise.all(acknowledged.slice(first, first + 50).map(read))
    }
    const crashes = network.history.flatMap(pod => pod.exits).filter(text => !text.includes('was removed from the'))
    assert.deepEqual(crashes, [])
    report(`all ${acknowledged.length} acknowledged writes are there`)
    return { acknowledged: acknowledged.length, longestMs }
  } finally {
    await Promise.all([writers.stop(), network.down()])
  }
}
