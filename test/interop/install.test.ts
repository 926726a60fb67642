// The package in an empty project, installed from a git URL as users do: it brings its build and its types, runs three
// nodes, and runs in bundles. It has the same files as the archive of `npm pack`, and passes the linters of packages.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { bytesIn, filesIn, newProject } from '../support/packages/project.js'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { exampleOf } from '../support/tools/page-examples.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const TSC = join(ROOT, 'node_modules/typescript/bin/tsc')
const INSTALL_MS = 300_000
const TOOLS = ['esbuild@0.28', 'jest@30', 'publint@0.3.25', '@arethetypeswrong/cli@0.18.5']
const UNPACKED_BYTES_MAX = 16_000_000
const CLIENT_BYTES_MAX = 1_000_000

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

const JEST = `
const { ClosedError } = require('corosync-ts')
test('a test cluster throws the errors of every entry point', async () => {
  expect(require('corosync-ts/client').ClosedError).toBe(ClosedError)
  expect(require('corosync-ts/sa').SA_AIS_OK).toBe(1)
  const cluster = await require('corosync-ts/testing').createTestCluster({ nodes: 1 })
  const node = cluster.node(1)
  expect(await cluster.advanceUntil(node.map('m').increment('k'))).toBe(1)
  await cluster.advanceUntil(node.close())
  await expect(async () => node.map('m').get('k')).rejects.toBeInstanceOf(ClosedError)
  await cluster.close()
}, ${INSTALL_MS})
`

/** A function that blocks under a lock for longer than the lease, and resolves with true if it has kept the lock. */
const BLOCKING = `async ({ connect }) => {
  const client = await connect({ leaseMs: 2000 })
  const lock = await client.lock('blocking')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100)
  const { isHeld } = lock
  await client.close()
  return isHeld
}`

