// Which cluster a running client uses after recoveries, restores and takeovers, on real nodes and disks.

import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type ClusterClient, connect } from '../../../src/client.js'
import { type Cluster, restoreBackup, type StartOptions, startNode } from '../../../src/index.js'
import { makeSecrets } from '../../support/access/secrets.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'

/** Four hosts with the same secrets. A host's node has its number as the id. */
class Hosts {
  readonly folder = newStateFolder('corosync-recoveries-')
  readonly backup = join(this.folder, 'backup')
  readonly nodes = new Map<number, Cluster>()
  readonly refused = new Map<string, string>()
  readonly losses: string[] = []
  config: object = {}
  readonly #secrets = makeSecrets(join(this.folder, 'secrets'))
  readonly #clients: ClusterClient[] = []
  #ports: number[] = []

  static async create(t: TestContext): Promise<Hosts> {
    const hosts = new Hosts()
    for (let i = 0; i < 8; i++) hosts.#ports.push(await freePort())
    t.after(async () => {
      await Promise.all(hosts.#clients.map(client => client.close()))
      await hosts.stop(...hosts.nodes.keys())
      rmSync(hosts.folder, { recursive: true })
    })
    return hosts
  }

  server(host: number): string {
    return `127.0.0.1:${this.#ports[host - 1]}`
  }

  #optionsOf(nodeId: number, list: readonly number[]): StartOptions {
    const stateDir = join(this.folder, `${nodeId}`)
    const nodes = list.map(id => ({ nodeId: id, address: `127.0.0.${id}` }))
    mkdirSync(stateDir, { recursive: true })
    return {
      config: { nodeId, nodes, port: this.#ports[3 + list[0]!]!, ...this.config },
      encryption: { keyFile: this.#secrets.ringKeyFile },
      engine: 'dgram',
      listen: { ...this.#secrets.listen, address: this.server(nodeId), advertise: this.server(nodeId) },
      stateDir,
      log: () => {},
    }
  }

  async start(hosts: readonly number[], list = [1, 2, 3]): Promise<void> {
    await Promise.all(hosts.map(async id => this.nodes.set(id, await startNode(this.#optionsOf(id, list)))))
    if (hosts.length === list.length) await Promise.all(hosts.map(id => this.nodes.get(id)!.ready()))
  }

  async stop(...hosts: number[]): Promise<void> {
    const nodes = hosts.map(id => this.nodes.get(id)!)
    for (const id of hosts) this.nodes.delete(id)
    for (const node of nodes) node.context.departure.handOverMs = 0
    await Promise.all(nodes.map(node => node.close()))
  }

  wipe(...hosts: number[]): void {
    for (const id of hosts) rmSync(join(this.folder, `${id}`), { recursive: true, force: true })
  }

  async restore(list: number[]): Promise<void> {
    this.wipe(...list)
    await restoreBackup(this.backup, this.#optionsOf(list[0]!, list))
    await this.start(list, list)
  }

  /** Resolves when the client has written `n = 1`. */
  async connect(listed: readonly number[], timeoutMs = 60_000): Promise<ClusterClient> {
    const servers = listed.map(host => this.server(host))
    const options = { credentialFile: this.#secrets.app.file, timeoutMs, log: () => {} }
    const client = await connect({ servers, ...options })
    this.#clients.push(client)
    client.on('serverRefused', ({ server, message }) => this.refused.set(server, message))
    client.on('stateLost', ({ service }) => this.losses.push(service)).on('sessionExpired', () => {})
    await client.map('m').set('n', 1)
    return client
  }

  refusal(host: number): Promise<void> {
    return eventually(`a refusal of host ${host}`, () => this.refused.has(this.server(host)))
  }
}

describe('a running client', { concurrency: 3, timeout: 240_000 }, () => {
  it('follows a forced recovery, and refuses the abandoned cluster and a second recovery', async t => {
    const hosts = await Hosts.create(t)
    await hosts.start([1, 2, 3])
    const map = (await hosts.connect([1, 2, 3])).map('m')
    await hosts.stop(1, 2, 3)
    await hosts.start([1])
    await hosts.nodes.get(1)!.forceRecovery()
    await map.set('n', 2)
    assert.deepEqual(hosts.losses, ['maps'])
    await hosts.stop(1)

    const write = map.increment('n')
    await hosts.start([2, 3])
    await hosts.refusal(2)
    assert.match(hosts.refused.get(hosts.server(2))!, /a forced recovery or a restore has superseded/)
    await hosts.stop(2, 3)
    await hosts.start([2])
    await hosts.nodes.get(2)!.forceRecovery()
    await eventually(() => /another cluster/.test(hosts.refused.get(hosts.server(2))!))
    await hosts.stop(2)
    await hosts.start([1])
    assert.equal(await write, 3)
  })

  it('follows two restores of one old backup on the same hosts, and a start with wiped disks', async t => {
    const hosts = await Hosts.create(t)
    await hosts.start([1, 2, 3])
    const map = (await hosts.connect([1, 2, 3])).map('m')
    await hosts.nodes.get(1)!.backup(hosts.backup)
    for (const count of [1, 2]) {
      await map.set('n', 5)
      await hosts.stop(1, 2, 3)
      await hosts.restore([1, 2, 3])
      assert.equal(await map.get('n'), 1)
      await eventually(() => hosts.losses.length === count)
    }
    await hosts.stop(1, 2, 3)
    hosts.wipe(1, 2, 3)
    await hosts.start([1, 2, 3])
    assert.equal(await map.get('n'), undefined)
  })

  it('stays beside a trial restore, follows it when its cluster is gone, and then does not go back', async t => {
    const hosts = await Hosts.create(t)
    await hosts.start([1, 2, 3])
    const client = await hosts.connect([1, 4])
    const map = client.map('m')
    await hosts.nodes.get(1)!.backup(hosts.backup)
    await map.set('n', 2)
    await hosts.restore([4])
    await hosts.stop(1)
    assert.equal(await map.get('n'), 2)
    assert.ok(hosts.refused.has(hosts.server(4)))
    assert.deepEqual(hosts.losses, [])

    await hosts.stop(2, 3)
    assert.equal(await map.get('n'), 1)
    await hosts.stop(4)
    await hosts.start([1, 2, 3])
    await hosts.refusal(1)
    assert.equal(client.server, undefined)
    await hosts.start([4], [4])
  })

  it('names the refused server in the error of a call', async t => {
    const hosts = await Hosts.create(t)
    await hosts.start([1], [1])
    const map = (await hosts.connect([1, 2], 5000)).map('m')
    await hosts.start([2], [2])
    await hosts.stop(1)
    await hosts.refusal(2)
    await assert.rejects(map.get('n'), new RegExp(`${hosts.server(2)}: refused, because it serves another cluster`))
    await hosts.start([1], [1])
  })

  it('continues after each of two nodes has taken over', async t => {
    const hosts = await Hosts.create(t)
    hosts.config = { quorum: { provider: 'corosync_votequorum', two_node: 1, shared_state: 'follow' } }
    await hosts.start([1, 2], [1, 2])
    const map = (await hosts.connect([1, 2])).map('m')
    for (const host of [1, 2]) {
      await hosts.stop(host)
      assert.equal(await map.increment('n'), host + 1)
      await hosts.start([host], [1, 2])
      await hosts.nodes.get(host)!.ready()
    }
    assert.equal(hosts.refused.size, 0)
  })
})
