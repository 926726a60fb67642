// The connection of an administrative command. In: a target. Out: one server, which is never changed, because such a
// command is not safe to repeat. Of several servers, it prefers one with a majority.

import { setTimeout as pause } from 'node:timers/promises'
import type { ServerAddress } from '../../client/addresses.js'
import type { ClientSettings } from '../../client/settings.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import { ConnectionLostError } from '../../connection/core/errors.js'
import { refuseOldServer } from '../../coordination/server-connection/server-requests.js'
import type { ServedNodeStatus } from '../../node/access/admin-calls.js'
import { SILENT_SECONDS_MAX, unlessFrozen } from './frozen-server.js'
import type { Target } from './target.js'

/** How long a server without a majority waits for a better one. */
const CHOICE_MS = 2000

interface ServerChoice {
  readonly avoided?: readonly number[]
  readonly connectMs?: number
}

export async function targetSettings(target: Target & Pick<ClientSettings, 'token'>): Promise<ClientSettings> {
  // Loading node:tls would delay every command for a daemon.
  const { clientSettingsOf } = await import('../../client/settings.js')
  return clientSettingsOf(target, { servers: '--server', credential: '--credential-file' })
}

/** A node in `avoided` is used only if no other has a majority. */
export async function withServer<Result>(
  settings: ClientSettings,
  work: (server: CallClient) => Promise<Result>,
  { avoided = [], connectMs = SILENT_SECONDS_MAX * 1000 }: ServerChoice = {},
): Promise<Result> {
  const { joinFailures, openCallClient } = await import('../../client/connector.js')
  const { resolveServer } = await import('../../client/addresses.js')
  const clients: CallClient[] = []
  let isChosen = false
  const candidate = async (address: ServerAddress): Promise<CallClient> => {
    const client = openCallClient(address, settings)
    clients.push(client)
    const timer = setTimeout(() => client.close(new ConnectionLostError(`${client.name}: no reply`)), connectMs)
    await client.ready.finally(() => clearTimeout(timer))
    if (clients.length > 1 || settings.servers.length > 1)
      await Promise.any([checkPreferred(client, avoided), client.closed, pause(CHOICE_MS, undefined, { ref: false })])
    if (client.end !== undefined) throw client.end
    return client
  }
  const candidateOfName = async (listed: ServerAddress): Promise<CallClient> => {
    const addresses = await resolveServer(listed)
    return Promise.any(isChosen ? [] : addresses.map(candidate))
  }
  try {
    const server = await Promise.any(settings.servers.map(candidateOfName)).catch((failure: AggregateError) => {
      const errors: readonly Error[] = failure.errors.flatMap(error => error.errors ?? error)
      const reasons = joinFailures(errors)
      throw new ConnectionLostError(`cannot connect: ${reasons}`, { cause: errors[0]?.cause })
    })
    isChosen = true
    for (const client of clients) if (client !== server) client.close()
    return await unlessFrozen(server, work(server))
  } finally {
    for (const client of clients) client.close()
  }
}

/** True if the connection failed for a permission or a certificate, which says nothing about the server's health. */
export function isAccessRefused({ cause }: ConnectionLostError): boolean {
  return /ACCES|CERT|UNABLE_TO_VERIFY/.test((cause as NodeJS.ErrnoException | undefined)?.code ?? '')
}

export async function nodeStatusOf(server: CallClient): Promise<ServedNodeStatus> {
  const status = await server.call<ServedNodeStatus>('node.status')
  refuseOldServer(status.upgrade)
  return status
}

/** It makes no call that needs a majority: a server without one would close the connection. */
async function checkPreferred(server: CallClient, avoided: readonly number[]): Promise<void> {
  const { nodeId, hasMajority } = await nodeStatusOf(server)
  if (!hasMajority || avoided.includes(nodeId)) throw new Error('not preferred')
}

/** A call that changes something. */
export function changeOn<Result>(server: CallClient, call: string, args: object = {}): Promise<Result> {
  return server.call<Result>(call, args).catch(error => {
    if (!(error instanceof ConnectionLostError)) throw error
    throw new ConnectionLostError(`${error.message}; the change may or may not have been applied`)
  })
}
