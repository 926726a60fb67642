// A node's single client in a history. It sends requests and tracks quorum changes. Input: requests. Output: their
// results, and the expected votes that it was notified of.

import { CsError } from '../../base/cs-errors.js'
import { readS32, readU32 } from '../../base/wire/cursor.js'
import { TrackFlag } from '../../base/wire/quorum-ipc.js'
import { RESPONSE_HEADER_LENGTH, responseError } from '../../base/wire/service.js'
import { VotequorumEvent, VotequorumRequest, writeVotequorumRequest } from '../../base/wire/votequorum-ipc.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import type { Client } from '../../engine/services/library.js'
import type { VotequorumService } from '../../engine/services/votequorum/service.js'
import type { Request } from './history.js'

const LITTLE = true
const DEVICE_NAME = 'qdevice'
/** The offset of the value in an expected votes event, after its context. */
const EVENT_VALUE = RESPONSE_HEADER_LENGTH + 8

export class Program implements Client {
  readonly serial = 1
  readonly pid = 1
  readonly uid = 0
  readonly gid = 0
  /** The results and notifications since the last step. */
  results: number[] = []
  told: number[] = []
  readonly #service: VotequorumService
  #asking = false

  constructor(service: VotequorumService) {
    this.#service = service
    service.library.connected(this)
    const { trackStart } = VotequorumRequest
    this.#send(trackStart, writeVotequorumRequest(trackStart, { flags: TrackFlag.CHANGES_ONLY }))
    this.results = []
  }

  /** Sends a request. A registration completes later, and counts as successful until then. */
  ask(request: Request, map: LiveMap): void {
    const message = requestBytes(request, this.#service)
    if (message !== undefined) {
      this.#send(message[0], message[1])
      return
    }
    this.results.push(CsError.OK)
    map.set('quorum.cancel_wait_for_all', { type: 'u8', value: 1 })
  }

  respond(buf: Uint8Array, off: number): void {
    const error = responseError(buf, off, LITTLE)
    if (this.#asking) this.results[this.results.length - 1] = error
    else if (error !== CsError.OK) throw new Error(`a registration failed with ${error}`)
  }

  notify(head: Uint8Array, headOff: number): void {
    if (readS32(head, headOff, LITTLE) === VotequorumEvent.expectedVotes) {
      this.told.push(readU32(head, headOff + EVENT_VALUE, LITTLE))
    }
  }

  notifyShared(event: Uint8Array): void {
    this.notify(event, 0)
  }

  drop(): void {}

  #send(id: number, bytes: Uint8Array): void {
    this.results.push(CsError.OK)
    this.#asking = true
    this.#service.library.requests[id]!.handle(this, bytes, 0, bytes.length)
    this.#asking = false
  }
}

/** Returns the request's id and bytes, or undefined for a request made through the configuration map. */
function requestBytes(request: Request, service: VotequorumService): [number, Uint8Array] | undefined {
  const name = DEVICE_NAME
  const write = (id: number, fields: Parameters<typeof writeVotequorumRequest>[1]): [number, Uint8Array] => [
    id,
    writeVotequorumRequest(id, fields),
  ]
  switch (request.ask) {
    case 'cancel':
      return undefined
    case 'expected':
      return write(VotequorumRequest.setExpected, { value: request.votes })
    case 'votes':
      return write(VotequorumRequest.setVotes, { value: request.votes, nodeId: request.of })
    case 'register':
      return write(VotequorumRequest.qdeviceRegister, { name })
    case 'unregister':
      return write(VotequorumRequest.qdeviceUnregister, { name })
    case 'poll': {
      const { nodeId, seq } = service.ring
      const ring = { nodeId, seq: request.stale ? seq + 1 : seq }
      return write(VotequorumRequest.qdevicePoll, { name, value: request.castVote ? 1 : 0, ring })
    }
    case 'master':
      return write(VotequorumRequest.qdeviceMasterWins, { name, value: request.allow ? 1 : 0 })
  }
}
