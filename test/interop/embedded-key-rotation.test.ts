// Embedded nodes change their key by rolling restarts, on loopback addresses.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type Cluster, type EncryptionOptions, joinCluster, startNode } from '../../src/index.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const WAIT_MS = 20_000
const ALL = [1, 2, 3]

/** Starts three nodes at step 0, with only the old key. Node 2 has key files and the native engine. */
async function startCluster(t: TestContext) {
  const [stateDir, port] = [mkdtempSync(join(tmpdir(), 'corosync-keys-')), await freePort()]
  const [key, nextKey] = [randomBytes(128), randomBytes(128)]
  const [keyFile, nextKeyFile] = [join(stateDir, 'old'), join(stateDir, 'new')]
  writeFileSync(keyFile, key, { mode: 0o600 })
  writeFileSync(nextKeyFile, nextKey, { mode: 0o600 })
  const given: EncryptionOptions[] = [{ key }, { key, nextKey }, { key: nextKey }]
  const files: EncryptionOptions[] = [{ keyFile }, { keyFile, nextKeyFile }, { keyFile: nextKeyFile }]
  const nodes = ALL.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
  const running = new Map<number, Cluster>()
  const logs: string[] = []
  t.after(async () => {
    await Promise.all([...running.values()].map(node => node.close()))
    rmSync(stateDir, { recursive: true })
  })
  /** Nodes above 3 use `joinCluster`. */
  const restart = async (nodeId: number, step: number, waitMs = WAIT_MS): Promise<Cluster> => {
    await running.get(nodeId)?.close()
    logs[nodeId] = ''
    const log = ({ message }: { message: string }): void => {
      logs[nodeId] += `${message}\n`
    }
    const engine: 'native' | 'dgram' = nodeId === 2 ? 'native' : 'dgram'
    const options = { engine, stateDir, log, encryption: (nodeId === 2 ? files : given)[step]! }
    const node = ALL.includes(nodeId)
      ? await startNode({ ...options, config: { nodeId, nodes, port, token: 1000 } })
      : await joinCluster({ ...options, member: '127.0.0.1', port, nodeId, address: `127.0.0.${nodeId}`, waitMs })
    running.set(nodeId, node)
    return node
  }
  let count = 0
  const roll = async (nodeId: number, step: number): Promise<void> => {
    const node = await restart(nodeId, step)
    await node.ready({ waitMs: WAIT_MS })
    assert.equal(await node.map('counts').increment('restarts'), ++count)
  }
  const logged = (nodeId: number, line: RegExp) =>
    until(`${line}`, WAIT_MS, () => line.test(logs[nodeId]!) || undefined)
  await Promise.all(ALL.map(async nodeId => (await restart(nodeId, 0)).ready({ waitMs: WAIT_MS })))
  return { running, restart, roll, logged }
}

describe('embedded nodes that rotate their encryption key by rolling restarts', {
  skip: interopSkip(),
  concurrency: true,
}, () => {
  it('lose only the restarting node from the ring, and then refuse the old key', async t => {
    const { running, restart, roll, logged } = await startCluster(t)
    for (const nodeId of ALL) await roll(nodeId, 1)
    const rings: (readonly number[])[] = []
    running.get(1)!.on('ring', ({ members }) => rings.push(members))
    await roll(3, 2)
    assert.ok(rings.length > 0 && rings.every(members => members.includes(2)))
    await roll(2, 2)
    // Node 1 restarts with unchanged options, although no peer has the old key any more.
    await roll(1, 1)
    await roll(4, 2)
    await roll(1, 2)
    await roll(5, 1)
    await assert.rejects(restart(6, 0, 300), /no reply.*with the same key/)
    const stale = await restart(5, 0)
    await logged(1, /Digest does not match.*from=127\.0\.0\.5.*suppressed/)
    assert.deepEqual(stale.members, [5])
  })

  it('keep a majority and log the cause if one node has not been given the new key', async t => {
    const { restart, roll, logged } = await startCluster(t)
    await roll(2, 1)
    const early = await restart(3, 2)
    await until('a ring of nodes 2 and 3', WAIT_MS, () => `${early.members}` === '2,3' || undefined)
    await early.map('counts').set('early', 1)
    await assert.rejects(early.ready({ waitMs: 300 }), /node 1 must store the state/)
    await logged(2, /Switching to the next key, because node 3 uses it.*nodes without it drop out/)
    for (const nodeId of [1, 3]) await logged(nodeId, /restart the node that has only the old key/)
    await roll(1, 2)
  })
})
