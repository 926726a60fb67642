// The application's end of an embedded node's peer control. In: calls, and messages of the node (executive/peers.ts).
// Out: messages to the node. It keeps a copy of the node's addresses, so that they can be read synchronously.

import { CsError } from '../../base/cs-errors.js'
import { isSideDatagram, SIDE_DATAGRAM_MAX } from '../../base/wire/side-datagram.js'
import { numericAddress } from '../../engine/config/addresses.js'
import { type FromPeers, fixedListReason, type ToPeers } from '../../runtime/executive/peers.js'
import type { ExecutiveSetup } from '../../runtime/executive/setup.js'
import type { TransportMember } from '../../runtime/net/transport.js'
import { ClosedError, ClusterError } from '../core/errors.js'
import type { DatagramListener, PeerControl, PeerNode } from '../core/peer-control.js'
import { ArgumentError, checkWhole, wrongArgument } from '../core/validation/arguments.js'

const PORT_MAX = 65535

export class LocalPeers implements PeerControl {
  readonly fixedReason: string | undefined
  readonly #post: (message: ToPeers) => void
  readonly #listeners: DatagramListener[] = []
  /** The calls of `setNodes` that wait for their result, oldest first. */
  readonly #pending: { resolve(): void; reject(error: Error): void }[] = []
  #members: readonly TransportMember[]
  #hasEnded = false
  #reportUnanswered = (): void => {}
  #reportTraffic = (): void => {}
  readonly ringTraffic = new Promise<void>(resolve => {
    this.#reportTraffic = resolve
  })

  constructor(setup: ExecutiveSetup, post: (message: ToPeers) => void) {
    this.fixedReason = fixedListReason(setup)
    this.#members = setup.transport.members
    this.#post = post
  }

  /** The ids of all configured nodes, including this one. */
  get nodeIds(): readonly number[] {
    return this.#members.map(({ nodeId }) => nodeId)
  }

  setNodes(nodes: readonly PeerNode[]): Promise<void> {
    if (this.#hasEnded) return Promise.reject(new ClosedError('the node'))
    return new Promise((resolve, reject) => {
      const copy = nodes.map(({ nodeId, address, name, sharedState }) => ({
        nodeId,
        address,
        ...(name === undefined ? {} : { name }),
        ...(sharedState === undefined ? {} : { sharedState }),
      }))
      this.#pending.push({ resolve, reject })
      this.#post({ kind: 'setNodes', nodes: copy })
    })
  }

  send(address: string, port: number, bytes: Uint8Array): void {
    checkWhole('port', port, 1, PORT_MAX)
    if (!isSideDatagram(bytes, 0, bytes.length)) {
      throw new ArgumentError(`a side datagram must start with its prefix, and have at most ${SIDE_DATAGRAM_MAX} bytes`)
    }
    this.#post({ kind: 'send', address: canonical(address), port, bytes: new Uint8Array(bytes) })
  }

  onDatagram(listener: DatagramListener): void {
    this.#listeners.push(listener)
  }

  addressOf(nodeId: number): string | undefined {
    return this.#members.find(member => member.nodeId === nodeId)?.addresses[0] || undefined
  }

  hint(nodeId: number, address: string): void {
    this.#post({ kind: 'hint', nodeId, address: canonical(address) })
  }

  block(nodeIds: readonly number[]): void {
    this.#post({ kind: 'block', nodeIds })
  }

  answered(address: string, isAdmitted: boolean): void {
    this.#post({ kind: 'answered', address, isAdmitted })
  }

  onUnanswered(listener: () => void): void {
    this.#reportUnanswered = listener
  }

  connect(): void {
    this.#post({ kind: 'connect' })
  }

  limitIsolation(ms: number): void {
    this.#post({ kind: 'limitIsolation', ms })
  }

  lookUpNow(nodeId: number, source?: string): void {
    this.#post({ kind: 'lookUpNow', nodeId, source: source && canonical(source) })
  }

  take(message: FromPeers): void {
    switch (message.kind) {
      case 'listed':
        this.#members = message.members
        break
      case 'ringTraffic':
        this.#reportTraffic()
        break
      case 'unanswered':
        this.#reportUnanswered()
        break
      case 'datagram':
        for (const listener of this.#listeners) listener(message.bytes, message.address, message.port)
        break
      case 'nodesSet': {
        const call = this.#pending.shift()
        const code = this.fixedReason === undefined ? CsError.INVALID_PARAM : CsError.NOT_SUPPORTED
        if (message.problem === undefined) call?.resolve()
        else call?.reject(new ClusterError(code, `cannot use the new node list: ${message.problem}`))
      }
    }
  }

  /** Called when the node has stopped. */
  end(): void {
    this.#hasEnded = true
    for (const call of this.#pending.splice(0)) call.reject(new ClosedError('the node'))
  }
}

function canonical(address: string): string {
  const numeric = numericAddress(address)
  if (numeric === undefined) throw wrongArgument('address', 'a numeric IP address', address)
  return numeric.address
}
