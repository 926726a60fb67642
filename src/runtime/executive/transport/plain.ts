// The udp and udpu transports of 3.x on real sockets: one link, bound to an interface that may go up and down (spec:
// totem 7). In: the node's packets, readable sockets, interface changes. Out: datagrams, packets for the node, and the
// call that starts it.

import { earlier } from '../../../base/deadlines.js'
import { GenerationLog } from '../../../base/generation-log.js'
import { isPortableEngine } from '../../../base/sys/engine-choice.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import { isDeathNotice } from '../../../base/wire/death-notice.js'
import { ipFromBytes, parseIp } from '../../../engine/config/ip.js'
import { type KnetRefusal, Refusals } from '../../../engine/knet/refusals.js'
import type { DrivenNode } from '../../../engine/node/types.js'
import type { LinkStatusSource } from '../../../engine/services/cfg/types.js'
import type { LifeSigns } from '../../../engine/totem/types.js'
import type { LinkStateName } from '../../net/link-state.js'
import type { PeerTransport } from '../../net/peer-transport.js'
import { TransportStats } from '../../net/stats.js'
import type { PlainTransportConfig, TransportMember } from '../../net/transport.js'
import { deliverDeathNotice, type NoticeLinks } from '../death-notice.js'
import { HostEcho } from './host-echo.js'
import { InterfaceWatch } from './interface-watch.js'
import { PlainLink } from './plain-link.js'
import { PlainLinkStatus, type RingView } from './plain-status.js'
import type { ListedRefusal, RingTransport, TransportEnvironment, TransportTuning } from './transport.js'

