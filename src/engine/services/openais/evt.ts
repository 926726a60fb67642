// A minimal openais event (EVT) service, which 1.4 nodes keep for compatibility with older peers. Each node broadcasts
// `start` and waits for all other nodes, then does the same with `done`, before it reaches the barrier. A 1.4 ring
// cannot synchronise without these messages (spec: legacy 8.1, 9.8).

import {
  EVT_COMMAND_LENGTH,
  EvtOperation,
  type EvtOperationCode,
  readEvtOperation,
  writeEvtCommand,
} from '../../../base/wire/openais.js'
import { SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import type { SyncSteps } from '../../sync/types.js'
import type { RingHandler, RingPort, Service } from '../types.js'

const ROUNDS: readonly EvtOperationCode[] = [EvtOperation.start, EvtOperation.done]

export class EvtService implements Service {
  readonly id = ServiceId.evt
  readonly name = SERVICE_DISPLAY_NAMES.evt
  readonly priority = 1
  readonly handlers: readonly RingHandler[]
  readonly sync: SyncSteps
  readonly #port: RingPort
  readonly #bytes = new Uint8Array(EVT_COMMAND_LENGTH)
  #members: readonly number[] = []
  /** The current round, as an index into ROUNDS. */
  #round = 0
  #sent = false
  /** For each operation, the nodes that have sent it in this synchronisation. */
  readonly #heard = new Map<number, Set<number>>()

  constructor(port: RingPort) {
    this.#port = port
    this.handlers = [
      { name: 'event', minLength: 0, receive() {} },
      {
        name: 'chancmd',
        minLength: EVT_COMMAND_LENGTH,
        receive: (buf, off, _len, origin, little) => this.#receive(readEvtOperation(buf, off, little), origin),
      },
    ]
    this.sync = {
      init: (_, members) => {
        this.#members = members
        this.#round = 0
        this.#sent = false
        this.#heard.clear()
        for (const operation of ROUNDS) this.#heard.set(operation, new Set())
      },
      process: () => this.#process(),
      activate() {},
      abort() {},
      awaited: () => this.#members.filter(node => this.#heard.get(ROUNDS[this.#round] ?? -1)?.has(node) === false),
    }
  }

  #receive(operation: number, origin: number): void {
    const nodes = this.#heard.get(operation)
    if (nodes === undefined || !this.#members.includes(origin)) return
    nodes.add(origin)
    if (nodes.size === this.#members.length) this.#port.requestToken()
  }

  #process(): boolean {
    for (; this.#round < ROUNDS.length; this.#round++) {
      const operation = ROUNDS[this.#round]!
      if (!this.#sent) {
        const length = writeEvtCommand(operation, this.#bytes, 0, this.#port.littleEndian)
        this.#sent = this.#port.sendInSync(this.#bytes, 0, length)
      }
      if (!this.#sent || this.#heard.get(operation)?.size !== this.#members.length) return false
      this.#sent = false
    }
    return true
  }
}
