// `npm run campaign recipes`: checks the files in examples/containers with the tools that read them. A real Kubernetes
// API server, in a network namespace, validates the manifests; no pod runs. Those of corosync-node are then replayed
// in namespaces, without published ports or an enforced memory limit. It needs root, and TOOLS on the PATH.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { run } from '../qemu/guest-image.js'
import { ControlPlane, requireTools } from '../statefulset/control-plane.js'
import type { CommandResult } from '../testbed/testbed.js'
import { RECIPES } from './container.js'
import { composePlans, statefulSetPlans } from './node-manifests.js'
import { replayNodes } from './node-replay.js'

const TOOLS = ['curl', 'dnsmasq', 'docker-compose', 'etcd', 'kube-apiserver', 'kubectl']
const MANIFESTS = join(RECIPES, 'statefulset.yaml')

requireTools(TOOLS)

describe('the Containerfile', () => {
  it('passes `dockerfile-utils lint`', () => {
    assert.equal(run('npx', ['--yes', 'dockerfile-utils@0.16.3', 'lint', join(RECIPES, 'Containerfile')]).trim(), '')
  })
})

describe('Docker Compose', () => {
  for (const name of ['compose.yaml', 'compose.daemon.yaml']) {
    it(`accepts ${name}`, () => {
      const command = ['AUTHKEY=/authkey', 'docker-compose', '-f', join(RECIPES, name), 'config', '--format', 'json']
      const { services }: { services: Record<string, { read_only?: boolean }> } = JSON.parse(run('env', command))
      assert.deepEqual(
        Object.values(services).map(service => service.read_only),
        [true, true, true],
      )
    })
  }

  it('accepts compose.node.yaml, whose nodes serve a client through a rolling update', async t => {
    const command = ['docker-compose', '-f', join(RECIPES, 'compose.node.yaml'), 'config', '--format', 'json']
    const { services } = JSON.parse(run('env', ['NODE_SECRETS=/secrets', ...command]))
    t.diagnostic(await replayNodes(composePlans(services), 'compose-secrets', 'nodes.corosync.internal'))
  })
})

describe('the Kubernetes API server', () => {
  let plane: ControlPlane
  const kubectl = (...args: string[]): Promise<CommandResult> => plane.kubectl(...args)

  async function applyEdited(from: string, to: string): Promise<string> {
    writeFileSync(plane.path('edited.yaml'), readFileSync(MANIFESTS, 'utf8').replace(from, to))
    const { code, stderr } = await kubectl(
      'apply',
      '--dry-run=server',
      '--warnings-as-errors',
      '-f',
      plane.path('edited.yaml'),
    )
    assert.equal(code, 1)
    return stderr
  }

  before(async () => {
    plane = await ControlPlane.create()
    await plane.startApiServer()
  })
  after(() => plane?.down())

  it('rejects an example manifest with a misspelled field, or with a pod that violates PodSecurity', async () => {
    assert.match(await applyEdited('podManagementPolicy', 'podManagement'), /unknown field/)
    assert.match(await applyEdited('runAsNonRoot: true', 'runAsNonRoot: false'), /violate PodSecurity/)
  })

  it('accepts the example manifests without a warning', async () => {
    const { code, stdout, stderr } = await kubectl(
      'apply',
      '--validate=strict',
      '--warnings-as-errors',
      '-f',
      MANIFESTS,
    )
    assert.equal(code, 0, stderr)
    assert.equal(stdout.match(/ created$/gm)?.length, 4)
  })

  it('accepts statefulset.node.yaml, whose nodes serve a client through a rolling update', async t => {
    const strictly = ['--validate=strict', '--warnings-as-errors', '--output=json']
    const { code, stdout, stderr } = await kubectl('apply', ...strictly, '-f', join(RECIPES, 'statefulset.node.yaml'))
    assert.equal(code, 0, stderr)
    t.diagnostic(await replayNodes(statefulSetPlans(JSON.parse(stdout).items), 'kubernetes-secrets'))
  })
})
