// A bare client of the call protocol over TCP, which neither retries nor checks what it sends.

import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { CALLS_GREETING } from '../../../src/connection/call-protocol/client.js'
import { FrameReader } from '../../../src/connection/call-protocol/frame-reader.js'
import {
  type CallMessage,
  decodeCallMessage,
  encodeCallMessage,
  errorOfCallFailure,
} from '../../../src/connection/call-protocol/messages.js'
import { parseEndpoint } from '../../../src/node/access/options.js'

export function tokenHandshake(token: string): Buffer {
  return Buffer.concat([CALLS_GREETING, encodeCallMessage({ token })])
}

export class NetworkClient {
  readonly socket: Socket
  readonly events: unknown[] = []
  /** The last list of servers. */
  servers: unknown
  /** Resolves with the server's reason, if it gave one. */
  readonly closed: Promise<Error>
  readonly #pending = new Map<unknown, (message: CallMessage) => void>()

  /** Without `ca`, it uses no TLS. */
  constructor(address: string, ca: string | undefined, firstBytes: Uint8Array) {
    const endpoint = parseEndpoint(address)!
    const frames = new FrameReader(2 ** 30)
    let reason: Error | undefined
    this.socket = (ca === undefined ? connect(endpoint) : connectTls({ ...endpoint, ca })).setNoDelay(true)
    this.socket.write(firstBytes)
    this.socket.on('error', error => {
      reason ??= error
    })
    this.socket.on('data', chunk => {
      for (const frame of frames.take(chunk)) {
        const message = decodeCallMessage(frame)
        if (message.event === 'error') reason = errorOfCallFailure(message.error)
        this.servers = message.servers ?? this.servers
        if (message.event !== undefined && message.event !== 'servers') this.events.push(message.event)
        this.#pending.get(message.event ?? message.id)?.(message)
      }
    })
    this.closed = new Promise(resolve => this.socket.on('close', () => resolve(reason ?? new Error('closed'))))
  }

  /** Waits for the next event of that name, or the reply with that id. */
  next(key: string | number): Promise<CallMessage> {
    return new Promise((resolve, reject) => {
      this.#pending.set(key, resolve)
      this.closed.then(reject)
    })
  }

  async call<Result = CallMessage>(call: string, args: object = {}, sequence?: number): Promise<Result> {
    const id = this.#pending.size + 1
    this.socket.write(encodeCallMessage({ id, call, args, sequence }))
    const { error, result } = await this.next(id)
    if (error !== undefined) throw errorOfCallFailure(error)
    return result as Result
  }
}
