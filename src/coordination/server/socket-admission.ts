// Decides who may connect to the coordination server of a daemon: the users of --mode and --group, and those in
// `uidgid`. In: new connections, the `uidgid` keys. Out: the socket's permissions, refusals and log lines.
// There are two checks. An access control list makes the kernel refuse other users, so that they cannot fill the
// backlog. It also matches supplementary groups, which `uidgid` does not, so the peer's credentials have the last word.

import { chmodSync, closeSync, constants, fstatSync, openSync } from 'node:fs'
import type { Server, Socket } from 'node:net'
import { CsError } from '../../base/cs-errors.js'
import { SenderLog } from '../../base/log-rate-limit.js'
import { setAccessList, type UsersAndGroups } from '../../base/sys/access-list.js'
import { peerGroups } from '../../base/sys/unix-socket.js'
import { uidgidKeysOf } from '../../base/uidgid-keys.js'
import { callFailureOf, encodeCallMessage } from '../../connection/call-protocol/messages.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { MapValue } from '../../engine/config/map.js'
import { encodeFrame } from '../server-connection/server-frames.js'
import { ACCESS_ADVICE } from '../server-connection/server-refusal.js'
import { credentialsOfSocket, descriptorOf } from './server-access.js'

/** A refused connection stays open this long, because a client whose greeting fails does not read the reason. */
const REFUSED_MS = 1000
/** With more refused connections, the oldest one is closed. */
export const REFUSED_CONNECTIONS_MAX = 64
const ID_MAX = 0xfffffffe
const O_PATH = 0o10000000
const NO_IDS: UsersAndGroups = { uids: new Set(), gids: new Set() }
const KERNEL = { credentialsOfSocket, peerGroups, setAccessList }

/** The socket as --mode and --group made it. Unlike its name, the descriptor cannot be redirected to another file. */
interface SocketFile {
  readonly fd: number
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

export class SocketAdmission {
  readonly #log: (line: string) => void
  readonly #kernel: typeof KERNEL
  readonly #refusals: SenderLog
  readonly #refused = new Set<Socket>()
  #listed = NO_IDS
  #file: SocketFile | undefined
  /** True if credentials cannot be read on this host. The permissions then never change, and alone decide. */
  #isUnsupported = false

  constructor(log: (line: string) => void, kernel: Partial<typeof KERNEL> = {}) {
    this.#log = log
    this.#kernel = { ...KERNEL, ...kernel }
    this.#refusals = new SenderLog((_level, _tag, line) => log(line), 'error', 'MAIN')
  }

  /** Call this once the server listens, and its socket has its mode and group. */
  start(server: Server, path: string): void {
    try {
      this.#kernel.peerGroups(descriptorOf(server))
    } catch (error) {
      this.#isUnsupported = true
      this.#log(`uidgid does not apply to ${path}: the groups of clients cannot be read: ${(error as Error).message}.`)
      return
    }
    const fd = openSync(path, O_PATH | constants.O_NOFOLLOW)
    const status = fstatSync(fd)
    this.#file = { fd, uid: status.uid, gid: status.gid, mode: status.mode & 0o777 }
    if (!status.isSocket()) throw new Error('another file has replaced the socket')
    if (this.#hasIds) this.#setPermissions(this.#file)
  }

  /** Takes all `uidgid` keys. As in the daemon, a change does not affect open connections. */
  update(keys: ReadonlyMap<string, MapValue>): void {
    const [uids, gids] = [new Set<number>(), new Set<number>()]
    for (const [key, { type, value }] of keys) {
      const id = Number(/\d+$/.exec(key)?.[0])
      if (type === 'u8' && value === 1 && id <= ID_MAX && uidgidKeysOf(id, id).includes(key))
        (key.includes('.uid.') ? uids : gids).add(id)
    }
    // Root needs no entry.
    uids.delete(0)
    this.#listed = { uids, gids }
    if (this.#file !== undefined) this.#setPermissions(this.#file)
  }

  /** Takes a paused connection. If it is refused, this class closes it without reading from it. */
  admits(socket: Socket): boolean {
    if (this.#isUnsupported) return true
    try {
      const { uid, gid } = this.#kernel.credentialsOfSocket(socket)
      if (uid === 0 || this.#listed.uids.has(uid) || this.#listed.gids.has(gid)) return true
      if (this.#isAdmittedByMode(socket, uid, gid)) return true
      this.#refuse(socket, `user ${uid} with group ${gid} may not connect; ${ACCESS_ADVICE}`)
    } catch (error) {
      this.#refuse(socket, `the client's credentials cannot be read: ${(error as Error).message}`)
    }
    return false
  }

  close(): void {
    for (const socket of this.#refused) socket.destroy()
    if (this.#file !== undefined) closeSync(this.#file.fd)
    this.#file = undefined
  }

  get #hasIds(): boolean {
    return this.#listed.uids.size + this.#listed.gids.size > 0
  }

  /** The kernel's rule: only the first class that matches counts. */
  #isAdmittedByMode(socket: Socket, uid: number, gid: number): boolean {
    const file = this.#file
    if (file === undefined) return false
    if (uid === file.uid) return (file.mode & constants.S_IWUSR) !== 0
    const isMember = gid === file.gid || this.#kernel.peerGroups(descriptorOf(socket)).includes(file.gid)
    return (file.mode & (isMember ? constants.S_IWGRP : constants.S_IWOTH)) !== 0
  }

  #setPermissions({ fd, mode }: SocketFile): void {
    const path = `/proc/self/fd/${fd}`
    const withoutList = failureOf(() => this.#kernel.setAccessList(path, mode, this.#listed))
    if (withoutList === undefined) return
    // The entries of an earlier list would override the mode.
    failureOf(() => this.#kernel.setAccessList(path, mode, NO_IDS))
    const withoutMode = failureOf(() => chmodSync(path, this.#hasIds ? 0o666 : mode))
    if (withoutMode !== undefined) this.#logRarely(`Cannot apply uidgid to the socket: ${withoutMode}.`)
    else if (this.#hasIds)
      this.#logRarely(`The socket cannot have an ACL (${withoutList}). It has mode 666; the server checks each client.`)
  }

  #refuse(socket: Socket, reason: string): void {
    this.#logRarely(`Denied connection attempt: ${reason}.`)
    const error = new ClusterError(CsError.ACCESS, reason)
    // The client's protocol is unknown. A calling client stops at the first frame, and a replicating one skips it.
    const event = encodeCallMessage({ event: 'error', error: callFailureOf(error) })
    socket.on('error', () => {}).end(Buffer.concat([event, encodeFrame({ kind: 'failed', number: 0, error })]))
    const timer = setTimeout(() => socket.destroy(), REFUSED_MS)
    socket.on('close', () => {
      clearTimeout(timer)
      this.#refused.delete(socket)
    })
    const [oldest] = this.#refused.add(socket)
    if (this.#refused.size > REFUSED_CONNECTIONS_MAX) this.#refused.delete(oldest!.destroy())
  }

  #logRarely(message: string): void {
    const now = performance.now()
    const line = this.#refusals.of(now, message)
    if (line.ready(now)) line.write(now, message)
  }
}

function failureOf(attempt: () => void): string | undefined {
  try {
    attempt()
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
