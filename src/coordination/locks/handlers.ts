// The calls of locks and elections (spec: coordination-calls 3), on the lock service of the coordination server.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { CallTable, RunningCall } from '../../connection/call-protocol/session.js'
import { checkAmount, checkBoolean } from '../../connection/core/validation/arguments.js'
import { checkName } from '../../connection/core/validation/values.js'
import { checkTime } from '../../connection/core/validation/wait-options.js'
import {
  CALL_VALUES,
  type CallValue,
  checkCallValue,
  defineCall,
  HANDLE_CHECKS,
  type HandleArguments,
} from '../calls/define.js'
import { longResult } from '../calls/long-results.js'
import { visibleItems } from '../calls/name-access.js'
import { ConnectionShare } from '../calls/share.js'
import { CallStream } from '../calls/streams.js'
import { ServedClaim } from '../claims/handlers.js'
import type { LockOptions } from './api.js'
import type { LockKindCode } from './kind.js'
import { LockKind } from './kind.js'
import { checkedLeaderValue } from './leader-value.js'
import { claimLocks, lockNamesOf } from './lock-set.js'
import { locksOf } from './replica.js'
import type { LockClaim } from './service.js'
import type { OwnLockTicket } from './store.js'

interface Named {
  readonly name: string
}

type Locking = LockOptions & { readonly name: string | readonly string[] }
type Acquiring = Locking & { readonly value?: CallValue }

const NAME = { name: checkName }
const TIMES = { waitMs: checkAmount, ttlMs: checkTime }

class ServedLead extends ServedClaim<LockClaim['request'], OwnLockTicket> {}

async function acquire(kind: LockKindCode, args: Acquiring, { session, signal }: RunningCall): Promise<CallMessage> {
  const { name, ttlMs = 0, shared = false } = args
  const value = args.value === undefined ? undefined : checkedLeaderValue(CALL_VALUES.encode(args.value))
  const locks = locksOf(session.cluster)
  const request = { kind, ttlMs, isShared: shared, value, clientPid: session.peer.pid }
  const held = await claimLocks(locks.service, lockNamesOf('name', name), request, { ...args, signal })
  const served = kind === LockKind.LOCK ? new ServedClaim(locks, held) : new ServedLead(locks, held)
  const validMs = served.promiseMs()
  return { handle: session.add(served), [kind === LockKind.LOCK ? 'fence' : 'term']: held.last.ticket!.fence, validMs }
}

async function list(kind: LockKindCode, { session }: RunningCall): Promise<CallMessage> {
  const { scanTurn } = ConnectionShare.of(session)
  const locks = await locksOf(session.cluster).replica.serve(store => store.list(kind, scanTurn))
  return longResult(session, { locks: visibleItems(session.credential, locks) })
}

export const LOCK_CALLS: CallTable = {
  ...defineCall<Locking>('lock.acquire', {
    required: { name: lockNamesOf },
    optional: { ...TIMES, shared: checkBoolean },
    kind: 'claim',
    run: (args, call) => acquire(LockKind.LOCK, args, call),
  }),
  ...defineCall('lock.list', { run: (_, call) => list(LockKind.LOCK, call) }),
  ...defineCall<Acquiring>('election.campaign', {
    required: NAME,
    optional: { ...TIMES, value: checkCallValue },
    kind: 'claim',
    run: (args, call) => acquire(LockKind.ELECTION, args, call),
  }),
  ...defineCall<HandleArguments & { readonly value: CallValue }>('election.publish', {
    required: { ...HANDLE_CHECKS, value: checkCallValue },
    run({ handle, value }, { session }) {
      const { claim } = session.get(handle, ServedLead)
      return locksOf(session.cluster).service.publish(claim, checkedLeaderValue(CALL_VALUES.encode(value)))
    },
  }),
  ...defineCall('election.list', { run: (_, call) => list(LockKind.ELECTION, call) }),
  ...defineCall<Named>('election.leader', {
    required: NAME,
    run: async ({ name }, { session }) => ({ leader: await locksOf(session.cluster).service.storedLeader(name) }),
  }),
  ...defineCall<Named>('election.observe', {
    required: NAME,
    async run({ name }, { session }) {
      return { handle: session.add(await locksOf(session.cluster).service.follow(name, CallStream.creator(session))) }
    },
  }),
}
