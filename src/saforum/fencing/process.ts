// The state that the lock, checkpoint and AMF sessions of one process share. Each C library has a connection of its
// own, so the coordination server joins connections by their process. In this process, each chosen cluster counts
// separately, except for the active roles.

import { randomUUID } from 'node:crypto'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { OWN_ROLES, ProcessRoles, processRolesOf } from '../../coordination/fencing/process-roles.js'
import { callingClient, type SaClient } from '../common/client.js'
import { chosenCluster } from '../common/cluster.js'
import type { SaSession } from '../common/session.js'
import { ChangeGuard } from './guard.js'
import { LockLedger } from './ledger.js'

export class SaProcess {
  readonly ledger = new LockLedger()
  readonly guard = new ChangeGuard(this.ledger)
  readonly clients = new Set<SaClient>()
  /** The open sessions that run here, and those of both services that a coordination server runs for this process. */
  readonly sessions = { locks: 0, checkpoints: 0, forwarded: 0 }

  readonly roles: ProcessRoles

  /** Without `roles`, it is a client of this coordination server. */
  constructor(roles?: ProcessRoles) {
    this.roles = roles ?? new ProcessRoles(() => this.received().then(() => this.guard.flush()))
  }

  get hasLocalSessions(): boolean {
    return this.sessions.locks + this.sessions.checkpoints > 0
  }

  /** A change that timed out while the server was frozen may still be arriving on another connection than `own`. */
  async received(own?: SaClient): Promise<void> {
    await new Promise(resolve => setImmediate(resolve))
    for (const client of [...this.clients]) if (client !== own) await client.received?.()
  }

  count(service: 'locks' | 'checkpoints', session: SaSession): void {
    this.sessions[service]++
    session.onFinalize(() => {
      this.sessions[service]--
    })
  }
}

const OWN_PROCESS = new FeatureKey<SaProcess>()
const SERVED_PROCESSES = new FeatureKey<Map<string, SaProcess>>()
/** Outlasts each connection to the daemon, so that a lock stays lost after the daemon's restart. */
const DAEMON_CLIENT = new SaProcess(OWN_ROLES)

export function ownSaProcess(chosen: ClusterHandle | undefined): SaProcess {
  return chosen?.context.feature(OWN_PROCESS, () => new SaProcess(processRolesOf(chosen))) ?? DAEMON_CLIENT
}

/** The process for which the running function was called. Valid until the first `await`. */
export function callingProcess(): SaProcess {
  const client = callingClient()
  if (client === undefined) return ownSaProcess(chosenCluster())
  client.exited.throwIfAborted()
  const processes = client.cluster.context.feature(SERVED_PROCESSES, () => new Map<string, SaProcess>())
  // No other connection can claim this name.
  client.processName ??= randomUUID()
  const key = client.pid === 0 ? `named ${client.processName}` : String(client.pid)
  const process = processes.get(key) ?? new SaProcess()
  if (process.clients.has(client)) return process
  processes.set(key, process)
  process.clients.add(client)
  client.flushWrites = () => process.guard.flush()
  client.exited.addEventListener('abort', () => {
    process.clients.delete(client)
    if (process.clients.size === 0) processes.delete(key)
  })
  return process
}
