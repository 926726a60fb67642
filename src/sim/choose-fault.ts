// Generates one fault of a given kind, with a random duration and severity. Input: the scenario's random generator, the
// number of hosts and the timer scale. Must not depend on when the fault occurs.

import type { DiskDamage } from './disk.js'
import type { Fault, FaultName } from './faults.js'
import type { Prng } from './prng.js'

/**
 * `scale` is the ratio of the cluster's timers to the short timers, and `links` is the number of links between two
 * hosts. Returns undefined if the cluster is too small for the fault.
 */
export function chooseFault(prng: Prng, nodes: number, name: FaultName, scale: number, links = 1): Fault | undefined {
  const host = prng.int(nodes)
  const other = nodes > 1 ? (host + 1 + prng.int(nodes - 1)) % nodes : host
  // About half of the faults are shorter than a token timeout.
  const forMs = scale * (prng.chance(0.4) ? prng.exponential(150) : prng.between(300, 3000))
  if (nodes < 2 && NEEDS_TWO.has(name)) return undefined
  switch (name) {
    case 'partition': {
      const order = prng.shuffled(everyHost(nodes))
      const cut = 1 + prng.int(nodes - 1)
      const sides = [order.slice(0, cut), order.slice(cut)]
      if (cut > 1 && prng.chance(0.2)) sides.push(sides[0]!.splice(0, 1 + prng.int(cut - 1)))
      return { kind: 'partition', sides, forMs }
    }
    case 'oneway':
      return { kind: 'cut', from: host, to: other, forMs }
    case 'freeze':
      return { kind: 'freeze', from: host, to: other, forMs }
    case 'clog':
      return prng.chance(0.5)
        ? { kind: 'clog', from: host, to: other, forMs }
        : { kind: 'latency', from: host, to: other, extraMs: scale * prng.exponential(50), forMs }
    case 'swizzle': {
      const hosts = prng.shuffled(everyHost(nodes)).slice(0, 1 + prng.int(nodes))
      return { kind: 'swizzle', hosts, back: prng.shuffled(hosts), everyMs: scale * prng.exponential(100), forMs }
    }
    case 'bandwidth': {
      const hosts = prng.chance(0.3) ? everyHost(nodes) : [host]
      // The bandwidth ranges from barely noticeable to so low that sending one token visit's messages exceeds the token
      // timeout.
      const bytesPerMs = ((nodes * 10) / scale) * 10 ** prng.between(0, 2)
      const queueBytes = Math.ceil(bytesPerMs * scale * prng.between(10, 300))
      return { kind: 'bandwidth', hosts, bytesPerMs, queueBytes, forMs }
    }
    case 'mtu':
      return { kind: 'mtu', hosts: [host, other], bytes: prng.pick([300, 576, 1000, 1280, 1400]), forMs }
    case 'overflow': {
      const bufferBytes = prng.pick([2048, 4096, 16_384, 65_536])
      return { kind: 'overflow', host, readMs: prng.between(0.02, 1), bufferBytes, forMs }
    }
    case 'pause':
      return { kind: 'pause', host, forMs, inputFirst: prng.chance(0.5) }
    case 'crash':
      return { kind: 'crash', host, forMs: prng.chance(0.3) ? prng.between(0, 50) : forMs }
    case 'disk':
      return {
        kind: 'crash',
        host,
        forMs: prng.chance(0.3) ? prng.between(0, 50) : forMs,
        disk: chooseDamage(prng),
      }
    case 'leave':
      return { kind: 'leave', host, forMs: prng.chance(0.3) ? prng.between(0, 50) : forMs }
    case 'poweroff':
      return { kind: 'poweroff', host, forMs }
    case 'reject':
      if (prng.chance(0.6)) return chooseFirewall(prng, nodes, links, forMs)
      return {
        kind: 'reject',
        host,
        senders: prng.chance(0.5) ? [other] : everyHost(nodes),
        link: prng.int(links),
        forMs,
      }
    case 'forge':
      return { kind: 'forge', from: host, to: other, everyMs: prng.pick([2, 20, 200]), forMs }
    case 'interface':
      return { kind: 'interface', host }
    case 'link': {
      const [senders, receivers] = chooseEnds(prng, nodes, host, other)
      const loss = prng.chance(0.6) ? 1 : prng.between(0, 0.9)
      const extraMs = prng.chance(0.3) ? scale * prng.exponential(50) : 0
      return { kind: 'link', link: prng.int(links), senders, receivers, loss, extraMs, forMs }
    }
    case 'linkmtu': {
      // The minimum MTU of a link is 508.
      const bytes = prng.pick([400, 520, 576, 1000, 1272, 1400])
      return { kind: 'linkmtu', link: prng.int(links), hosts: [host, other], bytes, told: prng.chance(0.5), forMs }
    }
    case 'relink':
      return { kind: 'relink', link: prng.int(links), forMs }
    case 'rekey':
      return { kind: 'rekey', key: prng.int(KEYS), everyMs: scale * prng.exponential(50) }
    default:
      return undefined
  }
}

/** Generates a firewall fault on any subset of hosts and any range of links, in one or both directions. */
export function chooseFirewall(prng: Prng, nodes: number, links: number, forMs: number): Fault {
  const hosts = prng.shuffled(everyHost(nodes)).slice(0, 1 + prng.int(nodes))
  const incoming = prng.chance(0.8)
  const outgoing = !incoming || prng.chance(0.5)
  return { kind: 'firewall', hosts, link: prng.int(links), count: 1 + prng.int(links), incoming, outgoing, forMs }
}

/** The number of keys. Key 0 means no encryption. */
const KEYS = 4

const NEEDS_TWO: ReadonlySet<FaultName> = new Set([
  'partition',
  'oneway',
  'freeze',
  'clog',
  'swizzle',
  'bandwidth',
  'mtu',
  'link',
  'linkmtu',
  'reject',
  'forge',
])

/**
 * Chooses the senders and receivers of a link fault: one pair of hosts, one host or all hosts, in one or both
 * directions.
 */
function chooseEnds(prng: Prng, nodes: number, host: number, other: number): [number[], number[]] {
  const everybody = everyHost(nodes)
  const oneWay = prng.chance(0.4)
  switch (prng.int(3)) {
    case 0:
      return oneWay
        ? [[host], [other]]
        : [
            [host, other],
            [host, other],
          ]
    case 1:
      return prng.chance(0.5) ? [[host], everybody] : [everybody, [host]]
    default:
      return [everybody, everybody]
  }
}

function chooseDamage(prng: Prng): DiskDamage {
  const kind = prng.pick(['lost', 'torn', 'old'] as const)
  if (kind === 'lost') return { kind }
  return kind === 'torn' ? { kind, bytes: prng.int(8) } : { kind, writes: 1 + prng.int(6) }
}

function everyHost(nodes: number): number[] {
  return Array.from({ length: nodes }, (_, index) => index)
}
