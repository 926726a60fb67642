// Builds the handlers of calls from their argument checks. In: the arguments of a request. Out: a TypeError that names
// a missing, unknown or invalid argument, or a call of the function within the connection's share of the server.

import { SESSION_SERVICES } from '../../base/service-traits.js'
import type { CallHandler, CallTable, RunningCall } from '../../connection/call-protocol/session.js'
import { ArgumentError, checkWhole, wrongArgument } from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks } from '../../connection/core/validation/options.js'
import { checkName, type ValueFormat } from '../../connection/core/validation/values.js'
import { CallScheduler } from './call-scheduler.js'

export type CallValue = Uint8Array | string

export interface HandleArguments {
  readonly handle: number
}

export interface CallDefinition<Args> {
  readonly required?: Partial<OptionChecks<Args>>
  readonly optional?: Partial<OptionChecks<Args>>
  /**
   * `claim`: may wait indefinitely, unless `waitMs` is 0. `urgent`: submits no command, and is never delayed.
   * `heartbeat`: overtakes all waiting calls, unless it is numbered as a write.
   */
  readonly kind?: 'claim' | 'urgent' | 'heartbeat'
  readonly run: (args: Args, call: RunningCall) => unknown
}

/** The service of a call, by its name or the first part of it. Other calls name theirs, or have none. */
const SERVICES: Readonly<Record<string, string>> = {
  lock: 'locks',
  election: 'locks',
  'service.holder': 'locks',
  map: 'maps',
  'service.entry': 'maps',
  queue: 'queues',
  job: 'queues',
  channel: 'events',
  retained: 'events',
  'service.retained': 'events',
}

export const HANDLE_CHECKS = {
  handle: (name: string, value: unknown): void => checkWhole(name, value, 0, Number.MAX_SAFE_INTEGER),
}

/** Nothing is copied: commands copy the bytes of requests, and stored values never change. */
export const CALL_VALUES: ValueFormat<CallValue> = {
  encode(value) {
    checkCallValue('value', value)
    return typeof value === 'string' ? Buffer.from(value) : value
  },
  decode: bytes => bytes,
}

export function checkCallValue(name: string, value: unknown): void {
  if (typeof value === 'string') checkName(name, value)
  else if (!(value instanceof Uint8Array)) throw wrongArgument(name, 'a byte string or text', value)
}

export function checkCallBytes(name: string, value: unknown): void {
  if (!(value instanceof Uint8Array)) throw wrongArgument(name, 'a byte string', value)
}

/** Returns a table with one call. An argument that is null counts as absent. */
export function defineCall<Args>(
  name: string,
  { required = {}, optional, kind, run }: CallDefinition<Args>,
): CallTable {
  const checks = { ...required, ...optional } as OptionChecks<Record<string, unknown>>
  const ownService = SERVICES[name] ?? SERVICES[name.split('.')[0]!]
  const handler: CallHandler = (args, call) => {
    checkOptions(args, checks, name, STRICT)
    for (const each in args) args[each] ??= undefined
    for (const each in required)
      if (args[each] === undefined) throw new ArgumentError(`${name} needs the argument '${each}'`)
    if (kind === 'urgent') return run(args as Args, call)
    const isPaced = call.session.credential !== undefined || call.sequence !== undefined
    const isOrdinary = kind === 'claim' ? args.waitMs === 0 : call.sequence !== undefined
    return CallScheduler.of(call.session).execute({
      work: () => run(args as Args, call),
      service: ownService ?? SESSION_SERVICES.find(service => service === args.service),
      kind: isOrdinary ? undefined : kind,
      bytes: isPaced ? call.bytes : undefined,
    })
  }
  return { [name]: handler }
}
