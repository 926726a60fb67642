// Whole nodes with transport iba on RDMA ports that exist only in memory, in virtual time. The ports behave like the
// strictest peers: a datagram above the MTU is an error, and each lookup invalidates the previous answer.

import assert from 'node:assert/strict'
import type { CmEvent } from '../../../src/base/sys/rdma-layout.js'
import type { RdmaAddresses, RdmaPort } from '../../../src/base/sys/rdma-port.js'
import type { RdmaDestination, RdmaReceiver } from '../../../src/base/sys/rdma-queue.js'
import { ClusterNode } from '../../../src/engine/node/node.js'
import { ringsParts } from '../../../src/runtime/executive/legacy-setup.js'
import { executiveSetup, nodeConfig } from '../../../src/runtime/executive/setup.js'
import { RingsTransport } from '../../../src/runtime/executive/transport/rings.js'
import type { FdHandler } from '../../../src/runtime/executive/transport/transport.js'
import { TransportError } from '../../../src/runtime/net/driver.js'
import { socketLayer } from '../../../src/runtime/net/socket-layer.js'
import type { RingsTransportConfig } from '../../../src/runtime/net/transport.js'
import { fakeHost, loadText } from '../engine/config-host.js'

/** Numbers of queue pairs and descriptors, above those of real descriptors. */
let numbers = 1 << 20

class ScriptedQueue {
  number = numbers++
  failure: string | undefined
  readonly inFlight = 0
  readonly arrived: (readonly [Uint8Array, number])[] = []
  readonly #port: ScriptedPort

  constructor(port: ScriptedPort) {
    this.#port = port
  }

  send({ queuePair }: RdmaDestination, buf: Uint8Array, off: number, len: number): boolean {
    const { fabric, addresses, neighbours, group } = this.#port
    assert.ok(len <= fabric.mtu)
    const datagram = new Uint8Array(40 + len)
    datagram.set([0x45, 0, 0, 0, 0, 0, 0, 0, 64, 17, 0, 0, ...addresses.local], 20)
    datagram.set(buf.subarray(off, off + len), 40)
    if (fabric.drops(datagram.subarray(40))) return true
    for (const port of neighbours) {
      if (this === group) port.group.arrived.push([datagram, this.number])
      else if (port.tokens.number === queuePair) port.tokens.arrived.push([datagram, this.number])
    }
    return true
  }

  receive(take: RdmaReceiver): number {
    return this.arrived.splice(0).map(([bytes, sender]) => take(bytes.slice(), 40, bytes.length - 40, sender)).length
  }
}

class ScriptedPort {
  readonly eventFd = numbers++
  readonly completionFd = numbers++
  readonly gid = new Uint8Array(16)
  readonly group = new ScriptedQueue(this)
  readonly tokens = new ScriptedQueue(this)
  readonly destinations: RdmaPort['destinations'] = { group: { handle: 0, queuePair: 0, key: 0 } }
  readonly fabric: ScriptedFabric
  readonly addresses: RdmaAddresses
  #events: CmEvent[] = []
  #successor = ''

  constructor(fabric: ScriptedFabric, addresses: RdmaAddresses) {
    this.fabric = fabric
    this.addresses = addresses
    fabric.ports.set(addresses.local.join('.'), this)
  }

  get neighbours(): ScriptedPort[] {
    return [...this.fabric.ports.values()].filter(port => port.addresses.group.join() === this.addresses.group.join())
  }

  queryMtu = () => this.fabric.mtu
  resolveGroup = () => this.#emit('group', 'ADDR_RESOLVED')
  joinGroup = () => this.#emit('group', 'MULTICAST_JOIN')
  resolveRoute = () => this.#emit('lookup', 'ROUTE_RESOLVED')
  nextEvent = () => this.#events.shift()
  close = () => this.fabric.ports.delete(this.addresses.local.join('.'))
  rearm(): void {}
  completeSends(): void {}

  startLookup(address: Uint8Array): void {
    this.#successor = address.join('.')
    this.#emit('lookup', 'ADDR_RESOLVED')
  }

