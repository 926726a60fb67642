// Replays a deployment of corosync-node in namespaces: the first start, a rolling update under a client, and a restart
// of all nodes. Each new container gets a new address. The memory limit is passed to the node, but not enforced.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { PROJECT, run } from '../qemu/guest-image.js'
import { NameServer } from '../statefulset/name-server.js'
import { type Host, Testbed, until } from '../testbed/testbed.js'
import { exampleOf } from '../tools/page-examples.js'
import { Container } from './container.js'
import type { NodePlan } from './node-manifests.js'

const CLIENT = fileURLToPath(new URL('./node-replay-client.js', import.meta.url))
const STEP_MS = 120_000
const PROBE_MS = 1000
const STARTS_PER_NODE = 3

interface Instance {
  readonly host: Host
  readonly container: Container
  isReady: boolean
}

class Deployment {
  readonly instances = new Map<NodePlan, Instance>()
  readonly dns: NameServer
  readonly #bed: Testbed
  #usedHosts = 1

  constructor(bed: Testbed) {
    this.#bed = bed
    this.dns = new NameServer(bed.host(1))
  }

  readonly logs = (): string => [...this.instances.values()].map(({ container }) => container.log).join('\n')

  /** Resolves when all probes pass. */
  async start(plan: NodePlan): Promise<void> {
    const { hostname, secrets } = plan
    const host = this.#bed.host(++this.#usedHosts)
    const mounted = join(host.directory, 'secrets')
    const install = `install -D -m ${secrets.mode.toString(8)} -t "$0" secrets/node/*; chown ${secrets.owner} "$0"/*`
    run('sh', ['-ec', install, mounted], this.#bed.directory)
    const container = new Container(host, {
      stage: 'standalone',
      hostname,
      files: { [secrets.path]: mounted, '/etc/resolv.conf': this.dns.resolvConf },
      volume: { source: join(this.#bed.directory, hostname), target: plan.statePath },
      environment: { COROSYNC_NODE_TOTAL_MEMORY: plan.memory, ...plan.environment },
    })
    const instance = { host, container, isReady: false }
    this.instances.set(plan, instance)
    container.start()
    await this.#publish()
    await until(
      `the probes of ${hostname}`,
      STEP_MS,
      async () => (await this.#passes(plan)) || undefined,
      this.logs,
      PROBE_MS,
    )
    assert.doesNotMatch(container.log, /warning: .*(COROSYNC_NODE_|memory)/)
    instance.isReady = true
    await this.#publish()
  }

  async untilReplaceable(plan: NodePlan): Promise<void> {
    const { restartCheck, hostname } = plan
    const { container } = this.instances.get(plan)!
    const passes = async () => (await container.run(...restartCheck)).code === 0 || undefined
    await until(`the restart check of ${hostname}`, STEP_MS, passes, this.logs, PROBE_MS)
  }

  async stop(plan: NodePlan): Promise<void> {
    const instance = this.instances.get(plan)!
    const { container, host } = instance
    const grace = pause(plan.graceMs, 'still running after the grace period', { ref: false })
    instance.isReady = false
    await this.#publish()
    if (plan.preStop) assert.equal((await container.run(...plan.preStop)).code, 0)
    assert.equal(await Promise.race([container.stop(), grace]), 0, container.log)
    host.cut()
    this.instances.delete(plan)
    await this.#publish()
  }

  async #passes(plan: NodePlan): Promise<boolean> {
    const { host, container } = this.instances.get(plan)!
    // The kubelet does not verify certificates either.
    const curl = ['--fail', '--insecure', '--noproxy', '*']
    for (const probe of plan.probes) {
      const result =
        'url' in probe
          ? this.#bed.host(1).run('curl', [...curl, probe.url(host.address())])
          : container.run(...probe.command)
      if ((await result).code !== 0) return false
    }
    return true
  }

  #publish(): Promise<void> {
    return this.dns.publish(
      [...this.instances].flatMap(([plan, { host, isReady }]) =>
        (isReady ? plan.readyNames : plan.names).map(name => `${host.address()} ${name}`),
      ),
    )
  }
}

/** `secretsExample` is a code fence of the how-to. `servers` replaces those of the credential file. */
export async function replayNodes(
  plans: readonly NodePlan[],
  secretsExample: string,
  servers?: string,
): Promise<string> {
  const bed = await Testbed.create({ hosts: 1 + plans.length * STARTS_PER_NODE })
  try {
    run('env', [`HOME=${bed.directory}`, 'sh', '-ec', exampleOf('docs/how-to/deploy.md', secretsExample)], PROJECT)
    const deployment = new Deployment(bed)
    const control = bed.host(1)
    assert.equal((await control.run('mount', ['--bind', deployment.dns.resolvConf, '/etc/resolv.conf'])).code, 0)
    await Promise.all(plans.map(plan => deployment.start(plan)))
    const client = control.spawn(process.execPath, [CLIENT], {
      PATH: process.env.PATH,
      COROSYNC_CREDENTIAL_FILE: join(bed.directory, 'secrets/app.json'),
      COROSYNC_SERVERS: servers,
    })
    await until(
      'the lock',
      STEP_MS,
      () => client.stdout || undefined,
      () => client.stderr,
    )
    for (const plan of plans) {
      await deployment.untilReplaceable(plan)
      await deployment.stop(plan)
      await deployment.start(plan)
      await pause(plan.minReadyMs)
    }
    client.child.stdin!.end()
    assert.equal(await client.exited, 0, client.stderr + deployment.logs())
    const { writes, longestMs } = JSON.parse(client.stdout.split('\n')[1]!)

    await Promise.all(plans.map(plan => deployment.stop(plan)))
    await Promise.all(plans.map(plan => deployment.start(plan)))
    for (const { container } of deployment.instances.values()) {
      const { stdout, stderr } = await container.run('corosync-services', 'get', 'replay', 'writes')
      assert.equal(Number(stdout), writes, stderr)
    }
    return `the client kept its lock; ${writes} writes, none failed or lost; the longest took ${longestMs} ms`
  } finally {
    await bed.down()
  }
}
