// The connection of a shell command to the coordination server. In: the environment, calls. Out: results, or an error
// that says what to do about a server that is missing or frozen.

import { CallClient } from '../../library/calls/client.js'
import { ConnectionLostError } from '../../library/core/errors.js'
import { serverSocket } from '../../library/remote/connect.js'
import { daemonOptions } from '../../library/remote/daemon-access.js'
import { servicesFailure } from './options.js'

const PING_MS = 1000
/** A server that replies to no ping for this long is frozen. The library's default is the same. */
const SILENT_SECONDS_MAX = 12
const START_ADVICE = "start it with 'systemctl enable --now corosync-services' or 'corosync-services serve'"
const ADVICE: Readonly<Record<string, string>> = {
  ENOENT: START_ADVICE,
  ECONNREFUSED: START_ADVICE,
  EACCES: "run this as root, or as a member of the socket's group",
}

export class ShellConnection extends CallClient {
  readonly path: string

  private constructor(path: string) {
    super(path)
    this.path = path
  }

  /** Connects, runs `work`, and disconnects. */
  static async use<Result>(work: (connection: ShellConnection) => Promise<Result>): Promise<Result> {
    const path = serverSocket(daemonOptions().prefix ?? '')
    if (path === undefined)
      throw servicesFailure('this command needs the coordination server, but COROSYNC_SERVICES_SOCKET is empty')
    const connection = new ShellConnection(path)
    await connection.unlessFrozen(connection.ready).catch(error => {
      const advice = ADVICE[error.cause?.code]
      throw advice === undefined ? error : servicesFailure(`${error.message}; ${advice}`)
    })
    try {
      return await work(connection)
    } finally {
      // Unlike closing, a shutdown also works if a daemon has inherited the descriptor.
      await new Promise<void>(resolve => connection.socket.end(resolve))
      connection.close()
    }
  }

  get fd(): number {
    const fd = (this.socket as { _handle?: { fd: number } | null })._handle?.fd
    if (fd === undefined) throw new ConnectionLostError('the coordination server closed the connection')
    return fd
  }

  /** A call that fails if the server is frozen. */
  request<Result>(call: string, args: object): Promise<Result> {
    return this.unlessFrozen(this.call<Result>(call, args))
  }

  /** A call that waits for a lock or a job. Without `waitMs`, it also waits for a frozen server. */
  wait<Result>(call: string, args: object, waitMs: number | undefined): Promise<Result> {
    return waitMs === undefined ? this.call(call, args) : this.request(call, { ...args, waitMs })
  }

  /** Closes the connection if the server stops replying before `reply` settles. */
  unlessFrozen<Result>(reply: Promise<Result>): Promise<Result> {
    let unanswered = 0
    const reset = (): void => {
      unanswered = 0
    }
    const timer = setInterval(() => {
      if (++unanswered < SILENT_SECONDS_MAX) this.call('ping').then(reset, reset)
      else this.close(new ConnectionLostError(`the coordination server has not replied for ${SILENT_SECONDS_MAX} s`))
    }, PING_MS)
    return reply.finally(() => clearInterval(timer))
  }
}
