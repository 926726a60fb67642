// `npm run campaign recipes`: checks the files in examples/containers with the tools that read them. A real Kubernetes
// API server, in a network namespace, validates the manifests; no pod runs. Those of corosync-node are then replayed
// in namespaces. It needs root, and TOOLS on the PATH.

import assert from 'node:assert/strict'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { run } from '../qemu/guest-image.js'
import { type CommandResult, type Host, Testbed, until } from '../testbed/testbed.js'
import { RECIPES } from './container.js'
import { composePlans, statefulSetPlans } from './node-manifests.js'
import { replayNodes } from './node-replay.js'

const TOOLS = ['curl', 'dnsmasq', 'docker-compose', 'etcd', 'kube-apiserver', 'kubectl']
const WAIT_MS = 180_000
const MANIFESTS = join(RECIPES, 'statefulset.yaml')

const missing = TOOLS.filter(tool => !process.env.PATH?.split(':').some(folder => existsSync(join(folder, tool))))
if (missing.length > 0) throw new Error(`not on the PATH: ${missing.join(', ')} (see docs/internals/verification.md)`)

describe('the Containerfile', () => {
  it('passes dockerfile-utils', () => {
    assert.equal(run('npx', ['--yes', 'dockerfile-utils@0.16.3', 'lint', join(RECIPES, 'Containerfile')]).trim(), '')
  })
})

describe('Compose', () => {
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
  const token = randomUUID()
  let testbed: Testbed
  let host: Host

  const path = (name: string): string => join(testbed.directory, name)

  function kubectl(...args: string[]): Promise<CommandResult> {
    const server = ['--server=https://127.0.0.1:6443', `--certificate-authority=${path('apiserver.crt')}`]
    const own = ['--kubeconfig=/dev/null', `--cache-dir=${path('cache')}`, `--token=${token}`]
    return host.run('kubectl', [...server, ...own, ...args], WAIT_MS)
  }

  async function applyEdited(from: string, to: string): Promise<string> {
    writeFileSync(path('edited.yaml'), readFileSync(MANIFESTS, 'utf8').replace(from, to))
    const { code, stderr } = await kubectl(
      'apply',
      '--dry-run=server',
      '--warnings-as-errors',
      '-f',
      path('edited.yaml'),
    )
    assert.equal(code, 1)
    return stderr
  }

  before(async () => {
    testbed = await Testbed.create({ hosts: 1 })
    host = testbed.host(1)
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    writeFileSync(path('accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
    writeFileSync(path('tokens.csv'), `${token},test,test,system:masters\n`)
    const etcd = 'http://127.0.0.1:2379'
    host.spawn('etcd', [
      `--data-dir=${path('etcd')}`,
      `--listen-client-urls=${etcd}`,
      `--advertise-client-urls=${etcd}`,
    ])
    const server = host.spawn('kube-apiserver', [
      `--etcd-servers=${etcd}`,
      '--bind-address=127.0.0.1',
      `--advertise-address=${host.address()}`,
      `--cert-dir=${testbed.directory}`,
      `--token-auth-file=${path('tokens.csv')}`,
      `--service-account-key-file=${path('accounts.key')}`,
      `--service-account-signing-key-file=${path('accounts.key')}`,
      '--service-account-issuer=test',
    ])
    const restrict = ['label', 'namespace', 'default', 'pod-security.kubernetes.io/warn=restricted']
    const look = async (): Promise<true | undefined> => (await kubectl(...restrict)).code === 0 || undefined
    await until('the API server', WAIT_MS, look, () => server.stderr.slice(-2000), 1000)
  })
  after(() => testbed?.down())

  it('refuses a misspelled field, and a pod that is not restricted', async () => {
    assert.match(await applyEdited('podManagementPolicy', 'podManagement'), /unknown field/)
    assert.match(await applyEdited('runAsNonRoot: true', 'runAsNonRoot: false'), /violate PodSecurity/)
  })

  it('accepts the manifests without a warning', async () => {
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
