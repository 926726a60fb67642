// A test process with an embedded node. Arguments: a configuration file, the name of an engine, and optionally a file
// to record the ring to. It reads JSON requests on standard input, and replies to each with a JSON line. It leaves the
// ring cleanly on SIGTERM or at the end of its input.

import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { type NodeDescription, startNode } from 'corosync-ts'
import { flood, listen, ping, Tracer } from './load.js'
import type { FloodOptions, ListenOptions, TraceOptions } from './peers.js'

type Request =
  | ({ readonly do: 'flood' } & FloodOptions)
  | ({ readonly do: 'listen' } & ListenOptions)
  | { readonly do: 'ping'; readonly group: string; readonly bytes: number; readonly count: number }
  | ({ readonly do: 'trace'; readonly file: string } & TraceOptions)
  | { readonly do: 'ring' | 'quiet' | 'endTrace' | 'memory' | 'metrics' }

/** A corosync.conf, or a description as JSON where the addresses of loopback nodes do not tell which node this is. */
function configuration(path: string): string | NodeDescription {
  return path.endsWith('.json') ? JSON.parse(readFileSync(path, 'utf8')) : path
}

const starting = startNode({
  config: configuration(process.argv[2]!),
  engine: process.argv[3] === 'dgram' ? 'dgram' : 'native',
  ...(process.argv[4] === undefined ? {} : { record: process.argv[4] }),
  // Log to stderr, which a failed test shows.
  log: ({ timeMs, level, subsystem, message }) =>
    console.error(`${new Date(timeMs).toISOString()} ${level} [${subsystem}] ${message}`),
})
let members: readonly number[] = []
let tracer: Tracer | undefined
let leaving = false

async function perform(request: Request): Promise<unknown> {
  // While the node is starting, reply that there is no ring yet.
  if (request.do === 'ring') return members
  const cluster = await starting
  switch (request.do) {
    case 'flood':
      return flood(cluster, request)
    case 'listen':
      return listen(cluster, request)
    case 'ping':
      return ping(cluster, request.group, request.bytes, request.count)
    case 'trace':
      tracer = await Tracer.start(cluster, request.file, request)
      return undefined
    case 'quiet':
      tracer?.quiet()
      return undefined
    case 'endTrace':
      await tracer?.end()
      return undefined
    case 'memory':
      return process.memoryUsage()
    case 'metrics':
      return cluster.health.metrics()
  }
}

async function leave(): Promise<void> {
  if (leaving) return
  leaving = true
  await (await starting).close()
  process.exit(0)
}

process.on('SIGTERM', leave)
createInterface({ input: process.stdin })
  .on('line', line => {
    const { id, ...request } = JSON.parse(line)
    perform(request).then(
      result => console.log(JSON.stringify({ id, result })),
      error => console.log(JSON.stringify({ id, failed: String(error?.stack ?? error) })),
    )
  })
  .on('close', leave)

const cluster = await starting
members = cluster.members
cluster.on('ring', event => {
  members = event.members
})
cluster.on('end', error => {
  if (leaving) return
  console.error(error ?? 'the node ended unasked')
  process.exit(3)
})
