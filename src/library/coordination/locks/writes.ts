// The writes of locks and elections. In: the checked arguments of a call, from this process or from a client of the
// coordination server. Out: a command for the state machine, and its result. Each owner numbers its own requests.

import { clock } from '../common/clock.js'
import type { CommandSink } from '../common/store-access.js'
import type { LockAnswer, LockRequest } from './state.js'
import { acquireCommand, releaseCommand, renewCommand } from './state.js'

type Sink = CommandSink<LockAnswer>

export const LOCK_WRITES = {
  'lock.request'(sink: Sink, request: Omit<LockRequest, 'clock'>): Promise<LockAnswer> {
    const { number, kind, name, isShared, mayWait, pid, ttlMs } = request
    return sink.submit(
      acquireCommand({ number, kind, name, isShared, mayWait, pid, ttlMs, clock: clock(sink.service.timers) }),
    )
  },

  'lock.renew'(sink: Sink, { number }: { readonly number: number }): Promise<LockAnswer> {
    return sink.submit(renewCommand(number))
  },

  'lock.release'(sink: Sink, { numbers }: { readonly numbers: readonly number[] }): Promise<LockAnswer> {
    return sink.submit(releaseCommand(numbers, clock(sink.service.timers)))
  },
}
