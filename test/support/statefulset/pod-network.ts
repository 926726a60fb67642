// The parts of Kubernetes that a StatefulSet of examples/containers/app.ts depends on, in namespaces. Each pod gets a
// new host and address, and a name in a real DNS server while it exists. Volumes outlive pods, containers that exit are
// restarted, and requests go to the pods that pass the readiness probe.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { type Host, type HostProcess, pause, Testbed, until } from '../testbed/testbed.js'
import { NameServer } from './name-server.js'
import { restartCheckOf } from './restart-check.js'

const APP = fileURLToPath(new URL('../../../examples/containers/app.js', import.meta.url))
const AGENT = fileURLToPath(new URL('./http-agent.js', import.meta.url))
const DOMAIN = '.app-peers.default.svc.cluster.local'
const PODS_MAX = 16
const PROBE_MS = 200
const RESTART_MS = 500
export const STEP_MS = 120_000

export interface Pod {
  readonly ordinal: number
  readonly host: Host
  container: HostProcess | undefined
  /** The output of the containers that have exited. */
  readonly exits: string[]
  isNamed: boolean
  isDeleted: boolean
  /** The body of the last readiness probe that failed; undefined while the pod is ready. */
  unready: string | undefined
}

export interface Reply {
  readonly status: number
  readonly body: string
}

export class PodNetwork {
  /** All pods that have ever existed. */
  readonly history: Pod[] = []
  readonly #bed: Testbed
  readonly #dns: NameServer
  readonly #agent: HostProcess
  readonly #waiting = new Map<number, (reply: Reply) => void>()
  #requests = 0

  static async create(): Promise<PodNetwork> {
    return new PodNetwork(await Testbed.create({ hosts: 1 + PODS_MAX }))
  }

  private constructor(bed: Testbed) {
    const control = bed.host(1)
    this.#bed = bed
    writeFileSync(this.#path('key'), randomBytes(256), { mode: 0o400 })
    this.#dns = new NameServer(control)
    this.#agent = control.spawn(process.execPath, [AGENT])
    createInterface({ input: this.#agent.child.stdout! }).on('line', line => {
      const { id, ...reply } = JSON.parse(line)
      this.#waiting.get(id)?.(reply)
      this.#waiting.delete(id)
    })
  }

  get pods(): Pod[] {
    return this.history.filter(pod => !pod.isDeleted)
  }

  pod(ordinal: number): Pod {
    return this.pods.find(pod => pod.ordinal === ordinal) ?? assert.fail(`no pod ${ordinal}`)
  }

  /** Starts a pod. Its name resolves only after `publish`. */
  async create(ordinal: number): Promise<Pod> {
    const host = this.#bed.host(2 + this.history.length)
    const pod: Pod = {
      ordinal,
      host,
      container: undefined,
      exits: [],
      isNamed: false,
      isDeleted: false,
      unready: 'new',
    }
    this.history.push(pod)
    const setUp = `hostname app-${ordinal} && mount --bind ${this.#dns.resolvConf} /etc/resolv.conf`
    assert.equal((await host.run('sh', ['-c', setUp], STEP_MS)).code, 0)
    this.#runContainers(pod)
    this.#probe(pod)
    return pod
  }

  async publish(...pods: Pod[]): Promise<void> {
    for (const pod of pods) pod.isNamed = true
    const lines = this.pods.filter(pod => pod.isNamed).map(pod => `${pod.host.address()} app-${pod.ordinal}${DOMAIN}`)
    await this.#dns.publish(lines)
  }

  /** Stops the container, and then takes the pod's address off the network and its name out of DNS. */
  async delete(pod: Pod, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    pod.isDeleted = true
    if (signal === 'SIGKILL') pod.host.cut()
    await pod.container?.stop(signal, 30_000)
    pod.host.cut()
    await this.publish()
  }

  deleteVolume(ordinal: number): void {
    rmSync(this.#path(`volume-${ordinal}`), { recursive: true })
  }

  async untilReady(...pods: Pod[]): Promise<void> {
    const isReady = () => pods.every(pod => pod.unready === undefined) || undefined
    await until(`pods ${pods.map(pod => pod.ordinal)} to be ready`, STEP_MS, isReady, () => this.describe())
  }

  describe(): string {
    const tail = (pod: Pod) => `${pod.exits.at(-1) ?? ''}${pod.container?.stdout}${pod.container?.stderr}`.slice(-2500)
    return this.pods.map(pod => `\n--- app-${pod.ordinal}: ${pod.unready ?? 'ready'}\n${tail(pod)}`).join('')
  }

  request(pod: Pod, method: string, path: string, body?: string): Promise<Reply> {
    const id = this.#requests++
    this.#agent.child.stdin!.write(
      `${JSON.stringify({ id, method, url: `http://${pod.host.address()}:8080${path}`, body })}\n`,
    )
    return new Promise(resolve => this.#waiting.set(id, resolve))
  }

  /** Waits as update.sh does before it replaces a ready pod. */
  async untilReplaceable(pod: Pod): Promise<void> {
    const [shell, ...args] = restartCheckOf('statefulset.yaml')
    await this.untilReady(...this.pods)
    const passes = async () => (await pod.host.run(shell!, args, STEP_MS)).code === 0 || undefined
    await until(`the restart check of pod ${pod.ordinal}`, STEP_MS, passes, () => this.describe())
  }

  /** The documented call before scaling down, as `kubectl exec` makes it in a pod that stays. */
  async removeNode(nodeId: number): Promise<void> {
    const script = `fetch('http://127.0.0.1:8080/nodes/${nodeId}', { method: 'DELETE' }).then(async r => console.log(r.status, await r.text()))`
    const { stdout, stderr } = await this.pod(0).host.run(process.execPath, ['-e', script], STEP_MS)
    assert.equal(stdout.trim(), '204', stderr + this.describe())
  }

  async down(): Promise<void> {
    for (const pod of this.history) pod.isDeleted = true
    await this.#bed.down()
    for (const resolve of this.#waiting.values()) resolve({ status: 0, body: 'down' })
  }

  async #runContainers(pod: Pod): Promise<void> {
    const [STATE_DIR, TMPDIR] = [this.#path(`volume-${pod.ordinal}`), join(pod.host.directory, 'tmp')]
    for (const folder of [STATE_DIR, TMPDIR]) mkdirSync(folder, { recursive: true })
    const env = { PATH: process.env.PATH, PEER_DOMAIN: DOMAIN, KEY_FILE: this.#path('key'), STATE_DIR, TMPDIR }
    while (!pod.isDeleted) {
      const container = pod.host.spawn(process.execPath, [APP], env)
      pod.container = container
      await container.exited
      if (!pod.isDeleted) pod.exits.push(container.stdout + container.stderr)
      await pause(RESTART_MS)
    }
  }

  async #probe(pod: Pod): Promise<void> {
    while (!pod.isDeleted) {
      const { status, body } = await this.request(pod, 'GET', '/readyz')
      pod.unready = status === 200 ? undefined : body
      await pause(PROBE_MS)
    }
  }

  #path(name: string): string {
    return join(this.#bed.directory, name)
  }
}
