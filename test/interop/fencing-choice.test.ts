// Daemons with a model that makes no choice of fencing, and was loaded at feature level 8: in a new cluster,
// and by the previous release.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../src/replication/consensus/feature-rules.js'
import { PREVIOUS_RELEASE, previousBuild, THIS_BUILD } from '../support/releases/release.js'
import { daemonCommand, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const WAIT_MS = 120_000
const HOLD = `COROSYNC_MAX_FEATURE_LEVEL=${V0_5_LEVEL}`
const urlOf = (path: string) => new URL(`../../src/${path}.js`, import.meta.url)
/** `corosync-services --versions` would need a coordination server. */
const PRINT_LEVEL = `import { connect } from '${urlOf('index')}'
import { amfServiceOf } from '${urlOf('failover/agent/manager-service')}'
const cluster = await connect()
await amfServiceOf(cluster).sync()
console.log(amfServiceOf(cluster).replica.level)
await cluster.close()`
const POLL_MS = 500
const SERVICE =
  'startup_timeout = 5000\nservice = s {\nnodes = n1 n2 n3\ncomponent = c {\nrun = /bin/sleep 1000\n}\n}\n'

async function site(t: TestContext) {
  const cluster = await ServiceCluster.create(['ours', 'ours', 'ours'], {
    totem: 'token: 3000\n',
    more: 'amf {\n  mode: enabled\n}',
  })
  t.after(() => cluster.down())
  const model = join(cluster.testbed.directory, 'amf.conf')
  writeFileSync(model, SERVICE)
  const tool = (node: number, name: string, ...words: string[]) =>
    cluster.host(node).run(process.execPath, [join(THIS_BUILD, 'bin', name), ...words], WAIT_MS)
  const amf = (node: number, ...words: string[]) => tool(node, 'corosync-amf', ...words)
  /** Resolves with the first group of the pattern, once the tool prints it. */
  const prints = (pattern: RegExp, ...call: Parameters<typeof tool>) => {
    let last = ''
    const read = async () => {
      const { stdout, stderr } = await tool(...call)
      last = stdout + stderr
      return pattern.exec(stdout)?.at(-1)
    }
    return until(`${pattern}`, WAIT_MS, read, () => `${last}${cluster.log(call[0]).slice(-3000)}`, POLL_MS)
  }
  return {
    cluster,
    model,
    amf,
    prints,
    start(node: number, build = THIS_BUILD, ...variables: string[]) {
      const file = `COROSYNC_AMF_CONFIG_FILE=${model}`
      cluster.start(node, ['env', file, ...variables, process.execPath, join(build, 'bin/corosync')])
    },
    /** The active node, once it is one of these. */
    active: async (from: number, nodes = '123') =>
      Number(await prints(new RegExp(`instance s: active \\S+ on n([${nodes}])`), from, 'corosync-amf')),
    level(node: number, level: number) {
      const run = () => cluster.host(node).run(process.execPath, ['--input-type=module', '-e', PRINT_LEVEL], WAIT_MS)
      let last = ''
      const isReached = async () => {
        const { stdout, stderr } = await run()
        last = stdout + stderr
        return Number(stdout) === level || undefined
      }
      return until(`feature level ${level}`, WAIT_MS, isReached, () => last, POLL_MS)
    },
  }
}

const othersOf = (node: number) => [1, 2, 3].filter(each => each !== node)

describe('a model without a choice of fencing that was loaded at feature level 8', { skip: interopSkip() }, () => {
  it('needs confirm-down in a new cluster, once its third node has moved from the C daemon', async t => {
    const { cluster, start, active, level, amf, prints } = await site(t)
    for (const node of [1, 2]) start(node)
    cluster.start(3, daemonCommand('c'))
    const first = await active(1)
    await level(1, V0_5_LEVEL)
    await cluster.stop(3)
    start(3)
    await level(3, FEATURE_LEVEL)
    await cluster.killHost(first)
    await prints(/"unconfirmed"/, 3, 'corosync-amf', 'status', '--json')
    assert.doesNotMatch((await amf(3)).stdout, /instance s: active/)
    assert.equal((await amf(3, 'confirm-down', `n${first}`)).code, 0)
    await active(3, othersOf(first).join(''))
  })

  it('waits in a new cluster that holds that level too, until fencing = none is loaded', async t => {
    const { cluster, model, start, active, level, amf, prints } = await site(t)
    for (const node of cluster.nodes) start(node, THIS_BUILD, HOLD)
    const first = await active(1)
    const [other] = othersOf(first) as [number]
    assert.match((await amf(1, 'load', model)).stderr, /refused: nodes n1, n2, n3 have no fencing/)
    await cluster.killHost(first)
    await prints(new RegExp(`runs nothing: corosync-amf confirm-down n${first}`), other, 'corosync-amf', 'explain', 's')
    await level(other, V0_5_LEVEL)
    assert.doesNotMatch((await amf(other)).stdout, /instance s: active/)
    writeFileSync(model, `fencing = none\n${SERVICE}`)
    const load = await amf(other, 'load', model)
    assert.equal(load.code, 0, load.stderr)
    await active(other, othersOf(first).join(''))
  })

  it('keeps failing over if the previous release has loaded it, after upgrades under a hold and without', async t => {
    const { cluster, start, active, level, prints } = await site(t)
    for (const node of cluster.nodes) start(node, previousBuild(PREVIOUS_RELEASE))
    await active(1)
    for (const node of cluster.nodes) {
      await cluster.stop(node)
      start(node, THIS_BUILD, HOLD)
      await prints(new RegExp(`node n${node}: ready`), node, 'corosync-amf')
    }
    await Promise.all(cluster.nodes.map(node => cluster.stop(node)))
    for (const node of cluster.nodes) start(node)
    await level(1, FEATURE_LEVEL)
    const first = await active(1)
    await cluster.killHost(first)
    await active(othersOf(first)[0]!, othersOf(first).join(''))
  })
})
