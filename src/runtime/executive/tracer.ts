// Writes the debug lines that `logging.tags` selects (docs/reference/daemon.md#tracing). In: the log filter. Out: hooks
// in the ring, the service table and the library gates. A hook exists only while its tag is selected.

import type { LogSink, Subsystem, TraceTag } from '../../base/log-types.js'
import { serviceShortName } from '../../base/wire/service.js'
import type { LibraryGate, RequestTracer } from '../../engine/services/gate.js'
import type { MessageTracer, ServiceTable } from '../../engine/services/table.js'
import { ringText, type TotemObserver } from '../../engine/totem/types.js'
import type { LogFilter } from '../log/filter.js'

/** The hooks that the tags add or replace. */
const HOOKS = ['tokenAccepted', 'tokenSent', 'numbered', 'delivered', 'safe', 'released'] as const

export class Tracer {
  /** The ring keeps this object, whose methods follow the filter. */
  readonly observer: TotemObserver = {}
  readonly #recorder: TotemObserver | undefined
  readonly #log: LogSink

  constructor(log: LogSink, recorder: TotemObserver | undefined) {
    this.#log = log
    this.#recorder = recorder
    if (recorder?.configured) this.observer.configured = recorder.configured.bind(recorder)
  }

  select(filter: LogFilter, table: ServiceTable, gates: readonly LibraryGate[]): void {
    table.tracer = filter.tracesAny('trace1') ? this.#messages(filter) : undefined
    const requests = filter.tracesAny('enter') || filter.tracesAny('leave') ? this.#requests(filter) : undefined
    for (const gate of gates) gate.tracer = requests
    const hooks = this.#ringHooks(tag => filter.traces(tag, 'TOTEM'))
    for (const name of HOOKS) if (hooks[name] === undefined) delete this.observer[name]
    Object.assign(this.observer, hooks)
  }

  #requests(filter: LogFilter): RequestTracer {
    return (tag, library, request, pid) => {
      const subsystem = subsystemOf(library)
      if (!filter.traces(tag, subsystem)) return
      this.#log('debug', subsystem, `${tag === 'enter' ? 'ENTERING' : 'LEAVING'} request ${request}. pid=${pid}`)
    }
  }

  #messages(filter: LogFilter): MessageTracer {
    return (service, message, origin, bytes) => {
      const subsystem = subsystemOf(serviceShortName(service))
      if (filter.traces('trace1', subsystem))
        this.#log('debug', subsystem, `Delivering message ${message}. nodeid=${origin} bytes=${bytes}`)
    }
  }

  #ringHooks(traces: (tag: TraceTag) => boolean): TotemObserver {
    const log = (message: string): void => this.#log('debug', 'TOTEM', message)
    const recorder = this.#recorder
    const hooks: TotemObserver = {}
    if (traces('trace2')) {
      hooks.tokenAccepted = (_, { tokenSeq, seq, aru, retransmitCount }) =>
        log(`Token received. token_seq=${tokenSeq} seq=${seq} aru=${aru} rtr=${retransmitCount}`)
      hooks.tokenSent = ({ tokenSeq, seq, aru, fcc }, _aru, _high, multicasts) =>
        log(`Token visit ended. token_seq=${tokenSeq} seq=${seq} aru=${aru} fcc=${fcc} multicasts=${multicasts}`)
    }
    if (traces('trace3')) {
      hooks.numbered = (ring, seq, buf, off, len) => {
        recorder?.numbered?.(ring, seq, buf, off, len)
        log(`Packet sent. ring=${ringText(ring)} seq=${seq} bytes=${len}`)
      }
      hooks.delivered = (ring, seq, origin, buf, off, len) => {
        recorder?.delivered?.(ring, seq, origin, buf, off, len)
        log(`Packet delivered. ring=${ringText(ring)} seq=${seq} nodeid=${origin} bytes=${len}`)
      }
    } else if (recorder?.numbered && recorder.delivered) {
      hooks.numbered = recorder.numbered.bind(recorder)
      hooks.delivered = recorder.delivered.bind(recorder)
    }
    if (traces('trace4')) {
      hooks.safe = onChange(seq => log(`Packets are safe. seq=${seq}`))
      hooks.released = onChange(seq => log(`Packets released. seq=${seq}`))
    }
    return hooks
  }
}

function subsystemOf(service: string): Subsystem {
  return service === 'votequorum' ? 'VOTEQ' : (service.toUpperCase() as Subsystem)
}

/** The ring reports its positions at each visit of the token. */
function onChange(report: (seq: number) => void): (seq: number) => void {
  let last: number | undefined
  return seq => {
    if (seq !== last) report(seq)
    last = seq
  }
}
