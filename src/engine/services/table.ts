// The service table. It dispatches cluster messages to their handlers, and defines the order in which services start
// and stop (spec: totem 11.2, services 1.1, 1.5). In: messages of the services group (`a`) in total order. Out: handler
// calls and counters. It does not interpret messages.

import type { LogSink } from '../../base/log-types.js'
import { functionOf, SERVICE_COUNT_MAX, serviceOf } from '../../base/wire/service.js'
import { SERVICE_WIRE, type ServiceWire } from '../../base/wire/service-wire.js'
import type { ConfigurationChange } from '../totem/types.js'
import type { Service } from './types.js'

/** One service's message counters, indexed by function number. */
export interface ServiceCounters {
  readonly service: Service
  readonly sent: Float64Array
  readonly received: Float64Array
}

export interface TableStats {
  /** The number of messages with a missing header or an invalid size. */
  malformed: number
  /** The number of messages silently dropped because this node lacks their service. */
  unknownService: number
  unknownFunction: number
  /** The number of messages shorter than their handler's minimum length. */
  short: number
  /** The number of direct messages that are malformed, or of a type that must be ordered. */
  refusedDirect: number
}

/** Called before the handler of a message. */
export type MessageTracer = (serviceId: number, message: string, origin: number, bytes: number) => void

export class ServiceTable {
  tracer: MessageTracer | undefined
  readonly stats: TableStats = { malformed: 0, unknownService: 0, unknownFunction: 0, short: 0, refusedDirect: 0 }
  /** The services that have timers. */
  readonly #timed: Service[] = []
  /** Their `nextDeadline` methods, looked up once because every turn of the loop calls them. */
  readonly #deadlines: (() => number)[] = []
  /** The services that are notified of the ring's safe position and of its rounds. */
  readonly #cautious: Service[] = []
  readonly #byId: (ServiceCounters | null)[] = new Array<ServiceCounters | null>(SERVICE_COUNT_MAX).fill(null)
  readonly #log: LogSink
  readonly #wire: ServiceWire

  constructor(log: LogSink, wire: ServiceWire = SERVICE_WIRE) {
    this.#log = log
    this.#wire = wire
  }

  register(service: Service): void {
    if (service.expire !== undefined) this.#timed.push(service)
    if (service.nextDeadline !== undefined) this.#deadlines.push(service.nextDeadline.bind(service))
    if (service.safeReached !== undefined) this.#cautious.push(service)
    const functions = service.handlers.length
    this.#byId[service.id] = {
      service,
      sent: new Float64Array(functions),
      received: new Float64Array(functions),
    }
    this.#log('notice', 'SERV', `Service engine loaded: ${service.name} [${this.#wire.numberOf(service.id)}]`)
  }

  /** The counters of all services, sorted by service id. */
  get counters(): readonly ServiceCounters[] {
    return this.#byId.filter(entry => entry !== null)
  }

  /** Dispatches one message of the services group (`a`). */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const id = this.#wire.identify(buf, off, len, little)
    if (id < 0) {
      this.stats.malformed++
      return
    }
    const entry = this.#byId[serviceOf(id)]
    if (entry === null || entry === undefined) {
      this.stats.unknownService++
      return
    }
    const fn = functionOf(id)
    const handler = entry.service.handlers[fn]
    if (handler === undefined) {
      // Log only the first unknown message, so that a peer cannot fill the disk.
      if (this.stats.unknownFunction++ === 0) {
        const max = entry.service.handlers.length
        this.#log('warning', 'SERV', `discarded unknown message ${fn} for service ${serviceOf(id)} (max id ${max})`)
      }
      return
    }
    if (len < handler.minLength) {
      this.stats.short++
      return
    }
    entry.received[fn]!++
    this.tracer?.(entry.service.id, handler.name, origin, len)
    handler.receive(buf, off, len, origin, little)
  }

  /** Dispatches a message that has bypassed the total order. */
  receiveDirect(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    const id = this.#wire.identify(buf, off, len, little)
    const handler = id < 0 ? undefined : this.#byId[serviceOf(id)]?.service.handlers[functionOf(id)]
    if (handler?.receiveDirect === undefined || len < handler.minLength) this.stats.refusedDirect++
    else handler.receiveDirect(buf, off, len, origin, little)
  }

  countSent(id: number): void {
    const entry = this.#byId[serviceOf(id)]
    if (entry) entry.sent[functionOf(id)]!++
  }

  configurationChanged(change: ConfigurationChange): void {
    for (const entry of this.#byId) entry?.service.configurationChanged?.(change)
  }

  safeReached(position: number): void {
    for (let i = 0; i < this.#cautious.length; i++) this.#cautious[i]!.safeReached?.(position)
  }

  awaitsSafe(): boolean {
    for (let i = 0; i < this.#cautious.length; i++) if (this.#cautious[i]!.awaitsSafe?.()) return true
    return false
  }

  roundCompleted(round: number): void {
    for (let i = 0; i < this.#cautious.length; i++) this.#cautious[i]!.roundCompleted?.(round)
  }

  start(): void {
    for (const entry of this.#byId) entry?.service.start?.()
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    const deadlines = this.#deadlines
    for (let i = 0; i < deadlines.length; i++) {
      const deadline = deadlines[i]!()
      if (deadline < next) next = deadline
    }
    return next
  }

  expire(now: number): void {
    for (const service of this.#timed) service.expire?.(now)
  }

  /** Stops the services: highest priority first, then in ascending order of id. */
  exit(): void {
    const services = this.counters.map(entry => entry.service)
    services.sort((a, b) => b.priority - a.priority || a.id - b.id)
    for (const service of services) {
      service.exit?.()
      this.#log('notice', 'SERV', `Service engine unloaded: ${service.name}`)
    }
  }

  exited(): boolean {
    return this.#byId.every(entry => entry?.service.exited?.() ?? true)
  }
}
