// `npm run campaign rollout`: updates both StatefulSets of examples/containers with update.sh, under the real
// controllers of Kubernetes. No pod runs: this file reports their status, and a wrapper of kubectl answers `exec`.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { RECIPES } from '../packages/container.js'
import { type HostProcess, until } from '../testbed/testbed.js'
import { ControlPlane, requireTools, WAIT_MS } from './control-plane.js'

requireTools(['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'])

const POLL_MS = 500
/** `exec` fails in a pod that has a file of its name here, with the content of that file. */
const KUBECTL = `#!/bin/sh
pod=$(echo " $*" | sed -n 's/.* exec \\([^ ]*\\) -- .*/\\1/p')
[ -n "$pod" ] || PATH=\${PATH#*:} exec kubectl "$@"
! cat "\${0%/*}/$pod" 2>/dev/null
`

type PodState = 'ready' | 'unready' | 'crashing'

let plane: ControlPlane

before(async () => {
  plane = await ControlPlane.create()
  await plane.startApiServer()
  plane.startControllers()
  mkdirSync(plane.path('bin'))
  writeFileSync(plane.path('bin/kubectl'), KUBECTL, { mode: 0o755 })
})
after(() => plane?.down())

class Pods {
  readonly names: readonly [string, string, string]
  readonly #name: string
  /** The pods whose status has been reported. */
  readonly #known = new Map<string, string>()
  #changes = 0

  constructor(name: string, first: number) {
    this.#name = name
    this.names = [`${name}-${first}`, `${name}-${first + 1}`, `${name}-${first + 2}`]
  }

  async #uids(): Promise<Map<string, string>> {
    const list = await plane.output('get', 'pods', '--output=json', `--selector=app.kubernetes.io/name=${this.#name}`)
    const items: { metadata: { name: string; uid: string } }[] = JSON.parse(list).items
    return new Map(items.map(({ metadata }) => [metadata.name, metadata.uid]))
  }

  /** The pods that are missing or new since their last report. */
  async replaced(): Promise<readonly string[]> {
    const uids = await this.#uids()
    return this.names.filter(pod => !uids.has(pod) || uids.get(pod) !== this.#known.get(pod))
  }

  async report(pod: string, state: PodState): Promise<void> {
    const now = new Date().toISOString()
    const isReady = state === 'ready'
    const container =
      state === 'crashing' ? { waiting: { reason: 'CrashLoopBackOff' } } : { running: { startedAt: now } }
    const status = {
      phase: 'Running',
      conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: now }],
      containerStatuses: [{ name: this.#name, ready: isReady, state: container }],
    }
    this.#known.set(pod, await until(pod, WAIT_MS, async () => (await this.#uids()).get(pod), undefined, POLL_MS))
    await plane.output('patch', 'pod', pod, '--subresource=status', '--type=merge', '-p', JSON.stringify({ status }))
  }

  /** Resolves when the controller has acted on the change. */
  async changeTemplate(minReadySeconds = 0): Promise<void> {
    const template = { metadata: { annotations: { change: `${++this.#changes}` } } }
    const set = `statefulset/${this.#name}`
    const patch = JSON.stringify({ spec: { minReadySeconds, template } })
    const generation = await plane.output('patch', set, '-p', patch, '--output=jsonpath={.metadata.generation}')
    await plane.output('wait', set, `--for=jsonpath={.status.observedGeneration}=${generation}`)
  }

  update(timeoutSeconds = WAIT_MS / 1000): HostProcess {
    return plane.host.spawn(join(RECIPES, 'update.sh'), [this.#name, ...plane.kubectlOptions], {
      PATH: `${plane.path('bin')}:${process.env.PATH}`,
      TIMEOUT_SECONDS: `${timeoutSeconds}`,
    })
  }

  /** Runs the script until it has to wait, and checks which pods it has replaced by then. */
  async stalls(reason: RegExp, replaced: readonly string[]): Promise<void> {
    const script = this.update(0)
    assert.equal(await script.exited, 1, script.stdout)
    assert.match(script.stderr, reason)
    assert.deepEqual(await this.replaced(), replaced)
  }

  /** Runs the script to its end. Each new pod becomes ready once the script has been seen to wait for it. */
  async completes(order: readonly string[], minReadyMs = 0): Promise<void> {
    const script = this.update()
    const output = (): string => script.stdout + script.stderr
    let readyAt = performance.now()
    for (const pod of order) {
      const awaitsPod = new RegExp(`replacing ${pod}\n(.*\n)*waiting: 2 of 3`)
      await until(`the replacement of ${pod}`, WAIT_MS, () => awaitsPod.test(script.stdout) || undefined, output)
      assert(performance.now() - readyAt >= minReadyMs, output())
      assert.deepEqual(await this.replaced(), [pod])
      readyAt = performance.now()
      await this.report(pod, 'ready')
    }
    assert.equal(await script.exited, 0, output())
    assert.deepEqual(await this.replaced(), [])
  }
}

