// The package in an empty project, installed from a git URL as users do: it brings its build and its types, runs three
// nodes, and runs in bundles. It has the same files as the archive of `npm pack`, and passes the linters of packages.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { exampleOf } from '../support/tools/page-examples.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const TSC = join(ROOT, 'node_modules/typescript/bin/tsc')
const INSTALL_MS = 300_000
const TOOLS = ['esbuild@0.28', 'publint@0.3.25', '@arethetypeswrong/cli@0.18.5']
/** Leaves room to grow, but not for the source maps or the bundles that the package leaves out. */
const UNPACKED_BYTES_MAX = 20_000_000

const NODES = `
import { startNode } from 'corosync-ts'
const [port, count] = process.argv.slice(2).map(Number)
const nodes = Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, address: '127.0.0.' + (i + 1) }))
const log = ({ level, message }) => level === 'warning' && console.log(message)
const start = ({ nodeId }) => startNode({ config: { nodeId, nodes, port, token: 5000 }, log })
const clusters = await Promise.all(nodes.map(start))
const formed = cluster => new Promise(resolve => {
  const look = () => cluster.members.length === count && resolve()
  cluster.on('ring', look)
  look()
})
await Promise.all(clusters.map(formed))
console.log('engines', ...clusters.map(cluster => cluster.engine))
await Promise.all(clusters.map(cluster => cluster.close()))
`

const CLIENT = `
const { connect } = require('corosync-ts')
connect({ prefix: 'no-such-daemon' }).catch(error => console.log(error.name, error.message))
`

const REQUIRED = `
for (const name of ['corosync-ts', 'corosync-ts/client', 'corosync-ts/sa', 'corosync-ts/testing']) {
  const required = require(name)
  import(name).then(imported => console.log(Object.keys(imported).every(key => imported[key] === required[key])))
}
`

const TYPED = `
import { type Cluster, startNode } from 'corosync-ts'
export async function start(): Promise<number> {
  const cluster: Cluster = await startNode({ config: 'corosync.conf' })
  cluster.on('ring', event => event.members.length)
  // @ts-expect-error: a node id is a number
  const text: string = cluster.nodeId
  return text.length
}
import { createTestCluster } from 'corosync-ts/testing'
import { SA_AIS_OK } from 'corosync-ts/sa'
import { connect } from 'corosync-ts/client'
export const visits: Promise<number> = connect().then(client => client.map('visits').increment('home'))
export const ok: number = SA_AIS_OK
export const node: Promise<Cluster> = createTestCluster({ nodes: 3 }).then(cluster => cluster.node(1))
`

