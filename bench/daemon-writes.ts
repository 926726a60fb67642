// Compares isolated durable writes through the daemon and its coordination server with those of embedded nodes. Both
// clusters run at once on the same hosts, over udpu, and sync to the same disk. Needs root.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { printed, startServerOn } from '../test/support/saforum/c-programs.js'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'
import type { Host, HostProcess } from '../test/support/testbed/testbed.js'
import { wholeNumber } from './command-line.js'
import {
  CALL_INTERVAL_MS,
  type CalledSystem,
  elapsedMs,
  isolatedCalls,
  keyOf,
  tableOfRounds,
} from './isolated-calls.js'
import { readOptions } from './options.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK } from './store.js'

const EMBEDDED_PORT = 5505
const VALUE = Buffer.alloc(100, 'a')

/** Writes each key of its input, and prints the latency. With the JSON of start options, it embeds a node. */
async function write(options: string | undefined): Promise<void> {
  const { connect, startNode } = await import('corosync-ts')
  const cluster = await (options === undefined ? connect() : startNode(JSON.parse(options)))
  const map = cluster.map('bench', { bytes: true })
  await map.set('first', VALUE)
  console.log('ready')
  for await (const key of createInterface(process.stdin)) console.log(`${await elapsedMs(() => map.set(key, VALUE))}`)
}

async function startWriter(host: Host, ...args: readonly string[]): Promise<HostProcess> {
  const writer = host.spawn(process.execPath, [fileURLToPath(import.meta.url), 'write', ...args])
  await printed(writer, /ready/)
  return writer
}

function systemOf(writers: readonly HostProcess[], servers: readonly HostProcess[] = []): CalledSystem {
  return {
    pids: [...writers, ...servers].map(each => each.pid()),
    async call(number) {
      const writer = writers[number % writers.length]!
      writer.child.stdin!.write(`${keyOf(number)}\n`)
      const output = await Promise.race([once(writer.child.stdout!, 'data'), writer.exited])
      if (!Array.isArray(output)) throw new Error(`a writer has exited: ${writer.stderr}`)
      return Number(output[0])
    },
  }
}

async function startSystems(hosts: readonly Host[], folder: string): Promise<CalledSystem[]> {
  const servers = await Promise.all(
    hosts.map((host, i) => startServerOn(host, '--state-dir', join(folder, `server${i}`))),
  )
  const clients = await Promise.all(hosts.map(host => startWriter(host)))
  const nodes = hosts.map((host, i) => ({ nodeId: i + 1, address: host.address() }))
  const embed = (host: Host, i: number): Promise<HostProcess> => {
    const config = { nodeId: i + 1, port: EMBEDDED_PORT, nodes }
    return startWriter(host, JSON.stringify({ config, encryption: false, stateDir: mkdtempSync(join(folder, 'node')) }))
  }
  const embedded = await Promise.all(hosts.map(embed))
  return [systemOf(clients, [...servers, ...hosts.map(({ daemon }) => daemon!)]), systemOf(embedded)]
}

async function measure(): Promise<void> {
  const options = readOptions({
    nodes: { type: 'string', default: '3' },
    calls: { type: 'string', default: '300' },
    /** The seconds between the start and the load. */
    idle: { type: 'string', default: '20' },
    directory: { type: 'string', default: DISK },
    write: { type: 'boolean', default: false },
  })
  const [calls, idleSeconds] = [wholeNumber('calls', options.calls, 1), wholeNumber('idle', options.idle, 0)]
  checkDirectory(options.directory)
  await expectQuiet(options.write)
  const cluster = await ServiceCluster.form(Array(wholeNumber('nodes', options.nodes, 1)).fill('ours'), { totem: '' })
  const folder = mkdtempSync(join(options.directory, 'corosync-daemon-writes-'))
  try {
    const [systems] = await Promise.all([startSystems(cluster.testbed.hosts, folder), sleep(idleSeconds * 1000)])
    const table = tableOfRounds(['daemon and server', 'embedded'], [await isolatedCalls('write', systems, calls)])
    const method = `${calls} writes, one every ${CALL_INTERVAL_MS} ms, from ${idleSeconds} s after the start`
    console.log(`${method}\n\n${table}`)
    if (options.write) recordTable('daemon-writes', method, table)
  } finally {
    await cluster.down()
    rmSync(folder, { recursive: true, force: true })
  }
}

if (process.argv[2] === 'write') await write(process.argv[3])
else await measure()
