// The writes of locks and elections. In: the checked arguments of a call, from this process or from a client of the
// coordination server. Out: a command for the state machine, and its result. Each owner numbers its own requests.

import type { CommandSink } from '../service/store-access.js'
import { clock } from '../time/clock.js'
import { LockKind } from './kind.js'
import type { LockAnswer, LockRequest } from './state.js'
import { acquireCommand, publishCommand, releaseCommand, renewCommand } from './state.js'

type Sink = CommandSink<LockAnswer>

interface Published {
  readonly number: number
  readonly value: Uint8Array
}

export const LOCK_WRITES = {
  'lock.request'(sink: Sink, request: Omit<LockRequest, 'clock'>): Promise<LockAnswer> {
    const { number, kind, name, isShared, mayWait, pid, ttlMs } = request
    return sink.submit(
      acquireCommand({ number, kind, name, isShared, mayWait, pid, ttlMs, clock: clock(sink.service.timers) }),
    )
  },

  'lock.campaign'(sink: Sink, args: Published & Omit<LockRequest, 'clock' | 'kind' | 'isShared'>): Promise<LockAnswer> {
    const request = { ...args, kind: LockKind.ELECTION, isShared: false, clock: clock(sink.service.timers) }
    return sink.submit(acquireCommand(request, args.value))
  },

  'lock.publish'(sink: Sink, { number, value }: Published): Promise<LockAnswer> {
    return sink.submit(publishCommand(number, value))
  },

  'lock.renew'(sink: Sink, { number }: { readonly number: number }): Promise<LockAnswer> {
    return sink.submit(renewCommand(number))
  },

  'lock.release'(sink: Sink, { numbers }: { readonly numbers: readonly number[] }): Promise<LockAnswer> {
    return sink.submit(releaseCommand(numbers, clock(sink.service.timers)))
  },
}
