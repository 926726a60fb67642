// The new node's side of `joinCluster`: asks members until one admits it. In: the addresses of members, and what the
// node knows of itself. Out: its id, its address, the settings and the node list. It runs before the engine, on its own
// socket.

import { randomUUID } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { CsError } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import type { Wording } from '../../base/program-wording.js'
import { refusalCodeOf } from '../../base/wire/released-sentences.js'
import { ClusterError, EngineError, WaitTimeoutError } from '../../connection/core/errors.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import { parseIp } from '../../engine/config/ip.js'
import { LOOKUP_TIMED_OUT, type LookupResult, NameLookups } from '../../runtime/executive/name-service.js'
import type { JoinReply } from './admission.js'
import { MembershipDatagrams } from './datagrams.js'
import { NotAMemberError } from './errors.js'
import { type MessageOfKind, WITH_STATE } from './messages.js'
import { findNode, type NodeList } from './node-list.js'
import { type ClusterSettings, parseSettings } from './settings.js'

/** How long each member has to reply before the next one is asked. */
const REPLY_MS = 250
/** The first lookups get this long even if `waitMs` is shorter, so that one attempt is made. */
const FIRST_LOOKUP_MS = 2000
/** A shorter wait is routine, and is not reported. */
const QUIET_WAIT_MS = 2000

export interface JoinAttempt
  extends Pick<MessageOfKind<'join'>, 'clusterId' | 'nodeId' | 'name' | 'sharedState' | 'rejoin'> {
  readonly hasState: boolean
  readonly wording: Wording
  /** The name under which this node has its state, if any. A member with another one is ignored. */
  readonly clusterName?: string | undefined
  readonly members: readonly string[]
  readonly port: number
  /** Undefined for the local address that reaches the member. */
  readonly address: string | undefined
  readonly ringKey: Uint8Array | undefined
  readonly nextKey: Uint8Array | undefined
  /** Throws if this node must not send to a member at these numeric addresses. */
  readonly checkHosts?: ((address: string, hosts: readonly string[]) => void) | undefined
  /** The time limit, which may grow after `mustWait`. */
  readonly waitMs: () => number
  /** A member has yet to add this node, or has another node with its id in the ring. */
  readonly mustWait: () => void
  /** Called once for each reason why the node is still not admitted. */
  readonly warn: (message: string) => void
  readonly signal: AbortSignal | undefined
}

export interface Welcome {
  readonly nodeId: number
  readonly address: string
  readonly settings: ClusterSettings
  readonly list: NodeList
}

/**
 * Rejects with WaitTimeoutError, whose message has the last reason, if no member admits or refuses the node in time.
 */
export async function requestJoin(attempt: JoinAttempt): Promise<Welcome> {
  const { members, port, waitMs, signal, ringKey, wording } = attempt
  const start = performance.now()
  const isLate = (): boolean => performance.now() - start >= waitMs()
  const request = new JoinRequest(attempt)
  const advice = `check that all nodes run a release with ${wording.nameOf('joinCluster')}, on UDP port ${port}, ${ringKey ? 'with the same key' : 'without encryption'}`
  let reason: string | undefined
  // Lookups run beside the requests, so that a slow one delays no other member.
  const names = members.filter(member => parseIp(member) === undefined)
  const results = new Map<string, LookupResult>()
  let onFound = (): void => {}
  const lookups = new NameLookups((name, found, failure) => {
    results.set(name, { found: failure === undefined ? found : (results.get(name)?.found ?? []), failure })
    if (found.length > 0) onFound()
  })
  const hosts = (): readonly string[] =>
    members.flatMap(member => (names.includes(member) ? (results.get(member)?.found ?? []) : member))
  let hasAsked = false
  const awaitsFirstLookup = (): boolean =>
    !hasAsked && names.some(name => !results.has(name)) && performance.now() - start < FIRST_LOOKUP_MS
  const unresolved = (): readonly string[] =>
    names.flatMap(name => {
      const { found, failure } = results.get(name) ?? { found: [], failure: LOOKUP_TIMED_OUT }
      return found.length > 0 ? [] : [`${failure ?? 'the name does not resolve'} (${name})`]
    })
  const cause = (): string => reason ?? [...(hasAsked ? [`no reply; ${advice}`] : []), ...unresolved()].join('; ')
  const reported = new Set<string>()
  try {
    do {
      if (performance.now() - start >= QUIET_WAIT_MS && !reported.has(cause())) {
        reported.add(cause())
        attempt.warn(`Waiting up to ${waitMs() / 1000} s to join the cluster of ${members.join(', ')}: ${cause()}`)
      }
      for (const name of names) lookups.start(name)
      if (hosts().length === 0) {
        await settledWithin(
          REPLY_MS,
          new Promise<void>(resolve => {
            onFound = resolve
          }),
        )
      }
      for (const host of hosts()) {
        signal?.throwIfAborted()
        attempt.checkHosts?.(host, [host])
        hasAsked = true
        const result = await request.ask(host)
        if (typeof result === 'object') return result
        reason = result ?? reason
      }
      signal?.throwIfAborted()
    } while (!isLate() || awaitsFirstLookup())
  } finally {
    lookups.close()
  }
  throw new WaitTimeoutError(`cannot join the cluster of ${members.join(', ')} within ${waitMs()} ms: ${cause()}`)
}

