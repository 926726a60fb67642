// The daemon's side of the stream socket's handshake (spec: stream-socket 3): admits a client, and pairs its two
// sockets. In: sockets with their hello. Out: replies, and connections for the IPC server. It serves both engines.

import { randomBytes } from 'node:crypto'
import { CsError, type CsErrorCode, csErrorOfErrno } from '../../../base/cs-errors.js'
import { ConnectionResponse } from '../../../base/wire/ipc-transport.js'
import {
  encodeHelloReply,
  type Hello,
  STREAM_VERSION,
  StreamRole,
  TOKEN_BYTES,
} from '../../../base/wire/stream-socket.js'
import { type ListenerHost, MAX_IPC_MESSAGE_BYTES } from '../listener.js'
import { PendingHandshakes } from '../pending-handshakes.js'
import type { ServiceState } from '../service-state.js'
import type { Credentials } from '../types.js'
import type { ByteStream } from './byte-stream.js'
import { StreamConnection } from './connection.js'

/** A request connection that waits for its event connection. */
interface Unpaired {
  readonly requests: ByteStream
  readonly state: ServiceState
  readonly program: Credentials
  readonly maxMessage: number
}

export class Pairing {
  /** By token. */
  readonly unpaired = new PendingHandshakes<string, Unpaired>(({ requests }) => requests.close())
  readonly #host: ListenerHost
  readonly #nameOf: (pid: number) => string

  constructor(host: ListenerHost, nameOf: (pid: number) => string) {
    this.#host = host
    this.#nameOf = nameOf
  }

  take(stream: ByteStream, hello: Hello, program: Credentials, now: number): void {
    const result = this.#admit(stream, hello, program, now)
    if (result !== CsError.OK) refuseHello(stream, result)
  }

  #admit(stream: ByteStream, hello: Hello, program: Credentials, now: number): CsErrorCode {
    if (hello.version !== STREAM_VERSION) return CsError.VERSION
    const state = this.#host.service(hello.service)
    if (state === undefined) return CsError.NOT_EXIST
    const error = this.#host.owner.admit(state.name, program)
    if (error !== 0) return csErrorOfErrno(-error)
    if (hello.role === StreamRole.EVENTS)
      return this.#pair(stream, Buffer.from(hello.token).toString('hex'), state, program)
    if (hello.role !== StreamRole.REQUESTS || hello.maxMessage > MAX_IPC_MESSAGE_BYTES) return CsError.INVALID_PARAM
    const maxMessage = Math.max(hello.maxMessage, ConnectionResponse.bytes)
    const token = randomBytes(TOKEN_BYTES)
    this.unpaired.add(token.toString('hex'), { requests: stream, state, program, maxMessage }, now)
    stream.write(encodeHelloReply(CsError.OK, maxMessage, token))
    return CsError.OK
  }

  #pair(events: ByteStream, token: string, state: ServiceState, program: Credentials): CsErrorCode {
    const first = this.unpaired.get(token)
    if (first?.state !== state || !isSameProcess(first.program, program)) return CsError.BAD_HANDLE
    this.unpaired.delete(token)
    events.write(encodeHelloReply(CsError.OK, first.maxMessage))
    const client = { state, serial: this.#host.nextSerial(), program, processName: this.#nameOf(program.pid) }
    this.#host.add(new StreamConnection(this.#host, client, first.requests, events, first.maxMessage))
    return CsError.OK
  }
}

export function refuseHello(stream: ByteStream, error: CsErrorCode): void {
  stream.write(encodeHelloReply(error))
  stream.close()
}

function isSameProcess(a: Credentials, b: Credentials): boolean {
  return a.pid === b.pid && a.uid === b.uid && a.gid === b.gid
}
