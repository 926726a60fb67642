// The stored primary component of three nodes with `vsftype: ykd`. Their file has no node list, so they find each other
// by multicast, which needs a testbed. One node can open its files on loopback, without root.

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { PROFILE_FILE, readLabel, readProfile } from '../../../src/coordination/voters/profile-file.js'
import type { Cluster } from '../../../src/index.js'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { DirectoryFiles } from '../../../src/replication/storage/files.js'
import { eventually, until } from '../processes/eventually.js'
import { freePort } from '../processes/free-port.js'
import { type HostProcess, Testbed } from '../testbed/testbed.js'
import { checkContent, type Receipt } from './content.js'
import { assertNothingSetAside, type Nodes, WAIT } from './nodes.js'
import type { PrimaryRequest } from './primary-node.js'
import { nodesOnCopy } from './read-state.js'
import {
  hasLowerLevel,
  loadRelease,
  previousBuild,
  RELEASES,
  type ReleasedVersion,
  releaseHas,
  THIS_BUILD,
} from './release.js'
import { checkSaContent } from './sa-content.js'

const PROGRAM = fileURLToPath(new URL('./primary-node.js', import.meta.url))
const NODES = [1, 2, 3]
const RECEIPT = 'primary/receipt.json'
const OUTSIDE = /outside the primary component .* lacks nodes 2 3/
/** A request waits for two conditions at most. */
const REPLY_MS = 2 * WAIT.waitMs

function writeConfiguration(file: string, nodeId: number, address: string, port: number): string {
  const link = `interface {\nringnumber: 0\nbindnetaddr: ${address}\nmcastaddr: 239.192.1.1\nmcastport: ${port}\n}`
  const totem = `version: 2\ncluster_name: shop\nsecauth: off\ntoken: 10000\nhold: 180\nvsftype: ykd\nnodeid: ${nodeId}`
  writeFileSync(file, `totem {\n${totem}\n${link}\n}\nquorum {\nshared_state: follow\n}\n`)
  return file
}

function assertNothingDamaged(folder: string): void {
  assertNothingSetAside(folder)
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  assert.deepEqual(
    files.filter(file => file.endsWith('.damaged')),
    [],
  )
}

class PrimarySite {
  readonly testbed: Testbed
  /** Has one state directory for each node, named by its id. */
  readonly folder: string
  readonly #running = new Map<number, HostProcess>()

  constructor(testbed: Testbed) {
    this.testbed = testbed
    this.folder = join(testbed.directory, 'primary')
  }

