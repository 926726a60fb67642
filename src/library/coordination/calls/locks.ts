// The calls of locks and elections (spec: coordination-calls 3), on the lock service of the coordination server.

import type { CallMessage } from '../../calls/messages.js'
import type { CallTable, RunningCall } from '../../calls/session.js'
import { checkAmount, checkBoolean } from '../../core/arguments.js'
import { checkName } from '../../core/values.js'
import { checkTime } from '../../core/wait-options.js'
import { type LockOptions, lockInfosOf, lockServiceOf } from '../locks/api.js'
import { LockKind, type LockKindCode } from '../locks/state.js'
import { defineCall } from './define.js'
import { longResult } from './long-results.js'
import { ServedClaim } from './ownership.js'
import { ConnectionShare } from './share.js'
import { CallStream } from './streams.js'

interface Named {
  readonly name: string
}

const NAME = { name: checkName }
const TIMES = { waitMs: checkAmount, ttlMs: checkTime }

async function acquire(
  kind: LockKindCode,
  args: Named & LockOptions,
  { session, signal }: RunningCall,
): Promise<CallMessage> {
  const { name, ttlMs = 0, shared = false } = args
  const service = lockServiceOf(session.cluster)
  const claim = await service.claim(
    { kind, name, ttlMs, isShared: shared, clientPid: session.peer.pid },
    { ...args, signal },
  )
  const served = new ServedClaim(service, claim)
  const validMs = served.promiseMs()
  return { handle: session.add(served), [kind === LockKind.LOCK ? 'fence' : 'term']: claim.ticket!.fence, validMs }
}

async function list(kind: LockKindCode, { session }: RunningCall): Promise<CallMessage> {
  const table = await lockServiceOf(session.cluster).replica.sync()
  await ConnectionShare.of(session).turn()
  return longResult(session, { locks: lockInfosOf(table, kind) })
}

export const LOCK_CALLS: CallTable = {
  ...defineCall<Named & LockOptions>('lock.acquire', {
    required: NAME,
    optional: { ...TIMES, shared: checkBoolean },
    kind: 'claim',
    run: (args, call) => acquire(LockKind.LOCK, args, call),
  }),
  ...defineCall('lock.list', { run: (_, call) => list(LockKind.LOCK, call) }),
  ...defineCall<Named & LockOptions>('election.campaign', {
    required: NAME,
    optional: TIMES,
    kind: 'claim',
    run: (args, call) => acquire(LockKind.ELECTION, args, call),
  }),
  ...defineCall('election.list', { run: (_, call) => list(LockKind.ELECTION, call) }),
  ...defineCall<Named>('election.leader', {
    required: NAME,
    run: async ({ name }, { session }) => ({ leader: await lockServiceOf(session.cluster).leader(name) }),
  }),
  ...defineCall<Named>('election.observe', {
    required: NAME,
    async run({ name }, { session }) {
      return { handle: session.add(await lockServiceOf(session.cluster).follow(name, CallStream.creator(session))) }
    },
  }),
}
