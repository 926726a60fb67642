// Finds servers that accept a cluster's credentials, but serve another history, as lost hosts do that boot after a
// forced recovery. A new process cannot tell them from the real cluster. In: connections. Out: a reason, or a refusal.

import { relationOf } from '../../client/own-history.js'
import type { ClientSettings } from '../../client/settings.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import { CALLS_PORT } from '../../connection/call-protocol/network.js'
import type { ServedHistory } from '../../connection/call-protocol/served-history.js'
import { withServer } from './admin-connection.js'
import { servicesFailure } from './options.js'

/** A host that is down or filtered delays the command by this much. */
const PROBE_MS = 2000
const REMEDY = 'stop the node there, and set its state aside with corosync-node --set-aside --force'

/** Undefined if all serve one history. `histories` has them by server. */
export function secondClusterIn(histories: ReadonlyMap<string, ServedHistory>): string | undefined {
  const pairs = [...histories].flatMap(([name, own]) =>
    Array.from(histories, ([other, { services }]) => ({ name, other, relation: relationOf(own.services, services) })),
  )
  const abandoned = pairs.find(({ relation }) => relation === 'superseded')
  if (abandoned !== undefined) {
    const { name, other } = abandoned
    const advice = `If ${name} is only a trial, remove it from the servers. If ${other} is abandoned, ${REMEDY}`
    return `${name} serves a recovered or restored copy of the cluster of ${other}. ${advice}`
  }
  const pair = pairs.find(({ relation }) => relation === 'unrelated')
  return pair && `${pair.name} and ${pair.other} serve different clusters: stop one, or remove it from the servers`
}

/** Throws if a host that is to be admitted serves another cluster, because it is about to enter credential files. */
export async function refuseSecondCluster(host: string, server: CallClient, settings: ClientSettings): Promise<void> {
  const { history, socket } = server
  if (history === undefined || settings.servers[0]?.kind !== 'tls') return
  const port = socket.remotePort ?? CALLS_PORT
  const servers = [{ kind: 'tls', host, port, text: host } as const]
  const read = async (other: CallClient): Promise<ServedHistory | undefined> => other.history
  const found = await withServer({ ...settings, servers }, read, { connectMs: PROBE_MS }).catch(() => undefined)
  const relation = found === undefined ? 'same' : relationOf(history.services, found.services)
  if (relation === 'same') return
  const reason =
    relation === 'successor'
      ? `${host} serves a recovered or restored copy of this cluster. If that is the real one, use --server ${host}`
      : `${host} serves another cluster, which accepts this cluster's credentials. If that is abandoned, ${REMEDY}`
  throw servicesFailure(`the node list was not changed: ${reason}`)
}
