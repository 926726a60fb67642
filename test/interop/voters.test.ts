// Five nodes, of which three hold replicas of the coordination services: `shared_state` in the files of our daemons and
// of C ones.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { allC, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

const LOCK_PROGRAM = fileURLToPath(new URL('../support/coordination/sharing-process.js', import.meta.url))
const COUNT_PROGRAM = fileURLToPath(new URL('../support/replication/voters-process.js', import.meta.url))
const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const CHANGE_MS = 60_000

const KINDS = allC(['ours', 'c', 'c', 'ours', 'c'])

describe(`coordination state replicated on three of five nodes, on ${ringTitle(KINDS)},`, {
  skip: interopSkip(),
}, () => {
  let cluster: ServiceCluster
  const counts = new Map<number, HostProcess>()

  /** Excludes these nodes from the voters in every node's file. */
  const leaveOut = (...nodes: readonly number[]) => {
    for (const node of cluster.nodes) {
      const { configFile } = cluster.host(node)
      const plain = readFileSync(configFile, 'utf8').replaceAll(/^ *shared_state: .*\n/gm, '')
      const text = nodes.reduce(
        (before, left) => before.replace(`nodeid: ${left}\n`, `nodeid: ${left}\n    shared_state: no\n`),
        plain,
      )
      writeFileSync(configFile, text)
    }
  }

  const start = (node: number, ...args: readonly string[]): HostProcess => {
    const host = cluster.host(node)
    const environment = { ...process.env, COROSYNC_SERVICES_SOCKET: join(host.directory, 'services.sock') }
    return host.spawn(process.execPath, args, environment)
  }

  const says = async (program: HostProcess, words: RegExp, from = 0): Promise<void> => {
    const look = () => (words.test(program.stdout.slice(from)) ? true : undefined)
    await until(`${words}`, CHANGE_MS, look, () => `${program.stdout.slice(-500)}\n${program.stderr}`)
  }

  /** Runs a client on that node that acquires the lock, and stops it. */
  const locks = async (node: number): Promise<void> => {
    const program = start(node, LOCK_PROGRAM)
    await says(program, /^has /m)
    program.signal('SIGKILL')
    await program.exited
  }

  const startCount = async (node: number): Promise<void> => {
    const program = start(node, COUNT_PROGRAM)
    counts.set(node, program)
    await says(program, /^ready$/m)
  }

  before(async () => {
    cluster = await ServiceCluster.create(KINDS)
    leaveOut(4, 5)
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.settled()
    for (const node of [1, 2, 3]) await says(start(node, SERVICES, 'serve'), /serves programs at/)
    for (const node of [1, 2, 3]) await startCount(node)
  })
  after(() => cluster?.down())

  it('shows its shared_state settings in the cmap of both the C daemon and our daemon', async () => {
    for (const node of [1, 2]) {
      const { stdout } = await cluster.host(node).run('corosync-cmapctl', ['nodelist.node.'])
      const lines = stdout.split('\n').filter(line => line.includes('shared_state'))
      assert.deepEqual(
        lines,
        [3, 4].map(place => `nodelist.node.${place}.shared_state (str) = no`),
      )
    }
  })

  it('is available to clients on the nodes without a replica', async () => {
    await locks(5)
  })

  it('stays available after the death of both non-replica nodes and of one replica node', async () => {
    for (const node of [4, 5]) await cluster.stop(node, 'SIGKILL')
    await cluster.settled([1, 2, 3])
    await locks(1)
    await cluster.stop(3, 'SIGKILL')
    await locks(2)
    for (const node of [1, 2]) await says(counts.get(node)!, /^voters 1 2 3$/m)
  })

  it('moves to another node when shared_state is changed and reloaded', async () => {
    leaveOut(3, 5)
    cluster.start(4)
    await cluster.settled([1, 2, 4])
    await startCount(4)
    assert.equal((await cluster.host(1).run('corosync-cfgtool', ['-R'])).code, 0)
    for (const node of [1, 2, 4]) await says(counts.get(node)!, /^voters 1 2 4\n(count \d+\n)*$/m)
    await cluster.stop(1, 'SIGKILL')
    await cluster.settled([2, 4])
    const program = counts.get(2)!
    await says(program, /^count /m, program.stdout.length)
  })
})
