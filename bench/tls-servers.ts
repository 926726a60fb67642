// Starts three servers on loopback, ours or etcd's, with TLS for clients and encrypted traffic between them. In: a
// folder, and its secrets. Out: addresses and processes, which the caller must stop.

import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { startEtcd, type TlsFiles } from './etcd.js'

export const NODE = fileURLToPath(new URL('../../bin/corosync-node', import.meta.url))
const IDS = [1, 2, 3]

export interface TlsServers {
  readonly processes: readonly ChildProcess[]
  readonly addresses: readonly string[]
  /** Starts the server with that index after it has exited. */
  startAgain(index: number): void
  leader?(): Promise<string>
}

let lastPort = 21_000 + Math.floor(Math.random() * 4000)

interface NodeOptions {
  /** The options of Node.js that preload a module into our nodes, which gets an IPC channel. */
  readonly probe?: readonly string[]
  /** Further options of `corosync-node`. */
  readonly flags?: readonly string[]
}

/** The certificates of our nodes, which etcd uses too. */
export function tlsFiles(folder: string): TlsFiles {
  const file = (name: string): string => join(folder, 'secrets', name)
  return { cert: file('node/server.crt'), key: file('node/server.key'), ca: file('ca.crt') }
}

/** The ring uses `port`, and the node listens for clients at `port + id`. */
export function nodeArguments(
  id: number,
  port: number,
  directory: string,
  folder: string,
  maxLeaseSeconds: number,
): string[] {
  return [
    ...['--node-id', `${id}`, '--nodes', IDS.map(each => `127.0.0.${each}`).join(), '--ring-port', `${port}`],
    ...['--state-dir', join(directory, `${id}`), '--secrets-dir', join(folder, 'secrets', 'node')],
    ...['--listen', `127.0.0.1:${port + id}`, '--max-lease', `${maxLeaseSeconds}`],
  ]
}

/** The secrets are in `secrets` below the folder. Our nodes log to `nodes.log` there. */
export function startTlsServers(
  system: 'ours' | 'etcd',
  folder: string,
  maxLeaseSeconds: number,
  { probe = [], flags = [] }: NodeOptions = {},
): TlsServers {
  lastPort += 100
  const port = lastPort
  const directory = join(folder, `${port}`)
  mkdirSync(directory)
  if (system === 'etcd') return startEtcd(directory, port, tlsFiles(folder))
  const addresses = IDS.map(id => `127.0.0.1:${port + id}`)
  const start = (id: number): ChildProcess => {
    const args = [...nodeArguments(id, port, directory, folder, maxLeaseSeconds), ...flags]
    const log = openSync(join(folder, 'nodes.log'), 'a')
    const channel = probe.length > 0 ? 'ipc' : 'ignore'
    const child = spawn(process.execPath, [...probe, NODE, ...args], { stdio: ['ignore', log, log, channel] })
    closeSync(log)
    return child
  }
  const processes = IDS.map(start)
  return {
    addresses,
    processes,
    startAgain(index) {
      processes[index] = start(IDS[index]!)
    },
  }
}
