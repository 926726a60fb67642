// The access table: what each call needs over the network. A call that is not listed is refused. In: a credential and
// a request. Out: the reason to refuse it.

import { SESSION_SERVICES } from '../../base/service-traits.js'
import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { Credential } from '../../connection/call-protocol/session.js'
import { describeValue } from '../../connection/core/validation/arguments.js'
import { INTERNAL_NAME_PREFIX, mayUseName } from '../../coordination/calls/name-access.js'
import { CREDENTIAL_ROLES } from './credentials.js'

/**
 * `name`, `map`, `queue`, `channel`: that argument must be within the credential's prefix. `service`: that argument
 * must be in SESSION_SERVICES. `own`: the call uses the client's own handles and tickets, or its handler applies the
 * prefix. `cluster`: it concerns all names, so the credential must have no prefix.
 */
type Scope = 'name' | 'map' | 'queue' | 'channel' | 'service' | 'own' | 'cluster'

export interface AccessRule {
  readonly role: Credential['role']
  readonly scope: Scope
  /** An administrator may make this call even if the node cannot confirm that the credential is still valid. */
  readonly worksWithoutMajority?: boolean
}

export type AccessRules = Readonly<Record<string, AccessRule>>

/** Each request for a lock or a job stores its name, and no quota counts that. */
export const NAME_BYTES_MAX = 1024

function allow(role: Credential['role'], scope: Scope, calls: string, more: Partial<AccessRule> = {}): AccessRules {
  return Object.fromEntries(calls.split(' ').map(call => [call, { role, scope, ...more }]))
}

export const ACCESS_RULES: AccessRules = {
  ...allow('read', 'service', 'service.attach service.sync service.heartbeat service.probe service.list'),
  ...allow('read', 'service', 'service.checkPosition'),
  ...allow('read', 'name', 'election.leader election.observe service.holder channel.open'),
  ...allow('read', 'map', 'map.get map.has map.size map.entries map.page map.watch service.entry'),
  ...allow('read', 'queue', 'queue.info queue.counts queue.get queue.deadLetters'),
  ...allow('read', 'channel', 'service.retained'),
  ...allow('read', 'own', 'more next stop channel.subscribe lock.list election.list service.inUse session.list'),
  ...allow('read', 'own', 'node.status node.checkRestart', { worksWithoutMajority: true }),
  ...allow('write', 'service', 'session.open session.resume session.renew session.keepAlive session.close'),
  ...allow('write', 'name', 'lock.request lock.campaign map.mark queue.mark'),
  ...allow('write', 'map', 'map.set map.swap map.delete map.clear map.clearPrefix map.increment map.transaction'),
  ...allow('write', 'queue', 'queue.put queue.request queue.clear queue.forgetDeduplicationIds'),
  ...allow('write', 'queue', 'queue.cancel queue.requeueDeadLetters queue.removeDeadLetters'),
  ...allow('write', 'channel', 'retained.add retained.clear'),
  ...allow('write', 'own', 'lock.renew lock.publish lock.release queue.renew queue.acknowledge queue.release'),
  ...allow('write', 'own', 'channel.publish channel.clear'),
  ...allow('admin', 'own', 'credential.add credential.list credential.revoke'),
  ...allow('admin', 'cluster', 'node.add node.remove cluster.finalizeUpgrade backup.start backup.read session.end'),
  ...allow('admin', 'cluster', 'node.explain node.list node.setAddress cluster.forceRecovery', {
    worksWithoutMajority: true,
  }),
}

/** Undefined if the call is permitted. */
export function reasonToDeny(
  rule: AccessRule | undefined,
  credential: Credential,
  args: CallMessage,
): string | undefined {
  if (rule === undefined) return 'it is available only on a Unix socket'
  const { role, scope } = rule
  if (CREDENTIAL_ROLES.indexOf(credential.role) < CREDENTIAL_ROLES.indexOf(role)) {
    return `it needs the role ${role}, not ${credential.role}`
  }
  if (scope === 'own') return undefined
  if (scope === 'cluster') return credential.prefix === '' ? undefined : 'it needs a credential without a prefix'
  const name = args[scope]
  if (scope === 'service') {
    if (name === undefined || name === null || SESSION_SERVICES.includes(name as string)) return undefined
    return `the service ${describeValue(name)} is not available over the network`
  }
  if (typeof name !== 'string') return `its argument '${scope}' must be text, not ${describeValue(name)}`
  if (Buffer.byteLength(name) > NAME_BYTES_MAX)
    return `over the network, a name may have at most ${NAME_BYTES_MAX} bytes`
  if (mayUseName(credential, name)) return undefined
  if (name.startsWith(INTERNAL_NAME_PREFIX)) return `names that start with '${INTERNAL_NAME_PREFIX}' are internal`
  return `the name ${describeValue(name)} does not start with '${credential.prefix}'`
}
