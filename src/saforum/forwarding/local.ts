// The functions of the services with replicated state, as this process executes them itself.

import type { ClusterHandle } from '../../connection/core/handle.js'
import * as ckpt from '../ckpt/api.js'
import { reopenCheckpoint } from '../ckpt/session.js'
import { SA_AIS_ERR_TRY_AGAIN, SA_AIS_OK } from '../common/ais.js'
import { chosenCluster, saUseCluster } from '../common/cluster.js'
import { refusedBesideOpenais } from '../common/openais.js'
import * as evt from '../evt/api.js'
import { ownSaProcess } from '../fencing/process.js'
import * as lck from '../lck/api.js'
import * as msg from '../msg/api.js'
import type { SaReply } from '../server-functions/connection.js'

export type SaFunction = (...args: unknown[]) => Promise<SaReply>
export type StatefulApi = typeof ckpt & typeof evt & typeof lck & typeof msg

export const LOCAL_API: Readonly<Record<string, unknown>> = refusedBesideOpenais({ ...ckpt, ...evt, ...lck, ...msg })

/** All sessions of these services run in one place, here or on the server, where one guard sees them all. */
export const FENCED_SERVICES: readonly string[] = ['saCkpt', 'saLck']

export function callLocally(name: string, args: readonly unknown[]): Promise<SaReply> {
  return ((name === 'sa.reopen' ? reopenCheckpoint : LOCAL_API[name]) as SaFunction)(...args)
}

/** Initializes a service on the cluster that `saUseCluster` had chosen at an earlier time. */
export async function initializeLocally(
  service: string,
  chosen: ClusterHandle | undefined,
  args: readonly unknown[],
): Promise<SaReply> {
  const current = chosenCluster()
  saUseCluster(chosen)
  const initializing = callLocally(`${service}Initialize`, args)
  saUseCluster(current)
  const reply = await initializing
  const isSplit = FENCED_SERVICES.includes(service) && ownSaProcess(chosen).sessions.forwarded > 0
  if (reply.rc !== SA_AIS_OK || !isSplit) return reply
  await callLocally(`${service}Finalize`, [reply.ckptHandle ?? reply.lckHandle])
  return { rc: SA_AIS_ERR_TRY_AGAIN, version: reply.version }
}