/** The local address that has a route to this numeric address; undefined if there is none. */
export async function localAddressTowards(host: string, port: number): Promise<string | undefined> {
  const socket = createSocket(parseIp(host)?.family === 6 ? 'udp6' : 'udp4')
  try {
    socket.connect(port, host)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    return undefined
  } finally {
    socket.close()
  }
}

class JoinRequest {
  readonly #attempt: JoinAttempt
  readonly #datagrams: MembershipDatagrams
  readonly #id: string

  constructor(attempt: JoinAttempt) {
    this.#attempt = attempt
    this.#id = `${randomUUID()}${attempt.hasState ? WITH_STATE : ''}`
    this.#datagrams = new MembershipDatagrams(attempt.ringKey, attempt.nextKey)
  }

  /** Resolves with the welcome, the reason to wait, or undefined without a reply. Rejects if the node is refused. */
  async ask(host: string): Promise<Welcome | string | undefined> {
    const { port, address: given } = this.#attempt
    const family = parseIp(host)?.family
    const own = parseIp(given ?? '')
    const address = given ?? (await localAddressTowards(host, port))
    const socket = createSocket(family === 6 ? 'udp6' : 'udp4')
    try {
      // A member without encryption checks the source address.
      socket.bind(0, own?.family === family ? given : undefined)
      await once(socket, 'listening').catch(({ message }: Error) => {
        throw new EngineError(`cannot use the address ${given} on this host: ${message}`)
      })
      socket.on('error', () => {})
      let reply = await this.#exchange(socket, host, address, undefined)
      if (reply?.kind === 'wait' && reply.version !== undefined) {
        this.#attempt.mustWait()
        reply = await this.#exchange(socket, host, address, reply.version)
      }
      const outcome = reply && this.#outcome(reply, address!)
      if (typeof outcome === 'string') await new Promise(resolve => setTimeout(resolve, REPLY_MS))
      return outcome
    } finally {
      socket.close()
    }
  }

  #exchange(
    socket: Socket,
    host: string,
    address: string | undefined,
    version: number | undefined,
  ): Promise<JoinReply | undefined> {
    const { port, clusterId, nodeId, name, sharedState, rejoin } = this.#attempt
    const request = this.#id
    return new Promise(resolve => {
      const timer = setTimeout(() => resolve(undefined), REPLY_MS)
      socket.removeAllListeners('message').on('message', (bytes, source) => {
        const message = this.#datagrams.decode(bytes, source.address)
        if (message?.kind !== 'welcome' && message?.kind !== 'wait' && message?.kind !== 'refused') return
        if (message.request !== request) return
        clearTimeout(timer)
        resolve(message)
      })
      if (address === undefined) return
      const join = { kind: 'join', request, clusterId, nodeId, address, name, sharedState, rejoin, version } as const
      for (const datagram of this.#datagrams.encode(join)) socket.send(datagram, port, host, () => {})
    })
  }

  #outcome(reply: JoinReply, address: string): Welcome | string {
    if (reply.kind === 'wait') return escapeControls(reply.reason)
    if (reply.kind === 'refused') {
      if (reply.wasRemoved) throw new NotAMemberError(reply.nodeId, true)
      const refusal = `the cluster has refused this node: ${escapeControls(reply.reason)}`
      const advice =
        refusalCodeOf(reply.reason) === 'other_cluster' ? `. ${this.#attempt.wording.otherClusterDisk}` : ''
      throw new ClusterError(CsError.ACCESS, refusal + advice)
    }
    const { nodeId, list } = reply
    if (findNode(list, nodeId) === undefined) return 'the reply is invalid'
    const settings = parseSettings(reply.settings)
    const [own, other] = [this.#attempt.clusterName, settings.clusterName]
    if (own && other && own !== other)
      return escapeControls(`the member has the clusterName '${other}', but this node has the state of '${own}'`)
    return { nodeId, address, settings, list }
  }
}