  connect(): void {
    const peer = this.fabric.ports.get(this.#successor)
    this.#emit('lookup', peer === undefined ? 'UNREACHABLE' : 'ESTABLISHED')
    if (peer === undefined) return
    peer.tokens.number = numbers++
    this.destinations.lookup = { handle: 0, queuePair: peer.tokens.number, key: 0 }
  }

  endLookup(): void {
    this.#events = this.#events.filter(({ source }) => source !== 'lookup')
  }

  #emit(source: CmEvent['source'], kind: CmEvent['kind']): void {
    this.#events.push({ source, kind, status: 0 })
  }
}

export interface ScriptedNode {
  readonly node: ClusterNode
  readonly transport: RingsTransport
}

export class ScriptedFabric {
  now = 0
  mtu = 1024
  drops = (_message: Uint8Array): boolean => false
  readonly ports = new Map<string, ScriptedPort>()
  readonly nodes = new Set<ScriptedNode>()
  readonly lines: string[] = []
  readonly #handlers = new Map<number, FdHandler>()

  /** Node N has 127.0.R.N on ring R. */
  start(nodeId: number, wire: '1.4' | '2.4', rings = [0], more = ''): ScriptedNode {
    const interfaces = rings.map(
      r => `interface {\nringnumber: ${r}\nbindnetaddr: 127.0.${r}.0\nmcastaddr: 239.1.1.${r}\nmcastport: 5405\n}\n`,
    )
    const totem = `version: 2\ntransport: iba\nwire: ${wire}\nnodeid: ${nodeId}\nrrp_mode: passive\n${interfaces.join('')}`
    const loaded = loadText(
      `totem {\n${totem}}\n${more}`,
      fakeHost({ interfaces: rings.map(r => `127.0.${r}.${nodeId}/24`) }),
    )
    assert.ok(loaded.ok)
    const setup = executiveSetup(loaded.configuration, undefined as never, { stateDir: undefined })
    const config = nodeConfig(setup)
    const log = (_level: string, _subsystem: string, line: string) => void this.lines.push(`${nodeId}: ${line}`)
    const openPort = (addresses: RdmaAddresses) => new ScriptedPort(this, addresses) as unknown as RdmaPort
    const transport = new RingsTransport(
      setup.transport as RingsTransportConfig,
      { ...ringsParts(config.wire, undefined), iba: { wire: config.wire, openPort } },
      {
        log,
        clock: () => this.now,
        sockets: socketLayer(),
        addFd: (fd, _, handler) => this.#handlers.set(fd, handler),
        removeFd: fd => this.#handlers.delete(fd),
      },
    )
    const node = new ClusterNode({
      config: { ...config, totem: { ...config.totem, netMtu: transport.fitFrames(config.totem.netMtu) } },
      output: { network: transport, log, persistRingSequence() {}, shutdownRequested() {} },
      random: () => 0.5,
      totemEvent: (now, event) => transport.totemEvent(now, event),
    })
    transport.attach(node, 0)
    const started = { node, transport }
    this.nodes.add(started)
    return started
  }

  stop(started: ScriptedNode): void {
    if (this.nodes.delete(started)) started.transport.close()
  }

  until(isMet: () => boolean): void {
    for (const deadline = this.now + 60_000; !isMet(); this.now++) {
      if (this.now === deadline) assert.fail(`timed out: ${isMet}\n${this.lines.slice(-30).join('\n')}`)
      for (const { eventFd, completionFd } of this.ports.values())
        for (const fd of [eventFd, completionFd]) this.#handlers.get(fd)?.(this.now, 0)
      for (const started of this.nodes) this.#expire(started)
    }
  }

  settle(): void {
    this.until(() =>
      [...this.nodes].every(
        ({ node }) => node.ring.state === 'operational' && node.ring.members.length === this.nodes.size,
      ),
    )
    const end = this.now + 300
    this.until(() => this.now === end)
  }

  #expire(started: ScriptedNode): void {
    try {
      for (const part of [started.transport, started.node]) if (part.nextDeadline() <= this.now) part.expire(this.now)
    } catch (error) {
      if (!(error instanceof TransportError)) throw error
      this.lines.push(`${started.node.nodeId}: exit: ${error.message}`)
      this.stop(started)
    }
  }
}
