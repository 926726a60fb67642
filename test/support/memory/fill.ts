// Fills real nodes until they refuse, deletes with a new client, and restarts one. In: shapes, and the memory of each
// node. Out: the peak of their memory, or an error if one has exited.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'corosync-ts/client'
import { replicaBudgetsOf } from '../../../src/connection/core/node-memory.js'
import { PROJECT, run } from '../qemu/guest-image.js'
import { SHAPES, type Shape, type ShapeSite } from './shapes.js'

export interface FillOptions {
  readonly memoryMib: number
  readonly nodes: number
  /** Runs its arguments under a cap, which the node must detect. Without it, the node gets --total-memory. */
  readonly launcher: string | undefined
}

const RING_PORT = '15473'
/** Ends a shape that no limit refuses. */
const ITEMS_MAX = 10_000_000

async function fillWith({ width, count, add }: Shape, site: ShapeSite): Promise<readonly unknown[]> {
  const added: unknown[] = []
  let [next, end] = [0, count ?? ITEMS_MAX]
  const refused = (error: Error & { code?: string }): void => {
    end = 0
    if (error.code !== 'CS_ERR_NO_RESOURCES') throw error
  }
  const work = async (): Promise<void> => {
    while (next < end) await add(site, next++).then(item => added.push(item), refused)
  }
  await Promise.all(Array.from({ length: width }, work))
  assert.ok(added.length < ITEMS_MAX, 'nothing was refused')
  return added
}

function peakMibOf({ pid }: ChildProcess): number {
  return Math.round(Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024)
}

export async function fillNodes(
  shapes: readonly string[],
  { memoryMib, nodes, launcher }: FillOptions,
): Promise<{ readonly counts: readonly number[]; readonly peakMib: number; readonly clientCount: number }> {
  const cwd = mkdtempSync(join(tmpdir(), 'corosync-memory-'))
  const hosts = Array.from({ length: nodes }, (_, i) => `127.0.0.${i + 1}`)
  const [children, servers, clients] = [[] as ChildProcess[], [] as string[], [] as ShapeSite['client'][]]
  let fail: (error: Error) => void
  let log = ''
  const start = async (host: string, i: number): Promise<void> => {
    const words = [process.execPath, join(PROJECT, 'bin/corosync-node'), '--node-id', `${i + 1}`, '--nodes', `${hosts}`]
    words.push(
      '--ring-port',
      RING_PORT,
      '--secrets-dir',
      'secrets/node',
      '--listen',
      `${host}:0`,
      '--state-dir',
      `${i}`,
    )
    const [program, ...args] = launcher ? [launcher, ...words] : [...words, '--total-memory', `${memoryMib}MiB`]
    const child = spawn(program!, args, { cwd })
    children[i] = child
    child.stderr.on('data', text => {
      log = `${log}${text}`.slice(-2000)
    })
    child.on('exit', (code, signal) => child.killed || fail(new Error(`node ${i + 1} exited: ${signal ?? code}`)))
    servers[i] = /clients at (\S+)/.exec(`${await once(child.stdout, 'data')}`)![1]!
  }
  const kill = (child: ChildProcess): unknown => child.kill('SIGKILL') && once(child, 'exit')
  const open = async (): Promise<ShapeSite['client']> => {
    const client = await connect({
      servers,
      credentialFile: join(cwd, 'secrets/app.json'),
      timeoutMs: 120_000,
      log() {},
    })
    clients.push(client)
    return client
  }
  const closeClients = (): Promise<unknown> => Promise.all(clients.splice(0).map(client => client.close()))
  const fill = async (): ReturnType<typeof fillNodes> => {
    run(process.execPath, [join(PROJECT, 'bin/corosync-services'), 'init', 'secrets', '--host', `${hosts}`], cwd)
    await Promise.all(hosts.map(start))
    const large = new Uint8Array(replicaBudgetsOf(memoryMib * 2 ** 20).requestBytes - 1024).fill(1)
    const site = { client: await open(), large, connect: open }
    await site.client.map('first').set('k', 1)
    // A watch that is unreachable stops.
    const items: (readonly unknown[])[] = []
    for (const name of shapes) items.push(await fillWith(SHAPES[name]!, site))
    assert.ok(await (await open()).map('first').delete('k'))
    const clientCount = clients.length
    await closeClients()
    const peakMib = peakMibOf(children[0]!)
    await kill(children[0]!)
    await start(hosts[0]!, 0)
    return {
      clientCount,
      counts: items.map(({ length }) => length),
      peakMib: Math.max(peakMib, ...children.map(peakMibOf)),
    }
  }
  try {
    return await new Promise((resolve, reject) => {
      fail = reject
      fill().then(resolve, reject)
    })
  } catch (cause) {
    throw new Error(`${shapes.join('+')} failed. The nodes have logged:\n${log}`, { cause })
  } finally {
    await Promise.all([...children.map(kill), closeClients()])
    rmSync(cwd, { recursive: true })
  }
}
