// Forwards the events that a client receives to the group checker, the trace hash and the story. Input: the events of
// one connection. Must not depend on the kind of client.

import type { CpgAddress, CpgListener, CpgMembershipChange } from '../../engine/services/cpg/types.js'
import { ringText } from '../../engine/totem/types.js'
import type { Session } from '../checker/groups.js'
import type { SimHost } from '../host.js'
import type { WorkloadContext } from './types.js'

/** Creates the listener. `alive` reports whether the client's node incarnation is still running. */
export function sessionListener(
  context: WorkloadContext,
  host: SimHost,
  session: Session,
  alive: () => boolean,
): CpgListener {
  const { groups, hash } = context
  const live = () => {
    if (alive()) return true
    context.fail('B4', host, `program ${session.pid} received a message from a node that has left`)
    return false
  }
  return {
    deliver: (nodeId, pid, buf, off, len) => {
      if (!live()) return
      hash.add(pid ^ Math.imul(session.pid, 31))
      hash.add(len)
      groups.delivered(session, nodeId, pid, buf, off, len)
    },
    deliverPartial: () => context.fail('API', host, 'a partial message was delivered, none was sent'),
    membershipChanged: change => {
      if (!live()) return
      hash.add(session.pid)
      for (const member of change.members) hash.add(member.pid)
      context.tell(host.now, host, () => describeChange(session, change))
      groups.membershipChanged(session, change)
    },
    ringChanged: (ring, members) => {
      if (!live()) return
      hash.add(session.pid ^ members.length)
      context.tell(host.now, host, () => `program ${session.pid} is notified of ring ${ringText(ring)}`)
      groups.ringChanged(session, ring)
    },
  }
}

function describeChange(session: Session, change: CpgMembershipChange): string {
  const list = (addresses: readonly CpgAddress[], sign: string) =>
    addresses.map(({ nodeId, pid, reason }) => ` ${sign}${nodeId}:${pid}${reason === 0 ? '' : `/${reason}`}`).join('')
  const members = list(change.members, '').trim()
  return `program ${session.pid} sees ${session.group} [${members}]${list(change.left, '-')}${list(change.joined, '+')}`
}