describe('the package, installed from a git URL', () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-install-'))
  const project = join(folder, 'project')
  const installed = join(project, 'node_modules/corosync-ts')

  async function run(command: string, ...args: string[]): Promise<string> {
    const child = new Child(command, args, { cwd: project })
    const { code } = await child.ended
    assert.equal(code, 0, `${command} ${args.join(' ')}\n${child.stdout}${child.stderr}`)
    return child.stdout
  }
  const write = (name: string, text: string): void => writeFileSync(join(project, name), text)
  const bundle = (from: string, to: string, format: string, ...options: string[]): Promise<string> =>
    run(
      'npx',
      'esbuild',
      from,
      '--bundle',
      '--platform=node',
      `--format=${format}`,
      '--log-level=error',
      `--outfile=${to}`,
      ...options,
    )

  before(
    async () => {
      mkdirSync(project)
      write('package.json', '{ "private": true }')
      write('nodes.mjs', NODES)
      write('client.cjs', CLIENT)
      // The files as they are now, committed or not.
      const repository = join(folder, 'repository')
      await run('git', 'init', '--quiet', repository)
      const git = ['--git-dir', join(repository, '.git'), '--work-tree', ROOT]
      // Tests and benchmarks are not in the package, and would double the compiler's work.
      await run('git', ...git, 'add', '--all', ROOT, ':(top,exclude)test/*.ts', ':(top,exclude)bench')
      const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost']
      await run('git', ...author, ...git, 'commit', '--quiet', '--message=test')
      await run('npm', 'install', '--no-audit', '--no-fund', `git+file://${repository}`, ...TOOLS)
    },
    { timeout: INSTALL_MS },
  )
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('runs three nodes', async () => {
    assert.match(await run('node', 'nodes.mjs', String(await freePort()), '3'), /^engines native native native$/m)
  })

  it('runs a standalone node and its client', async t => {
    const options = { cwd: project, env: { PATH: process.env.PATH, HOME: folder } }
    const node = new Child(join(project, 'node_modules/.bin/corosync-node'), [], options)
    t.after(() => node.stop())
    await node.until(/^ready: /)
    write('first.mjs', exampleOf('docs/how-to/clients.md', 'first'))
    const client = new Child(process.execPath, ['first.mjs'], options)
    await client.ended
    assert.equal(client.stdout + client.stderr, '1\n')
  })

  it('runs a test cluster', async () => {
    write('failover.test.mjs', exampleOf('docs/how-to/test-applications.md', 'first-test'))
    assert.match(await run('node', 'failover.test.mjs'), /pass 1/)
  })

  it('runs a node from within a bundle, and says how to get the native engine there', async () => {
    // Without the condition `module`, a bundler gets the package's own bundles.
    for (const options of [[], ['--conditions=node']]) {
      await bundle('nodes.mjs', 'bundled/nodes.mjs', 'esm', ...options)
      const output = await run('node', 'bundled/nodes.mjs', String(await freePort()), '1')
      assert.match(output, /--external:corosync-ts/)
      assert.match(output, /^engines dgram$/m)
    }
  })

  it('is a client of a daemon from within a bundle in CommonJS', async () => {
    await bundle('client.cjs', 'bundled/client.cjs', 'cjs')
    assert.match(await run('node', 'bundled/client.cjs'), /^ConnectionError .*refused/)
  })

  it('has types for ES modules and CommonJS, without settings that name types', async () => {
    for (const name of ['typed.mts', 'typed.cts']) write(name, TYPED)
    for (const module of ['node16', 'nodenext']) {
      await run(process.execPath, TSC, '--noEmit', '--strict', '--module', module, 'typed.mts', 'typed.cts')
    }
  })

  it('gives `require` the same objects as `import`', async () => {
    write('required.cjs', REQUIRED)
    assert.equal(await run('node', 'required.cjs'), 'true\n'.repeat(4))
  })

  it('runs the programs that it has no bundle of', () => {
    const tools = ['amf', 'blackbox', 'explain', 'keygen', 'notifyd', 'services'].map(name => `corosync-${name}`)
    for (const name of [
      ...tools,
      'ais-keygen',
      'openais-instantiate',
      'cpgbench',
      'cpgverify',
      'evsbench',
      'testcpg',
    ]) {
      const [packaged, built] = [join(project, 'node_modules/.bin'), join(ROOT, 'bin')].map(bin => {
        const { status, stdout, stderr } = spawnSync(join(bin, name), ['-h'], { encoding: 'utf8' })
        return { status, output: stdout + stderr }
      })
      assert.match(packaged!.output, /usage/i)
      assert.deepEqual(packaged, built)
    }
  })

  it('has all sources of the C libraries', async () => {
    const commands = await run('make', '--dry-run', '-C', join(installed, 'c'), 'install', `DESTDIR=${folder}/c`)
    assert.match(commands, /libSaCkpt\.so/)
    for (const name of ['include', 'src', 'generated'])
      await run('diff', '-r', join(ROOT, 'c', name), join(installed, 'c', name))
  })

  it('has no test data', () => assert.ok(!readdirSync(installed).includes('test')))

  it('is small, and refers to no source map that it lacks', () => {
    const files = readdirSync(installed, { recursive: true, encoding: 'utf8' })
      .map(name => join(installed, name))
      .filter(file => statSync(file).isFile())
    const bytes = files.reduce((sum, file) => sum + statSync(file).size, 0)
    assert.ok(bytes < UNPACKED_BYTES_MAX, `${bytes} bytes`)
    const referring = files.filter(file => /^\/\/# sourceMappingURL=/m.test(readFileSync(file, 'utf8')))
    assert.deepEqual(referring, [])
  })

  it('passes publint and attw', async () => {
    await run('tar', '-czf', 'package.tgz', '-C', 'node_modules', '--transform=s/^corosync-ts/package/', 'corosync-ts')
    assert.match(await run('npx', 'publint', '--strict', 'package.tgz'), /All good/)
    assert.match(await run('npx', 'attw', 'package.tgz'), /No problems found/)
  })
})
