// An IPC server on a stream socket in this process, with either listener, and a client that sends any bytes.

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { CsError } from '../../../src/base/cs-errors.js'
import {
  decodeHelloReply,
  encodeHello,
  type Hello,
  NO_TOKEN,
  ReplyLayout,
} from '../../../src/base/wire/stream-socket.js'
import { Acceptor } from '../../../src/runtime/ipc/acceptor.js'
import { IpcServer, type IpcServerOptions } from '../../../src/runtime/ipc/server.js'
import { NativeStreamListener } from '../../../src/runtime/ipc/stream/native-listener.js'
import { PortableStreamListener } from '../../../src/runtime/ipc/stream/portable-listener.js'
import type { Credentials, IpcConnection, IpcOwner } from '../../../src/runtime/ipc/types.js'
import { eventually } from '../processes/eventually.js'
import { ServerLoop } from './ipc-loop.js'

/** The loop runs even in a test that mocks the timers. */
const { setInterval, clearInterval } = globalThis
export const ENGINES = ['native', 'portable'] as const
/** The ids of requests: the first is its own response, and the second has none. */
export const [ECHO, POST] = [0, 1]
export const HELLO: Hello = { version: 1, role: 1, maxMessage: 1 << 20, pid: 4242, token: NO_TOKEN, service: 'echo' }

/** A message whose last four bytes are `number`. */
export function message(id: number, size = 28, number = 0): Buffer {
  const bytes = Buffer.alloc(size, number)
  bytes.writeInt32LE(id, 0)
  bytes.writeUInt32LE(size, 8)
  bytes.writeUInt32LE(number, size - 4)
  return bytes
}

export function numberOf(buf: Uint8Array, off = 0, len = buf.length): number {
  return new DataView(buf.buffer, buf.byteOffset).getUint32(off + len - 4, true)
}

export class RawStream {
  readonly socket: Socket

  constructor(path: string) {
    this.socket = connect(path).on('error', () => {})
  }

  async read(bytes: number): Promise<Buffer> {
    for (;;) {
      const found = this.socket.read(bytes)
      if (found !== null) return found
      await once(this.socket, 'readable')
    }
  }

  async greet(hello: Partial<Hello> = {}) {
    this.socket.write(encodeHello({ ...HELLO, ...hello }))
    return decodeHelloReply(await this.read(ReplyLayout.bytes))!
  }

  async closed(): Promise<void> {
    this.socket.resume()
    await eventually(() => this.socket.closed)
  }
}

export async function rawHandle(path: string, hello: Partial<Hello> = {}) {
  const [requests, events] = [new RawStream(path), new RawStream(path)]
  const { token } = await requests.greet(hello)
  const { error } = await events.greet({ ...hello, role: 2, token })
  if (error !== CsError.OK) throw new Error(`the handshake failed with ${error}`)
  const close = () => {
    requests.socket.destroy()
    events.socket.destroy()
  }
  return { requests, events, close }
}

export class StreamRig implements IpcOwner {
  readonly server: IpcServer
  readonly loop = new ServerLoop()
  readonly log: string[] = []
  readonly posts: number[] = []
  readonly admitted: Credentials[] = []
  readonly connections: IpcConnection[] = []
  /** It stands still, so no retry timer can hide a lost wake-up. */
  now = 0
  refusal = 0
  isBusy = false
  #timer: NodeJS.Timeout | undefined

  constructor(options: Partial<IpcServerOptions> = {}) {
    this.server = new IpcServer({ owner: this, log: (_level, line) => this.log.push(line), ...options })
    this.server.open('echo', 1)
  }

  async listen(engine: (typeof ENGINES)[number], path: string, gid?: number): Promise<void> {
    const { server } = this
    this.#timer = setInterval(() => {
      do this.loop.turnAt(server, this.now)
      while (server.nextDeadline() <= this.now)
    }, 1)
    if (engine === 'native') {
      const acceptor = new Acceptor(server, this.loop)
      server.addListener(acceptor)
      server.addListener(new NativeStreamListener(server, acceptor, path))
    } else {
      const listener = new PortableStreamListener(server, { clock: () => this.now, wake: () => {} })
      server.addListener(listener)
      await listener.listen(path, gid)
    }
  }

  admit(_service: string, program: Credentials): number {
    this.admitted.push(program)
    return this.refusal
  }

  connected(connection: IpcConnection): void {
    this.connections.push(connection)
  }

  request(connection: IpcConnection, buf: Uint8Array, off: number, len: number): boolean {
    if (this.isBusy) return false
    if (buf[off] === ECHO && len >= 24) connection.respond(buf, off, len)
    else this.posts.push(numberOf(buf, off, len))
    return true
  }

  disconnected(): void {}

  /** Sends numbered events to the first client. */
  notify(count: number, size: number): void {
    for (let i = 0; i < count; i++) {
      const event = message(100, size, i)
      this.connections[0]!.notify(event, 0, 24, event, 24, size - 24)
    }
  }

  close(): void {
    clearInterval(this.#timer)
    this.server.closeAll()
    this.loop.close()
  }
}
