// A real Kubernetes control plane on loopback, in a network namespace of its own. It has no scheduler and no kubelet,
// so no pod runs. It needs root, and conda-forge's etcd, kubernetes-server and kubernetes-client on the PATH.

import assert from 'node:assert/strict'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type CommandResult, type Host, Testbed, until } from '../testbed/testbed.js'

export const WAIT_MS = 180_000
const ETCD = 'http://127.0.0.1:2379'

export function requireTools(tools: readonly string[]): void {
  const missing = tools.filter(tool => !process.env.PATH?.split(':').some(folder => existsSync(join(folder, tool))))
  if (missing.length > 0) throw new Error(`not on the PATH: ${missing.join(', ')} (see docs/internals/verification.md)`)
}

export class ControlPlane {
  readonly host: Host
  readonly #bed: Testbed

  static async create(): Promise<ControlPlane> {
    return new ControlPlane(await Testbed.create({ hosts: 1 }))
  }

  private constructor(bed: Testbed) {
    this.#bed = bed
    this.host = bed.host(1)
  }

  get kubectlOptions(): readonly string[] {
    return [`--kubeconfig=${this.path('kubeconfig')}`, `--cache-dir=${this.path('cache')}`]
  }

  path(name: string): string {
    return join(this.#bed.directory, name)
  }

  kubectl(...args: string[]): Promise<CommandResult> {
    return this.host.run('kubectl', [...this.kubectlOptions, ...args], WAIT_MS)
  }

  /** The output of a call that must succeed. */
  async output(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.kubectl(...args)
    assert.equal(code, 0, stderr)
    return stdout
  }

  /** The default namespace warns of pods that are not restricted. */
  async startApiServer(): Promise<void> {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    const token = randomUUID()
    const cluster = { server: 'https://127.0.0.1:6443', 'certificate-authority': this.path('apiserver.crt') }
    const kubeconfig = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      users: [{ name: 'test', user: { token } }],
      clusters: [{ name: 'test', cluster }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    }
    writeFileSync(this.path('kubeconfig'), JSON.stringify(kubeconfig))
    writeFileSync(this.path('accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
    writeFileSync(this.path('tokens.csv'), `${token},test,test,system:masters\n`)
    const urls = [`--listen-client-urls=${ETCD}`, `--advertise-client-urls=${ETCD}`]
    this.host.spawn('etcd', [`--data-dir=${this.path('etcd')}`, ...urls])
    const server = this.host.spawn('kube-apiserver', [
      `--etcd-servers=${ETCD}`,
      '--bind-address=127.0.0.1',
      `--advertise-address=${this.host.address()}`,
      `--cert-dir=${this.#bed.directory}`,
      `--token-auth-file=${this.path('tokens.csv')}`,
      `--service-account-key-file=${this.path('accounts.key')}`,
      `--service-account-signing-key-file=${this.path('accounts.key')}`,
      '--service-account-issuer=test',
    ])
    const restrict = ['label', 'namespace', 'default', 'pod-security.kubernetes.io/warn=restricted']
    const look = async (): Promise<true | undefined> => (await this.kubectl(...restrict)).code === 0 || undefined
    await until('the API server', WAIT_MS, look, () => server.stderr.slice(-2000), 1000)
  }

  startControllers(): void {
    this.host.spawn('kube-controller-manager', [
      `--kubeconfig=${this.path('kubeconfig')}`,
      '--controllers=statefulset,disruption,serviceaccount',
      '--leader-elect=false',
      '--secure-port=0',
    ])
  }

  down(): Promise<void> {
    return this.#bed.down()
  }
}