export class PlainTransport implements RingTransport {
  readonly stats = new TransportStats()
  readonly signs: LifeSigns = {
    heardAt: nodeId => this.#link.receiver.heardAt(nodeId),
    askHost: nodeId => this.#echo.ask(nodeId),
    hostAnsweredAt: nodeId => this.#echo.answeredAt(nodeId),
    hasUnread: () => this.#link.hasUnread,
  }
  readonly noticeLinks: NoticeLinks = {
    ports: () => [this.#config.port],
    addressesOf: nodeId => this.addressesOf(nodeId),
  }
  readonly peers: PeerTransport = {
    setMembers: members => this.setMembers(members),
    watchPeers: listener => {
      this.#link.receiver.peers = listener
    },
    sendSide: (address, port, bytes) => this.#link.sendSide(address, port, bytes),
  }
  readonly #echo: HostEcho
  readonly #config: PlainTransportConfig
  readonly #host: TransportEnvironment
  readonly #interfaces: InterfaceWatch
  readonly #link: PlainLink
  readonly #refusals = new Refusals()
  #node: DrivenNode | undefined
  #ringSequence = 0

  constructor(config: PlainTransportConfig, host: TransportEnvironment) {
    this.#config = config
    this.#host = host
    this.#echo = new HostEcho(host, config.nodeId, nodeId => this.addressesOf(nodeId))
    this.#link = new PlainLink({
      config,
      host,
      stats: this.stats,
      refusals: this.#refusals,
      // To Node.js, an interface without a carrier is missing too.
      mayStartDown: config.transport === 'udp' || (isPortableEngine() && !config.needsSocket),
      learn: config.transport === 'udp' && config.members.length === 0,
      keepsErrors: true,
      started: now => this.#node!.start(now, this.#ringSequence),
      changed: now => this.#node!.interfaceChanged(now),
    })
    this.#link.receiver.generations = new GenerationLog(host.log, '3')
    this.#interfaces = new InterfaceWatch(host)
  }

  attach(node: DrivenNode, ringSequence: number): void {
    this.#node = node
    this.#ringSequence = ringSequence
    this.#link.attach({
      receive: (now, buf, off, len, from) => {
        if (isDeathNotice(buf, off, len)) deliverDeathNotice(node, now, buf, off)
        else node.receive(now, buf, off, len, from)
      },
    })
  }

  get linkState(): LinkStateName {
    return this.#link.state.state
  }

  get arenas(): readonly NativeMemory[] {
    return this.#link.arenas
  }

  unicast(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    const member = this.#link.book.get(nodeId)
    if (member !== undefined) this.#link.transmitter.unicast(member.place, buf, off, len)
    else this.#host.log('debug', 'TOTEM', `No address known for node ${nodeId}, token not sent`)
  }

  forward(nodeId: number, buf: Uint8Array, off: number, len: number): void {
    const member = this.#link.book.get(nodeId)
    if (member !== undefined) this.#link.transmitter.forward(member.place, buf, off, len)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    this.#link.transmitter.multicast(buf, off, len)
  }

  discardInput(): number {
    return this.#link.receiver.discard()
  }

  receiveRoom(): number {
    return this.#link.receiveRoom
  }

  lossReported(): void {
    this.#link.transmitter.lossReported()
  }

  droppedInput(): number {
    return this.#link.dropped
  }

  joinReceived(nodeId: number): void {
    this.#link.receiver.joinReceived(nodeId)
  }

  outsiderReceived(nodeId: number): void {
    this.#link.receiver.learnSender(nodeId)
  }

  flush(): void {
    this.#link.transmitter.flush()
  }

  expire(now: number): void {
    for (const nodeId of this.#link.errors.takeRefusing()) this.#node!.refused?.(now, nodeId)
    if (this.#nextCheck() <= now) this.#link.update(now, this.#interfaces.list())
  }

  nextDeadline(): number {
    if (this.#link.errors.hasNews) return Number.NEGATIVE_INFINITY
    return earlier(this.#nextCheck(), this.#link.transmitter.retryAt)
  }

  #nextCheck(): number {
    return this.#interfaces.changed ? Number.NEGATIVE_INFINITY : this.#link.state.nextCheck()
  }

  rebind(address: string): void {
    this.#link.state.rebind(parseIp(address)!)
  }

  setMembers(members: readonly TransportMember[]): void {
    this.#link.setMembers(members)
  }

  tune({ blockUnlistedIps, totem }: TransportTuning): void {
    this.#link.receiver.blockUnlisted(this.#config.transport === 'udpu' && blockUnlistedIps)
    this.#link.state.setDowncheck(totem.downcheckMs)
  }

  addressesOf(nodeId: number): string[] {
    const { members, nodeId: own, bindAddress } = this.#config
    const member = this.#link.book.get(nodeId)
    if (member !== undefined) return [member.address.text]
    if (nodeId !== own) return []
    const { current } = this.#link.state
    if (current !== undefined) return [ipFromBytes(current.address).text]
    return [members.find(other => other.nodeId === nodeId)?.addresses[0] ?? bindAddress]
  }

  holdInput(): void {}
  releaseInput(): void {}
  loadSecurity(): void {}
  activateSecurity(): void {}
  cleanUpSecurity(): void {}

  linkStatus(ring: () => RingView): LinkStatusSource {
    const { state } = this.#link
    const view = {
      get linkUp() {
        return state.state === 'up'
      },
      addressesOf: (nodeId: number) => this.addressesOf(nodeId),
    }
    return new PlainLinkStatus(this.#config.nodeId, view, ring)
  }

  readings(): [] {
    return []
  }

  rings(): undefined {}
  ringFormed(): void {}

  refusals(): ListedRefusal[] {
    const members = [...this.#link.book.members()]
    const isAccepted = ({ cause }: KnetRefusal): boolean =>
      (cause === 'own id' || cause === 'address') && !this.#link.receiver.checksSenders
    return this.#refusals.list.map(refusal => ({
      ...refusal,
      listedAs: members.find(member => member.address.text === refusal.from)?.nodeId,
      ...(isAccepted(refusal) ? { accepted: true } : {}),
    }))
  }

  foreign(now: number, from: string): void {
    this.#refusals.note(now, 'version', from, 0)
  }

  /** This transport has no statistics besides the node's own. */
  defineStats(): void {}
  publish(): void {}

  close(): void {
    this.#link.close()
    this.#interfaces.close()
    this.#echo.close()
  }
}
