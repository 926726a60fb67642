// The guides' commands for the daemon, on three hosts with a daemon and a coordination server each. The hosts
// have no systemd, so the test itself does what a line with `systemctl` asks for.

import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ServiceCluster } from '../support/testbed/service-cluster.js'
import { type CommandResult, type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'
import { codeBySection } from '../support/tools/page-code.js'

const BIN = fileURLToPath(new URL('../../../bin', import.meta.url))
const LIBRARY = new URL('../../exports/index.js', import.meta.url).href
const PAGES = ['operations', 'change-nodes', 'backup']
const NODES = [1, 2, 3]
const START_MS = 30_000

describe('the commands of the guides to operating daemons', { skip: interopSkip(), timeout: 300_000 }, () => {
  const sections = new Map(PAGES.flatMap(page => [...codeBySection(`how-to/${page}.md`, 'sh')]))
  const unused = new Set([...sections.values()].flat())
  const servers = new Map<number, HostProcess>()
  let cluster: ServiceCluster

  const backupsOf = (node: number) => join(cluster.host(node).directory, 'backups')
  const spawn = (node: number, command: string, args: readonly string[]) =>
    cluster.host(node).spawn(command, args, {
      PATH: `${BIN}:${process.env.PATH}`,
      COROSYNC_MAIN_CONFIG_FILE: cluster.host(node).configFile,
    })

  async function systemctl(node: number, verb: string): Promise<void> {
    if (verb !== 'start') assert.equal(await servers.get(node)!.stop(), 0)
    if (verb === 'stop') return
    const server = spawn(node, join(BIN, 'corosync-services'), ['serve'])
    servers.set(node, server)
    const isListening = () => (server.stdout.includes('/run/corosync-services.sock') ? true : undefined)
    await until('the server', START_MS, isListening, () => server.stderr)
  }

  /** Runs a block, and stops at the first line that fails. */
  async function attempt(node: number, block: string | undefined): Promise<CommandResult> {
    assert.ok(block !== undefined, 'the page lacks a block')
    unused.delete(block)
    let result: CommandResult = { code: 0, stdout: '', stderr: '' }
    for (const line of block.split('\n')) {
      const verb = /^systemctl (start|stop|restart) corosync-services$/.exec(line)?.[1]
      if (verb !== undefined) await systemctl(node, verb)
      else {
        assert.doesNotMatch(line, /systemctl/)
        const local = line.replaceAll('/var/backups', backupsOf(node)).replace('services-shop', 'services-testbed')
        const shell = spawn(node, 'sh', ['-c', local])
        result = { code: Number(await shell.exited), stdout: shell.stdout, stderr: shell.stderr }
        if (result.code !== 0) break
      }
    }
    return result
  }

  async function run(node: number, block: string | undefined): Promise<string> {
    const { code, stdout, stderr } = await attempt(node, block)
    assert.equal(code, 0, `${block}\n${stdout}${stderr}\n${servers.get(node)?.stderr}`)
    return stdout
  }

  /** Adds the key, if there is one, and returns all keys. */
  async function orders(node: number, key?: string): Promise<string[]> {
    const code = `const cluster = await (await import('${LIBRARY}')).connect()
      const orders = cluster.map('orders')
      if (process.argv[1]) await orders.set(process.argv[1], 1)
      console.log(JSON.stringify([...(await orders.entries()).keys()]))
      await cluster.close()`
    const client = spawn(node, process.execPath, ['--input-type=module', '-e', code, key ?? ''])
    assert.equal(await client.exited, 0, client.stderr)
    return JSON.parse(client.stdout)
  }

  async function loseDisk(node: number): Promise<void> {
    await servers.get(node)!.stop('SIGKILL')
    const state = join(cluster.host(node).directory, 'var')
    const folders = readdirSync(state).filter(name => name.startsWith('services-'))
    assert.equal(folders.length, 1)
    rmSync(join(state, folders[0]!), { recursive: true })
  }

  before(async () => {
    cluster = await ServiceCluster.form(['ours', 'ours', 'ours'])
    for (const node of NODES) mkdirSync(backupsOf(node))
    await Promise.all(NODES.map(node => systemctl(node, 'start')))
    await orders(1, 'first')
  })
  after(() => cluster?.down())

  it('perform a rolling upgrade without data loss', async () => {
    for (const node of NODES) await run(node, sections.get('Restart a node')?.[0])
    assert.deepEqual(await orders(2), ['first'])
  })

  it('take a backup through the coordination server', async () => {
    assert.match(await run(2, sections.get('Backup')?.[0]), /shop\.backup/)
    assert.equal(statSync(join(backupsOf(2), 'shop.backup')).mode & 0o777, 0o600)
    assert.deepEqual(await orders(3, 'after the backup'), ['first', 'after the backup'])
  })

  it('restore a backup, but refuse to overwrite existing state', async () => {
    const [moveAway, restore, start] = sections.get('Restore')!
    const refused = await attempt(2, restore)
    assert.equal(refused.code, 1)
    assert.match(refused.stderr, /services-testbed-2: it is not empty/)
    for (const node of NODES) await run(node, moveAway)
    await run(2, restore)
    await Promise.all(NODES.map(node => run(node, start)))
    assert.deepEqual(await orders(1, 'restored'), ['first', 'restored'])
  })

  it('replace a node', async () => {
    await loseDisk(1)
    await run(1, sections.get('Replace a node')?.[0])
    assert.deepEqual(await orders(1), ['first', 'restored'])
  })

  it('diagnose a lost majority, and continue after a forced recovery', async () => {
    const [diagnose, force] = sections.get('Loss of a majority')!
    for (const node of [2, 3]) {
      await loseDisk(node)
      await cluster.stop(node, 'SIGKILL')
    }
    await cluster.settled([1])
    const { code, stdout, stderr } = await attempt(1, diagnose)
    assert.equal(code, 2)
    assert.match(stdout + stderr, /nodes 2\D+3/)
    await run(1, force)
    assert.deepEqual(await orders(1, 'alone'), ['first', 'restored', 'alone'])
    for (const node of [2, 3]) cluster.start(node)
    await cluster.settled()
    for (const node of [2, 3]) await run(node, sections.get('Replace a node')?.[0])
    assert.deepEqual(await orders(3), ['first', 'restored', 'alone'])
  })

  it('are all exercised by these tests', () => assert.deepEqual([...unused], []))
})
