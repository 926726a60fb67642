// Connects a client to the stream socket (spec: stream-socket 1.1 and 3). In: a service and a prefix. Out: a client, or
// the error that libqb IPC has for the same cause. Needs no native code.

import { connect, type Socket } from 'node:net'
import { CsError } from '../../../base/cs-errors.js'
import { Errno } from '../../../base/sys/errno.js'
import { checkSocketPath } from '../../../base/sys/socket-directory.js'
import {
  decodeHelloReply,
  encodeHello,
  type Hello,
  type HelloReply,
  NO_TOKEN,
  ReplyLayout,
  STREAM_VERSION,
  StreamRole,
} from '../../../base/wire/stream-socket.js'
import { HANDSHAKE_REPLY_MS, IpcClient, type IpcClientListener, type IpcClientOptions } from '../client.js'
import { handshakeError, MAX_MESSAGE, MAX_MESSAGE_LIMIT } from '../client-stream.js'
import { IpcError } from '../errors.js'
import { StreamClientTransport } from './client-transport.js'
import { findStreamSockets, streamSocketPath } from './location.js'

/** Rejects like `IpcClient.connect`. */
export async function connectStream(
  service: string,
  options: IpcClientOptions,
  listener: IpcClientListener,
): Promise<IpcClient> {
  try {
    const transport = await openFirst(service, options)
    return new IpcClient(service, transport, listener, () => transport)
  } catch (error) {
    throw error instanceof IpcError ? error : connectError(error as Error)
  }
}

async function openFirst(service: string, options: IpcClientOptions): Promise<StreamClientTransport> {
  const { prefix = '' } = options
  const usual = streamSocketPath(prefix, 0)
  checkSocketPath(usual)
  let failure = new IpcError(
    Errno.ECONNREFUSED,
    `cannot connect to '${prefix}${service}': no daemon listens at ${usual}`,
  )
  for (const { path, distrust } of findStreamSockets(prefix)) {
    if (distrust !== undefined) {
      if (path === usual) failure = new IpcError(Errno.EACCES, `the daemon's socket is not trusted: ${distrust}`)
      continue
    }
    try {
      return await open(path, service, options)
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code !== 'ENOENT' && code !== 'ECONNREFUSED') throw error
    }
  }
  throw failure
}

async function open(path: string, service: string, options: IpcClientOptions): Promise<StreamClientTransport> {
  checkSocketPath(path)
  const { maxMessage = MAX_MESSAGE, handshakeTimeoutMs = HANDSHAKE_REPLY_MS } = options
  const hello = { version: STREAM_VERSION, maxMessage, pid: process.pid, service }
  const requests = connect(path)
  let events: Socket | undefined
  try {
    const reply = await greet(requests, { ...hello, role: StreamRole.REQUESTS, token: NO_TOKEN }, handshakeTimeoutMs)
    events = connect(path)
    await greet(events, { ...hello, role: StreamRole.EVENTS, token: reply.token }, handshakeTimeoutMs)
    options.hold?.add(requests)
    options.hold?.add(events)
    return new StreamClientTransport(requests, events, reply.maxMessage)
  } catch (error) {
    requests.destroy()
    events?.destroy()
    throw error
  }
}

/** Leaves the bytes after the reply in the socket. */
async function greet(socket: Socket, hello: Hello, timeoutMs: number): Promise<HelloReply> {
  const timer = setTimeout(
    () => socket.destroy(new IpcError(Errno.ETIMEDOUT, 'the daemon is not responding')),
    timeoutMs,
  )
  const bytes = await new Promise<Uint8Array>((resolve, reject) => {
    const read = (): void => {
      const reply: Uint8Array | null = socket.read(ReplyLayout.bytes)
      if (reply === null) return
      socket.off('readable', read)
      resolve(reply)
    }
    socket.on('close', () => reject(closedEarly()))
    socket.on('error', reject).on('readable', read).write(encodeHello(hello))
  }).finally(() => clearTimeout(timer))
  const reply = decodeHelloReply(bytes)
  if (reply === undefined) throw new IpcError(Errno.EBADMSG, 'the daemon sent an invalid connection response')
  if (reply.error !== CsError.OK) throw refusalOf(reply.error, hello.service)
  if (reply.maxMessage >= hello.maxMessage && reply.maxMessage <= MAX_MESSAGE_LIMIT) return reply
  throw new IpcError(Errno.EBADMSG, `the daemon offered an invalid message size of ${reply.maxMessage} bytes`)
}

/** The daemon ends a handshake after 5 s, or when too many are pending. A busy client must then try again. */
function closedEarly(): IpcError {
  return new IpcError(Errno.EAGAIN, 'the daemon closed the connection during the handshake')
}

function refusalOf(error: number, service: string): IpcError {
  switch (error) {
    case CsError.TRY_AGAIN:
      return handshakeError(Errno.EAGAIN)
    case CsError.ACCESS:
      return handshakeError(Errno.EACCES)
    case CsError.NO_RESOURCES:
      return handshakeError(Errno.EMFILE)
    case CsError.BAD_HANDLE:
      return closedEarly()
    case CsError.NOT_EXIST:
      return new IpcError(Errno.ECONNREFUSED, `the daemon does not run the service '${service}'`)
    case CsError.VERSION:
      return new IpcError(Errno.EOPNOTSUPP, 'the daemon uses another version of the stream socket')
    default:
      return new IpcError(Errno.EINVAL, `the daemon refused the connection with error ${error}`)
  }
}

/** Goes by the name of the error, because its number differs between systems. */
function connectError(cause: NodeJS.ErrnoException): IpcError {
  if (cause.code === 'EPIPE' || cause.code === 'ECONNRESET') return closedEarly()
  const errno = Errno[cause.code as keyof typeof Errno] ?? Errno.EINVAL
  const advice = errno === Errno.EACCES ? '; a portable daemon admits only its user and system.ipc_group' : ''
  return new IpcError(errno, `cannot connect to the daemon: ${cause.message}${advice}`, { cause })
}