for (const [manifest, name, first] of [
  ['statefulset.node.yaml', 'corosync', 1],
  ['statefulset.yaml', 'app', 0],
] as const) {
  describe(manifest, () => {
    const pods = new Pods(name, first)
    const [low, middle, high] = pods.names
    const file = join(RECIPES, manifest)

    it('starts all pods without waiting for any to be ready', async () => {
      await plane.output('apply', '--validate=strict', '--warnings-as-errors', '-f', file)
      for (const pod of pods.names) await pods.report(pod, 'unready')
      for (const pod of pods.names) await pods.report(pod, 'ready')
      await pods.completes([])
    })

    it('stops no second pod while one is down, and later replaces the pod that a bad template has broken', async () => {
      await pods.report(low, 'crashing')
      await pods.changeTemplate()
      assert.deepEqual(await pods.replaced(), [])
      await pods.stalls(/2 of 3 pods are ready/, [low])
      await pods.report(low, 'unready')
      await pods.stalls(new RegExp(`not ready: ${low}`), [])
      await pods.changeTemplate()
      await pods.completes([low, high, middle])
    })

    if (name === 'app') return

    it('does not replace an unready pod unless the other pods are a reachable majority', async () => {
      await pods.changeTemplate()
      await pods.report(low, 'unready')
      await pods.report(middle, 'unready')
      await pods.stalls(/not a ready majority/, [])
      await pods.report(middle, 'ready')
      writeFileSync(plane.path(`bin/${middle}`), 'the host is lost')
      await pods.stalls(/not a ready majority/, [])
      rmSync(plane.path(`bin/${middle}`))
      await pods.report(low, 'ready')
    })

    it('does not replace a ready pod whose pre-stop check fails, or that the disruption budget protects', async () => {
      writeFileSync(plane.path(`bin/${high}`), 'the certificate has expired')
      await pods.stalls(/may not stop: the certificate has expired/, [])
      rmSync(plane.path(`bin/${high}`))
      const budget = (maxUnavailable: number): Promise<string> =>
        plane.output('patch', 'pdb', name, '-p', JSON.stringify({ spec: { maxUnavailable } }))
      await budget(0)
      await plane.output('wait', `pdb/${name}`, '--for=jsonpath={.status.disruptionsAllowed}=0')
      await pods.stalls(/cannot evict .*disruption budget/, [])
      await budget(1)
    })

    it('waits for minReadySeconds before it replaces each pod', async () => {
      await pods.changeTemplate(4)
      await pods.completes([high, middle, low], 4000)
    })

    it('takes over a StatefulSet that was created with the RollingUpdate strategy', async () => {
      await plane.output('delete', `statefulset/${name}`, '--wait=false')
      const rolling = readFileSync(file, 'utf8').replace('type: OnDelete', 'type: RollingUpdate')
      writeFileSync(plane.path('rolling.yaml'), rolling)
      await plane.output('apply', '-f', plane.path('rolling.yaml'))
      await pods.stalls(/must have the update strategy OnDelete/, [])
      await plane.output('apply', '-f', file)
      assert.equal(await plane.output('get', `sts/${name}`, '-o', 'jsonpath={.spec.updateStrategy.type}'), 'OnDelete')
    })
  })
}
