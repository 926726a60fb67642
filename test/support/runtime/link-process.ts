// A host for link tests: a process in its own network namespace that drives a recording node with the real loop. It
// reads JSON commands on standard input ({run: [...]} a program, {open: transport}, {send: size, count}, {stats}), and
// replies to each with one line that includes the node's events.

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { parseIp } from '../../../src/engine/config/ip.js'
import { createPacketSecurity } from '../../../src/runtime/crypto/packet-security.js'
import { RingLoop } from '../../../src/runtime/executive/loop.js'
import type { RingsParts } from '../../../src/runtime/executive/transport/rings.js'
import type { RingsTransportConfig, TransportConfig } from '../../../src/runtime/net/transport.js'
import { FakeNode, MemoryRingId } from './fake-node.js'

export interface LinkCommand {
  run?: string[]
  open?: TransportConfig
  /** Protects the packets of redundant rings with SHA-1 and AES-256, using a key filled with this byte. */
  key?: number
  send?: { size: number; count: number }
  /**
   * Runs the loop until `received` datagrams have arrived, or the link is in `state`. `echoOf` probes that node's host
   * until it replies.
   */
  until?: { received?: number; state?: string; faulty?: number; echoOf?: number; ms: number }
}

export interface LinkReport {
  output: string
  state: string
  started: boolean
  interfaceChanges: number
  received: number
  from: string
  lines: string[]
  stats: Record<string, number>
  /** Numbers of FAULTY rings. */
  faulty: number[]
  ipv6Fragments: number
  /** The host in `until.echoOf` has answered. */
  echoed: boolean
}

const node = new FakeNode()
const lines: string[] = []
let loop: RingLoop | undefined
let received = 0
let from = ''
node.onReceive = (_buf, _off, _len, source) => {
  received++
  from = source
}

function ringsParts({ members }: RingsTransportConfig, key: number | undefined): RingsParts {
  return {
    security:
      key === undefined
        ? undefined
        : createPacketSecurity({ model: 'nss', cipher: 'aes256', hash: 'sha1', key: new Uint8Array(128).fill(key) }),
    addressOf: (nodeId, ring) =>
      parseIp(members.find(member => member.nodeId === nodeId)?.addresses[ring] ?? '')?.bytes,
  }
}

function hasEchoed(nodeId: number | undefined): boolean {
  return nodeId !== undefined && Number.isFinite(loop!.transport.signs!.hostAnsweredAt(nodeId))
}

function obey(command: LinkCommand): LinkReport {
  let output = ''
  if (command.run !== undefined) {
    const [program, ...args] = command.run
    const done = spawnSync(program!, args, { encoding: 'utf8' })
    output = done.stdout + done.stderr
  }
  if (command.open !== undefined) {
    loop = new RingLoop({
      transport: command.open,
      ...(command.open.transport === 'rings' ? { rings: ringsParts(command.open, command.key) } : {}),
      ringId: new MemoryRingId(),
      log: (_level, _subsystem, message) => lines.push(message),
      shutdownRequested: () => {},
    })
    loop.attach(node)
    loop.turn(0)
  }
  if (command.send !== undefined) {
    const { size, count } = command.send
    const frame = new Uint8Array(size)
    // A multicast of the older generations, whose transport looks at that.
    frame.set([1, 2, 0x22, 0xff])
    for (let i = 0; i < count; i++) loop!.transport.multicast(frame, 0, size)
    loop!.turn(0)
  }
  if (command.until !== undefined) {
    const { state, faulty, echoOf, received: wanted = 0, ms } = command.until
    const limit = performance.now() + ms
    const enough = () =>
      received >= wanted &&
      (echoOf === undefined || hasEchoed(echoOf)) &&
      (state === undefined || loop!.transport.linkState === state) &&
      (faulty === undefined || loop!.transport.rings()![faulty]!.faulty)
    while (!enough() && performance.now() < limit) {
      if (echoOf !== undefined) loop!.transport.signs!.askHost(echoOf)
      loop!.turn(20)
    }
  }
  const report: LinkReport = {
    output,
    state: loop?.transport.linkState ?? 'none',
    started: node.startedWith !== undefined,
    interfaceChanges: node.interfaceChanges,
    received,
    from,
    lines: lines.splice(0),
    stats: { ...(loop?.transport.stats as unknown as Record<string, number>) },
    faulty: (loop?.transport.rings() ?? []).filter(ring => ring.faulty).map(ring => ring.number),
    ipv6Fragments: Number(/Ip6FragCreates\s+(\d+)/.exec(readFileSync('/proc/self/net/snmp6', 'utf8'))?.[1] ?? 0),
    echoed: hasEchoed(command.until?.echoOf),
  }
  received = 0
  return report
}

for await (const line of createInterface(process.stdin)) {
  console.log(JSON.stringify(obey(JSON.parse(line) as LinkCommand)))
}
