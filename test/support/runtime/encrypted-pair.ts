// Two encrypting transports on loopback addresses, set up from configuration files as in a daemon, but without a ring.
// Both loops run in the calling thread. Node 1 sends, and only it has totem.threads.

import { ringsParts } from '../../../src/runtime/executive/legacy-setup.js'
import { RingLoop } from '../../../src/runtime/executive/loop.js'
import { executiveSetup, nodeConfig } from '../../../src/runtime/executive/setup.js'
import type { FdHandler } from '../../../src/runtime/executive/transport/transport.js'
import type { LogFilterState } from '../../../src/runtime/log/filter.js'
import { fakeHost, loadText } from '../engine/config-host.js'
import { freePort } from '../processes/free-port.js'
import { FakeNode, keptLog, MemoryRingId } from './fake-node.js'

export interface PairOptions {
  readonly wire: '3' | '2.4' | '1.4'
  readonly threads: number
  readonly offload: boolean
}

const TIMEOUT_MS = 60_000

function fileOf({ wire, threads, offload }: PairOptions, port: number): string {
  const transport = wire === '3' ? 'transport: knet\nknet_mtu: 1500' : `transport: udpu\nwire: ${wire}`
  const link =
    wire === '3'
      ? 'linknumber: 0\nknet_pong_count: 1\nknet_ping_interval: 200\nknet_ping_timeout: 60000'
      : 'ringnumber: 0'
  const nodes = [1, 2].map(id => `node {\nnodeid: ${id}\nring0_addr: 127.0.0.${id}\n}\n`).join('')
  return `totem {
version: 2
cluster_name: pair
secauth: on
threads: ${threads}
${transport}
interface {\n${link}\nmcastport: ${port}\n}
}
nodelist {\n${nodes}}
system {\nudp_offload: ${offload ? 'yes' : 'no'}\n}
`
}

function createLoop(nodeId: number, options: PairOptions, port: number, log: RingLoop['log']): RingLoop {
  const text = fileOf(options, port)
  const read = (file: string) => (file === 'corosync.conf' ? Buffer.from(text) : Buffer.alloc(256, 'a test key'))
  const result = loadText(text, fakeHost({ interfaces: [`127.0.0.${nodeId}/8`] }), { read })
  if (!result.ok) throw new Error(result.problems.map(problem => problem.message).join('; '))
  const setup = executiveSetup(result.configuration, {} as LogFilterState, { stateDir: undefined })
  const rings = ringsParts(nodeConfig(setup).wire, setup.legacyWire?.security)
  return new RingLoop({ transport: setup.transport, ringId: new MemoryRingId(), log, shutdownRequested() {}, rings })
}

export class EncryptedPair {
  readonly sender: RingLoop
  readonly receiver: RingLoop
  readonly sendingNode = new FakeNode()
  readonly receivingNode = new FakeNode()
  readonly receivingSockets: number[] = []
  /** The sender's log. */
  readonly lines: string[]

  /** Resolves once packets arrive in both directions. */
  static async open(options: PairOptions): Promise<EncryptedPair> {
    const pair = new EncryptedPair(options, await freePort())
    for (const [from, to] of [
      [pair.sender, pair.receivingNode],
      [pair.receiver, pair.sendingNode],
    ] as const) {
      let arrived = false
      to.onReceive = () => {
        arrived = true
      }
      pair.runUntil(() => {
        if (!arrived) from.transport.multicast(pairPacket(64, 0), 0, 64)
        return arrived
      })
    }
    return pair
  }

  private constructor(options: PairOptions, port: number) {
    const { lines, log } = keptLog()
    this.lines = lines
    this.sender = createLoop(1, options, port, log)
    this.receiver = createLoop(2, { ...options, threads: 0 }, port, () => {})
    const addFd = this.receiver.addFd.bind(this.receiver)
    this.receiver.addFd = (fd: number, events: number, handler: FdHandler) => {
      this.receivingSockets.push(fd)
      addFd(fd, events, handler)
    }
    this.sender.attach(this.sendingNode)
    this.receiver.attach(this.receivingNode)
    this.receiver.turn(0)
  }

  runUntil(done: () => boolean): void {
    const deadline = performance.now() + TIMEOUT_MS
    do {
      if (performance.now() > deadline) throw new Error(`timed out; the sender's log:\n${this.lines.join('\n')}`)
      this.sender.turn(0)
      this.receiver.turn(1)
    } while (!done())
  }

  close(): void {
    this.sender.close()
    this.receiver.close()
  }
}

/** A packet that the transports take for a message to all nodes, filled with `value` after its header. */
export function pairPacket(length: number, value: number): Uint8Array {
  return new Uint8Array(length).fill(1, 0, 1).fill(value, 16)
}