const TYPED_CLIENT = `
import { connect } from 'corosync-ts-client'
export const visits: Promise<number> = connect().then(client => client.map('visits').increment('home'))
// @ts-expect-error: a lease is a number
connect({ leaseMs: 'long' })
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

describe('the npm package, installed from a git URL,', () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-install-'))
  const project = join(folder, 'project')
  const installed = join(project, 'node_modules/corosync-ts')

  const { write, run, install } = newProject(project)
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
      await install(`git+file://${repository}`, ...TOOLS)
    },
    { timeout: INSTALL_MS },
  )
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('runs a cluster of three nodes', async () => {
    assert.match(await run('node', 'nodes.mjs', String(await freePort()), '3'), /^engines native native native$/m)
  })

  /** Starts a new standalone node, and returns a function that runs a client program and returns its output. */
  async function standaloneNode(t: TestContext) {
    const options = { cwd: project, env: { PATH: process.env.PATH, HOME: mkdtempSync(join(folder, 'h')) } }
    const node = new Child(join(project, 'node_modules/.bin/corosync-node'), [], options)
    t.after(() => node.stop())
    await node.until(/^ready: /)
    return async (...args: string[]): Promise<string> => {
      const client = new Child(process.execPath, args, options)
      await client.ended
      return client.stdout + client.stderr
    }
  }

  async function passesLinters(archive: string): Promise<void> {
    assert.match(await run('npx', 'publint', '--strict', archive), /All good/)
    assert.match(await run('npx', 'attw', archive), /No problems found/)
  }

  it('runs a standalone node and its client', async t => {
    const outputOf = await standaloneNode(t)
    write('first.mjs', exampleOf('docs/how-to/clients.md', 'first'))
    assert.equal(await outputOf('first.mjs'), '1\n')
    write('readme.mjs', exampleOf('README.md', 'client'))
    assert.equal(await outputOf('readme.mjs'), 'hello\n')
  })

  it('works with the separate client package, which is small, typed and has no dependencies', async t => {
    const archive = (await run(process.execPath, join(ROOT, 'scripts/package-client.mjs'), folder)).trim()
    const client = newProject(join(folder, 'client'))
    await client.install('--offline', archive)
    const modules = join(folder, 'client/node_modules')
    assert.deepEqual(readdirSync(modules), ['.package-lock.json', 'corosync-ts-client'])
    assert.ok(bytesIn(modules) < CLIENT_BYTES_MAX, `${bytesIn(modules)} bytes`)

    const outputOf = await standaloneNode(t)
    client.write('first.mjs', exampleOf('packaging/client/README.md', 'first'))
    assert.equal(await outputOf('../client/first.mjs'), '1\n')
    client.write('blocking.cjs', `(${BLOCKING})(require('corosync-ts-client')).then(console.log)`)
    assert.equal(await outputOf('../client/blocking.cjs'), 'true\n')
    assert.equal(
      await client.run('node', '-p', "Object.keys(require('corosync-ts-client'))"),
      await run('node', '-p', "Object.keys(require('corosync-ts/client'))"),
    )

    const typed = ['typed.mts', 'typed.cts']
    for (const name of typed) client.write(name, TYPED_CLIENT)
    const options = ['--noEmit', '--strict', '--module', 'node16', '--typeRoots', join(ROOT, 'node_modules/@types')]
    await client.run(process.execPath, TSC, ...options, ...typed)
    await passesLinters(archive)
  })

  it('has the same code as the checkout, and the same files as the archive that benchmarks install', async () => {
    const tested = () =>
      ['src', 'test', 'exports'].flatMap(name => filesIn(join(ROOT, 'dist', name))).map(file => statSync(file).mtimeMs)
    const earlier = tested()
    const bench = join(folder, 'bench')
    const { installBenchProject } = await import(join(ROOT, 'scripts/bench-project.mjs'))
    installBenchProject(bench)
    assert.deepEqual(tested(), earlier)
    const measured = realpathSync(join(bench, 'node_modules/corosync-ts'))
    assert.equal(realpathSync(join(bench, 'bin')), join(measured, 'bin'))
    const resolved = createRequire(realpathSync(join(bench, 'dist/bench/start.js'))).resolve('corosync-ts')
    assert.equal(resolved, join(measured, 'dist/exports/index.cjs'))
    // The compiler may order the members of an inferred type differently.
    await run('diff', '-rq', '--exclude=types', measured, installed)
    for (const name of ['bin', 'dist/exports']) await run('diff', '-rq', join(ROOT, name), join(installed, name))
  })

  it('runs in Jest', async () => {
    write('cluster.test.js', JEST)
    const report = await run('npx', 'jest', '--json', `--cacheDirectory=${folder}/jest`, 'cluster.test.js')
    assert.equal(JSON.parse(report).numPassedTests, 1)
  })

  it('keeps the lock of a blocked network client in Jest', async t => {
    const outputOf = await standaloneNode(t)
    const result = `(${BLOCKING})(require('corosync-ts/client'))`
    write('blocking.test.js', `test('blocking', () => expect(${result}).resolves.toBe(true), ${INSTALL_MS})`)
    const jest = ['node_modules/jest/bin/jest.js', '--detectOpenHandles', `--cacheDirectory=${folder}/jest`]
    const report = await outputOf(...jest, 'blocking.test.js')
    assert.match(report, /Tests: +1 passed/)
    assert.doesNotMatch(report, /open handle/)
  })

  it('runs the simulator, with its worker processes and its timeline', async () => {
    const sim = join(installed, 'bin/corosync-sim')
    await run(sim, 'run', '--seeds', '1..2', '--jobs', '2')
    await run(sim, 'replay', '1', '--html', 'timeline.html')
    assert.match(readFileSync(join(project, 'timeline.html'), 'utf8'), /addEventListener/)
  })

  it('runs a test cluster', async () => {
    write('failover.test.mjs', exampleOf('docs/how-to/test-applications.md', 'first-test'))
    assert.match(await run('node', 'failover.test.mjs'), /pass 1/)
  })

  it('runs a node from a JavaScript bundle, and explains how to enable the native engine in a bundle', async () => {
    // With and without the condition `module`.
    for (const options of [[], ['--conditions=node']]) {
      await bundle('nodes.mjs', 'bundled/nodes.mjs', 'esm', ...options)
      const output = await run('node', 'bundled/nodes.mjs', String(await freePort()), '1')
      assert.match(output, /--external:corosync-ts/)
      assert.match(output, /^engines dgram$/m)
    }
  })

  it('runs the daemon client from a CommonJS bundle, where it reports that no daemon is reachable', async () => {
    await bundle('client.cjs', 'bundled/client.cjs', 'cjs')
    assert.match(await run('node', 'bundled/client.cjs'), /^ConnectionError .*refused/)
  })

  it('has type declarations for ES modules and CommonJS that need no `types` setting', async () => {
    for (const name of ['typed.mts', 'typed.cts']) write(name, TYPED)
    for (const module of ['node16', 'nodenext']) {
      await run(process.execPath, TSC, '--noEmit', '--strict', '--module', module, 'typed.mts', 'typed.cts')
    }
  })

  it('gives `require` the same objects as `import`', async () => {
    write('required.cjs', REQUIRED)
    for (const options of [[], ['--conditions=module']])
      assert.equal(await run('node', ...options, 'required.cjs'), 'true\n'.repeat(4))
  })

  it('runs every command-line program', () => {
    for (const name of Object.keys(JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).bin)) {
      const [packaged, built] = [join(project, 'node_modules/.bin'), join(ROOT, 'bin')].map(bin => {
        const { status, stdout, stderr } = spawnSync(join(bin, name), ['-h'], { encoding: 'utf8' })
        return { status, output: stdout + stderr }
      })
      assert.match(packaged!.output, /usage|^options:/im)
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
    const bytes = bytesIn(installed)
    assert.ok(bytes < UNPACKED_BYTES_MAX, `${bytes} bytes`)
    const referring = filesIn(installed).filter(file => /^\/\/# sourceMappingURL=/m.test(readFileSync(file, 'utf8')))
    assert.deepEqual(referring, [])
  })

  it('passes publint and attw', async () => {
    await run('tar', '-czf', 'package.tgz', '-C', 'node_modules', '--transform=s/^corosync-ts/package/', 'corosync-ts')
    await passesLinters('package.tgz')
  })
})
