// The guard of a supervised command (command-guard.ts). It keeps the wrapper's connection open, and with it the lock,
// until the command is gone. It kills the command when the wrapper exits, the lease ends or the server exits.
// In: the server's path; the connection as descriptor 3; CommandWatch as JSON lines. Out: a line when it is ready.
// With a session, the path is empty and there is no connection: the cluster keeps the lock until the lease ends.

import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { CallClient } from '../../connection/call-protocol/client.js'
import { SYSTEM_HOST } from '../../failover/agent/host/system-host.js'
import { hostClock } from '../../failover/agent/processes/host-clock.js'
import { type FamilyIdentity, ProcessFamily } from '../../failover/agent/processes/process-family.js'
import type { CommandWatch } from './command-guard.js'

const CONNECTION_FD = 3
/** The clock is polled because timers do not count the time for which the host is suspended. */
const CHECK_MS = 100

const path = process.argv[2]
let family: FamilyIdentity | undefined
let leaseEnd = Number.POSITIVE_INFINITY

// A service manager signals all processes of a unit. The command may then need time to shut down.
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2']) process.on(signal, () => {})

const mustKill = new Promise<unknown>(resolve => {
  // Reading the wrapper's connection would consume its replies, so a second one detects the server's exit.
  if (path) new CallClient(path).closed.then(resolve)
  const lines = createInterface(process.stdin).on('close', resolve).on('error', resolve)
  lines.on('line', line => {
    try {
      ;({ family, leaseEnd } = JSON.parse(line) as CommandWatch)
    } catch {
      // A killed wrapper may leave a partial line.
    }
  })
  const check = (): void => {
    if (hostClock() + CHECK_MS >= leaseEnd) resolve(undefined)
  }
  // An immediate runs after pending input, which may extend the lease.
  lines.once('line', () => setInterval(() => setImmediate(check), CHECK_MS))
  process.stdout.on('error', resolve).write('ready\n')
})
mustKill.then(async () => {
  if (family !== undefined) await new ProcessFamily(SYSTEM_HOST, family).kill()
  if (!path) process.exit()
  // Closing is not enough: a stopped wrapper, or a daemon that the command started, may have the descriptor too.
  new Socket({ fd: CONNECTION_FD, readable: false }).on('error', () => process.exit()).end(() => process.exit())
})