  /** Resolves when all running nodes are ready. */
  async start(nodeIds: readonly number[], build: string, heldLevel?: number): Promise<void> {
    this.spawn(nodeIds, build, heldLevel)
    const members = this.#running.size
    await Promise.all([...this.#running.keys()].map(nodeId => this.call(nodeId, { kind: 'ready', members })))
  }

  spawn(nodeIds: readonly number[], build: string, heldLevel?: number): void {
    for (const nodeId of nodeIds) {
      const host = this.testbed.host(nodeId)
      const stateDir = join(this.folder, `${nodeId}`)
      mkdirSync(stateDir, { recursive: true })
      const config = writeConfiguration(host.configFile, nodeId, host.address(), 5405)
      const env = { ...process.env, COROSYNC_MAX_FEATURE_LEVEL: `${heldLevel ?? ''}` }
      this.#running.set(nodeId, host.spawn(process.execPath, [PROGRAM, build, config, stateDir], env))
    }
  }

  async call<Result>(nodeId: number, request: PrimaryRequest): Promise<Result> {
    const node = this.#running.get(nodeId)!
    const from = node.stdout.length
    node.child.stdin!.write(`${JSON.stringify(request)}\n`)
    const reply = (): string | undefined => {
      assert.ok(node.running, `node ${nodeId} has exited: ${node.stderr}`)
      return /.*\n/.exec(node.stdout.slice(from))?.[0]
    }
    return JSON.parse(await until(`'${request.kind}' on node ${nodeId}`, REPLY_MS, reply, () => node.stderr))
  }

  async stop(nodeId: number): Promise<void> {
    const node = this.#running.get(nodeId)!
    node.child.stdin!.end()
    assert.equal(await node.exited, 0, node.stderr)
    this.#running.delete(nodeId)
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#running.values()].map(node => node.stop('SIGKILL')))
    this.#running.clear()
  }
}

/** Needs root. The last primary is 1, 2, 3 in `primary/killed`, and 3 in `primary/closed`. */
export async function writePrimary(build: string, folder: string, heldLevel?: number): Promise<void> {
  const site = new PrimarySite(await Testbed.create({ hosts: NODES.length }))
  function copy(part: string, nodeId: number): void {
    const filter = (path: string): boolean => !statSync(path).isSocket()
    cpSync(join(site.folder, `${nodeId}`), join(folder, `primary/${part}/${nodeId}`), { recursive: true, filter })
  }
  try {
    await site.start(NODES, build, heldLevel)
    const receipt = await site.call(1, { kind: 'write', name: 'primary' })
    copy('killed', 1)
    for (const nodeId of NODES) await site.stop(nodeId)
    copy('closed', 1)
    copy('closed', 3)
    writeFileSync(join(folder, RECEIPT), JSON.stringify(receipt))
  } finally {
    await site.testbed.down()
  }
}

/**
 * `build` is called when a test starts, and returns the release that opens the files of `writePrimary`.
 * They have the features of `version`.
 */
export function testStoredPrimary(folder: string, build: () => string, version: ReleasedVersion): void {
  async function startAlone(t: TestContext, part: string, nodeId: number): Promise<[Nodes, Cluster, string[]]> {
    const nodes = await nodesOnCopy(t, await loadRelease(build()), folder, { part: `primary/${part}/${nodeId}` })
    const config = writeConfiguration(join(nodes.stateDir, 'conf'), nodeId, '127.0.0.1', await freePort())
    const lines: string[] = []
    const log = ({ message }: { message: string }): void => void lines.push(message)
    return [nodes, await nodes.start(nodeId, [], { config, engine: 'native', logLevel: 'warning', log }), lines]
  }

  async function checkData({ release, stateDir }: Nodes, cluster: Cluster): Promise<void> {
    const receipt: Receipt = JSON.parse(readFileSync(join(folder, RECEIPT), 'utf8'))
    await checkContent(cluster, receipt)
    await checkSaContent(release, cluster, receipt.name)
    assertNothingDamaged(stateDir)
  }

  it('a stored YKD primary component serves again on the node that stopped last, without its peers', async t => {
    const [nodes, cluster] = await startAlone(t, 'closed', 3)
    await nodes.ready()
    await checkData(nodes, cluster)
  })

  if (releaseHas(version, 'historyLabels')) {
    it('a node keeps the stored identity of its disk, the profile of its primary, and the labels of its logs', async t => {
      const identityIn = async (stateDir: string) => {
        const files = readdirSync(stateDir, { recursive: true, encoding: 'utf8' })
        const directory = dirname(join(stateDir, files.find(file => basename(file) === PROFILE_FILE)!))
        const { identities, profiles } = await readProfile(new DirectoryFiles(directory), 3, undefined)
        return {
          identities: identities.map(({ nodeId, salt }) => [nodeId, salt]),
          roots: profiles.map(({ root }) => root),
          label: await readLabel(directory, 'maps'),
        }
      }
      const stored = await identityIn(join(folder, 'primary/closed/3'))
      assert.ok(stored.roots.includes(stored.label!), JSON.stringify(stored))
      const [nodes] = await startAlone(t, 'closed', 3)
      await nodes.ready()
      assert.deepEqual(await identityIn(nodes.stateDir), stored)
    })
  }

  for (const [part, event] of Object.entries({ closed: 'has stopped first', killed: 'was killed with the others' })) {
    it(`a node that ${event} waits for the stored primary component, and has the data after a forced recovery`, async t => {
      const [nodes, cluster, lines] = await startAlone(t, part, 1)
      const isOutside = async () =>
        !(await cluster.serviceStatus()).some(({ isReady }) => isReady) && lines.some(line => OUTSIDE.test(line))
      await eventually('the wait for the primary', isOutside, () => lines.join('\n'))
      await nodes.recover(cluster)
      await checkData(nodes, cluster)
    })
  }
}

/** Needs root. */
export function testPrimaryUpgrade(version: ReleasedVersion): void {
  it(`a primary component of ${version} is upgraded and rolled back one node at a time`, async t => {
    const { level } = RELEASES[version]
    const previous = previousBuild(version)
    const site = new PrimarySite(await Testbed.create({ hosts: NODES.length }))
    t.after(() => site.testbed.down())
    const receipts: Receipt[] = []
    const write = async (nodeId: number): Promise<void> =>
      void receipts.push(await site.call(nodeId, { kind: 'write', name: `write ${receipts.length}` }))
    async function restart(nodeIds: readonly number[], build: string): Promise<void> {
      for (const nodeId of nodeIds) {
        await site.stop(nodeId)
        await site.start([nodeId], build, level)
        await write(nodeId)
      }
    }

    await site.start(NODES, previous)
    await write(1)
    await restart(NODES, THIS_BUILD)
    await site.call(1, { kind: 'level', level })
    await restart([1], previous)
    await restart([1], THIS_BUILD)
    await site.call(1, { kind: 'finalize' })
    for (const nodeId of NODES) await site.call(nodeId, { kind: 'level', level: FEATURE_LEVEL })
    await site.killAll()
    await site.start(NODES, THIS_BUILD)
    for (const receipt of receipts) await site.call(2, { kind: 'check', receipt })
    assertNothingDamaged(site.folder)
  })

  it(`an upgraded primary component keeps its data when a new, busy host that runs ${version} joins`, async t => {
    const previous = previousBuild(version)
    const site = new PrimarySite(await Testbed.create({ hosts: NODES.length }))
    t.after(() => site.testbed.down())
    const count = (nodeId: number, times = 0): Promise<number> => site.call(nodeId, { kind: 'count', times })
    await site.start([2, 3], previous)
    await count(2, 1)
    await site.killAll()
    await site.start([2, 3], THIS_BUILD)
    await site.call(2, { kind: 'level', level: FEATURE_LEVEL })

    site.testbed.host(1).cut()
    site.spawn([1], previous)
    await site.call(1, { kind: 'ready', members: 1 })
    assert.equal(await count(1, 200), 200)
    site.testbed.host(1).heal()
    if (hasLowerLevel(version)) await site.call(1, { kind: 'stopped' })
    await site.call(2, { kind: 'ready', members: 3 })
    assert.equal(await count(2, 1), 2)

    await site.stop(1)
    await site.start([1], THIS_BUILD)
    assert.deepEqual([await count(1), await count(3)], [2, 2])
  })
}
