// `npm run example:failover`: three nodes on this machine run the session server of docs/how-to/stateful-failover.md,
// while its client sends steps. The active process is killed, and then the active node. A hot standby takes over each
// time, and no acknowledged step is lost. The optional argument is the port (7000).

import { type ChildProcess, fork } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { requireAddresses } from './loopback.js'

const WAIT_MS = 120_000
const SERVING_MS = 1500

const port = process.argv[2] ?? '7000'
const tell = (text: string): void => console.log(`${(performance.now() / 1000).toFixed(2).padStart(6)} s  ${text}`)
const events = new EventEmitter()
const next = (event: string): Promise<unknown> => once(events, event, { signal: AbortSignal.timeout(WAIT_MS) })
let active = { node: 0, pid: 0 }

function start(program: string, args: readonly string[], onLine: (line: string) => void): ChildProcess {
  const path = fileURLToPath(new URL(`failover/${program}.js`, import.meta.url))
  const child = fork(path, args, { stdio: ['ignore', 'pipe', 'inherit', 'ipc'] })
  createInterface(child.stdout!).on('line', onLine)
  process.on('exit', () => child.kill('SIGKILL'))
  // A program that fails prints the reason.
  return child.on('close', code => code && process.exit(code))
}

await requireAddresses()
const stateDir = mkdtempSync(join(tmpdir(), 'corosync-failover-'))
tell(`Three nodes start a session server on 127.0.0.1:${port}.`)
const nodes = [1, 2, 3].map(node =>
  start('node', [`${node}`, port, stateDir], line => {
    const [, pid] = /process (\d+) is active/.exec(line) ?? []
    if (pid === undefined) return
    active = { node, pid: Number(pid) }
    tell(`Node ${node} is active.`)
    events.emit('active')
  }),
)
// The nodes are killed first, because their listeners were added earlier.
process.on('exit', () => rmSync(stateDir, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))
const client = start('session-client', ['127.0.0.1', port], line => {
  tell(`Client: ${line}`)
  events.emit('reply')
})
await next('reply')
for (const victim of ['server', 'node'] as const) {
  await pause(SERVING_MS)
  tell(victim === 'node' ? `Node ${active.node} is killed.` : `The server on node ${active.node} is killed.`)
  try {
    process.kill(victim === 'node' ? nodes[active.node - 1]!.pid! : active.pid, 'SIGKILL')
  } catch {
    // On an overloaded machine, its lease can expire first.
  }
  await Promise.all([next('active'), next('reply')])
}
await pause(SERVING_MS)
client.kill('SIGINT')
await once(client, 'close')
process.exit()
