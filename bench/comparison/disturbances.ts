// The everyday disturbances used in the comparison with the C daemon, each with its cluster and fault. The benchmark
// runs all of them; test/interop/comparison.test.ts runs those that have `expected`. At least one daemon always runs
// without interruption. Afterwards the trial repairs the network and waits for the ring to recover. Durations stay well
// away from the default timeouts: three nodes remove a silent node after 7.3 to 8 s.

import { pause } from '../../test/support/testbed/testbed.js'
import { HOST_QUEUE_BYTES } from '../network.js'
import { PARTIAL_CUT_MS, packetLoss, powerOff, SICK_FAULTS, type SickFault } from '../sick/faults.js'
import type { DisturbedRing, Firewall, Setup } from './disturbed-ring.js'

type Fault = (ring: DisturbedRing) => void | Promise<void>

export interface Disturbance extends Setup {
  /** The name that `--only` selects. Its first word is the category. */
  readonly name: string
  readonly title: string
  /** The node whose removal and notification are timed. */
  readonly victim?: number
  /** The node of the writer, whose daemon must run throughout. Defaults to 1. */
  readonly writer?: number
  /** A recurring fault, or one of the sick-node benchmark. These last long, and run in batches of their own. */
  readonly isSick?: true
  /** If true, a node restarts several times, so that its readmission is delayed by design. */
  readonly restartsRepeatedly?: boolean
  /** The duration of the flood, if any. Floods measure throughput, so no other disturbance runs at the same time. */
  readonly floodSeconds?: number
  /**
   * The outcome on every ring, where it does not depend on a race. Quorum is kept in all cases.
   * `no loss`: the fault ends before the timeouts, and no running node leaves.
   * `victim isolated`: the victim runs on, and leaves after the timeouts. No other node leaves.
   * `victim dead`: the victim's daemon does not return. No other node leaves.
   */
  readonly expected?: 'no loss' | 'victim isolated' | 'victim dead'
  /** Runs before the daemons start. */
  readonly network?: Fault
  /** Runs when the ring has formed, before the measurement. */
  readonly prepare?: (ring: DisturbedRing) => Promise<void>
  readonly disturb: (ring: DisturbedRing) => Promise<void>
}

type Script = Disturbance['disturb']

/** Answers with ICMP "port unreachable", as the host of a dead daemon does. */
const REJECT_INPUT: Firewall = { input: 'reject' }
const REJECT_ALL: Firewall = { input: 'reject', output: 'reject' }
/** The ring outlasts this. The links of libknet need a further 3 s to come up. */
const IFDOWN_MS = { knet: 3000, udpu: 6000 }
const SPARE_LINK_PORT = 5406
/** A supervisor restarts a crashed daemon after this time. */
const RESTART_MS = 1000
/** The buffer of a small router. */
const ROUTER_QUEUE_BYTES = 65_536
const FLOOD_SECONDS = 10
/**
 * A C ring's recovery from an MTU black hole varies by two token holds (1.4 s). The flood is long enough to keep that
 * within the margin.
 */
const HOLE_FLOOD_SECONDS = 20

function lasting(ms: number, fault: Fault): Script {
  return async ring => {
    await fault(ring)
    await ring.repair(ms)
  }
}

/** The fault lasts until node 2 and the others have each formed their own ring. */
function isolating(fault: Fault): Script {
  return async ring => {
    await fault(ring)
    await ring.split([2], except(ring, 2))
  }
}

function crashing(crashed: readonly number[], restarted: readonly number[]): Script {
  return async ring => {
    await Promise.all(crashed.map(node => ring.stop(node, 'SIGKILL')))
    await pause(RESTART_MS)
    await Promise.all(restarted.map(node => ring.start(node)))
  }
}

function crashingDuringPause(pauseMs: number): Script {
  return async ring => {
    ring.freeze(3)
    await Promise.all([ring.stop(2, 'SIGKILL'), ring.repair(pauseMs)])
  }
}

/** Cuts nodes 4 and 5 from the other three, until each site has its own ring. */
async function splitSites(ring: DisturbedRing): Promise<void> {
  ring.separate([1, 2, 3], [4, 5])
  await ring.split([1, 2, 3], [4, 5])
}

function except(ring: DisturbedRing, node: number): number[] {
  return ring.nodes.filter(other => other !== node)
}

/** It names no `victim`: whether and when a sick node is removed is a matter of chance, and later is not worse. */
function sick({ name, title, seconds, inflict }: SickFault): Disturbance {
  return {
    name: `sick-${name}`,
    title: `for ${seconds} s, node 2 ${title}`,
    isSick: true,
    restartsRepeatedly: name === 'crash-loop',
    disturb: ring => inflict(ring, 2, AbortSignal.timeout(seconds * 1000)),
  }
}

const flood: Script = ring => ring.flood(FLOOD_SECONDS)

export const DISTURBANCES: readonly Disturbance[] = [
  {
    name: 'firewall-all',
    title: 'all hosts reject incoming UDP for 1 s',
    expected: 'no loss',
    disturb: lasting(1000, ring => ring.firewall(ring.nodes, REJECT_INPUT)),
  },
  {
    name: 'firewall-all-udpu',
    title: 'all hosts reject UDP in both directions for 2 s',
    transport: 'udpu',
    expected: 'no loss',
    disturb: lasting(2000, ring => ring.firewall(ring.nodes, REJECT_ALL)),
  },
  {
    name: 'firewall-one',
    title: 'node 2 rejects UDP in both directions for 1 s',
    nodes: 2,
    quorum: 'two_node',
    victim: 2,
    expected: 'no loss',
    disturb: lasting(1000, ring => ring.firewall([2], REJECT_ALL)),
  },
  {
    name: 'firewall-drop',
    title: 'all hosts drop UDP for 2 s',
    expected: 'no loss',
    disturb: lasting(2000, ring => ring.firewall(ring.nodes, { input: 'drop', output: 'drop' })),
  },
  {
    name: 'firewall-rolling',
    title: 'one host after the other rejects packets with ICMP "administratively prohibited" for 1 s',
    expected: 'no loss',
    disturb: async ring => {
      for (const node of ring.nodes) {
        await ring.firewall([node], { input: 'reject with icmpx admin-prohibited' })
        await ring.repair(1000)
      }
    },
  },
  {
    name: 'firewall-lasting',
    title: 'node 2 rejects UDP in both directions until it is removed',
    victim: 2,
    expected: 'victim isolated',
    disturb: isolating(ring => ring.firewall([2], REJECT_ALL)),
  },
  {
    name: 'restart-rolling',
    title: 'nodes 1 and 2 are stopped and started, one after the other',
    writer: 3,
    disturb: async ring => {
      for (const node of [1, 2]) {
        await ring.stop(node, 'SIGTERM')
        await ring.start(node)
        await ring.recovered()
      }
    },
  },
  {
    name: 'crash',
    title: 'daemon 2 crashes',
    victim: 2,
    expected: 'victim dead',
    disturb: crashing([2], []),
  },
  {
    name: 'crash-restart',
    title: 'daemon 2 crashes and restarts',
    victim: 2,
    expected: 'no loss',
    disturb: crashing([2], [2]),
  },
  {
    name: 'crash-restart-udpu',
    title: 'daemon 1 crashes and restarts',
    transport: 'udpu',
    victim: 1,
    writer: 3,
    disturb: crashing([1], [1]),
  },
  {
    name: 'crash-one-down',
    title: 'daemon 2 crashes and restarts while node 3 is down',
    victim: 2,
    expected: 'no loss',
    prepare: ring => ring.stop(3, 'SIGTERM'),
    disturb: crashing([2], [2]),
  },
  {
    name: 'crash-two-both-restart',
    title: 'daemons 2 and 3 crash at once, and both restart',
    disturb: crashing([2, 3], [2, 3]),
  },
  {
    name: 'crash-two-one-restarts',
    title: 'daemons 2 and 3 crash at once, and 2 restarts',
    disturb: crashing([2, 3], [2]),
  },
  {
    name: 'crash-two-of-four',
    title: 'daemons 2 and 4 crash at once, and 4 restarts',
    nodes: 4,
    disturb: crashing([2, 4], [4]),
  },
  {
    name: 'crash-during-pause',
    title: 'daemon 2 crashes while node 3 is paused for 5 s',
    victim: 2,
    disturb: crashingDuringPause(5000),
  },
  {
    name: 'crash-during-pause-of-five',
    title: 'daemon 2 crashes while node 3 is paused for 7 s',
    nodes: 5,
    victim: 2,
    disturb: crashingDuringPause(7000),
  },
  {
    name: 'power-off',
    title: 'node 2 loses power',
    victim: 2,
    disturb: async ring => {
      await powerOff(ring, 2)
      await ring.split(except(ring, 2))
    },
  },
  {
    name: 'pause-short',
    title: 'node 2 is paused for 2 s',
    victim: 2,
    expected: 'no loss',
    disturb: lasting(2000, ring => ring.freeze(2)),
  },
  {
    name: 'pause-past-token',
    title: 'node 2 is paused for 5 s, longer than the token timeout',
    transport: 'udpu',
    victim: 2,
    expected: 'no loss',
    disturb: lasting(5000, ring => ring.freeze(2)),
  },
  {
    name: 'pause-long',
    title: 'node 2 is paused for 12 s',
    victim: 2,
    disturb: lasting(12_000, ring => ring.freeze(2)),
  },
  {
    name: 'cable-short',
    title: 'the cable of node 2 is unplugged for 3 s',
    victim: 2,
    expected: 'no loss',
    disturb: lasting(3000, ring => ring.pullCables([2])),
  },
  {
    name: 'cable-switch',
    title: 'all cables are out for 3 s',
    nodes: 5,
    disturb: lasting(3000, ring => ring.pullCables(ring.nodes)),
  },
  {
    name: 'cable-lasting',
    title: 'the cable of node 2 is unplugged until the node is removed',
    victim: 2,
    expected: 'victim isolated',
    disturb: isolating(ring => ring.pullCables([2])),
  },
  {
    name: 'cable-lasting-udpu',
    title: 'the cable of node 2 is unplugged until the node is removed',
    transport: 'udpu',
    victim: 2,
    disturb: isolating(ring => ring.pullCables([2])),
  },
  ...(['knet', 'udpu'] as const).flatMap((transport): Disturbance[] => [
    {
      name: `ifdown-short-${transport}`,
      title: `node 2 has no address for ${IFDOWN_MS[transport] / 1000} s`,
      transport,
      victim: 2,
      disturb: lasting(IFDOWN_MS[transport], ring => ring.ifdown(2)),
    },
    {
      name: `ifdown-lasting-${transport}`,
      title: 'node 2 has no address until it is removed',
      transport,
      victim: 2,
      disturb: isolating(ring => ring.ifdown(2)),
    },
    {
      name: `sites-once-${transport}`,
      title: 'nodes 4 and 5 return together from a partition',
      nodes: 5,
      transport,
      disturb: splitSites,
    },
    {
      name: `sites-thrice-${transport}`,
      title: 'nodes 4 and 5 return together from three partitions in a row',
      nodes: 5,
      transport,
      isSick: true,
      disturb: async ring => {
        for (let cuts = 0; cuts < 3; cuts++) {
          await ring.repair()
          await ring.recovered()
          await splitSites(ring)
        }
      },
    },
  ]),
  {
    name: 'ifdown-pair',
    title: 'node 2 has no address for 4.5 s',
    nodes: 2,
    transport: 'udpu',
    quorum: 'two_node',
    victim: 2,
    disturb: lasting(4500, ring => ring.ifdown(2)),
  },
  {
    name: 'spare-takes-over',
    title: 'one of the two cables of node 2 is unplugged for 10 s',
    links: 2,
    victim: 2,
    expected: 'no loss',
    disturb: lasting(10_000, ring => ring.pullCables([2])),
  },
  {
    name: 'spare-rejected',
    title: 'all hosts block the backup link, and node 2 is paused for 4 s',
    links: 2,
    victim: 2,
    expected: 'no loss',
    network: ring => ring.firewall(ring.nodes, { input: `udp dport ${SPARE_LINK_PORT} reject` }),
    disturb: lasting(4000, ring => ring.freeze(2)),
  },
  {
    name: 'spare-unplugged',
    title: 'the spare link of node 2 has never had a cable; its other cable is unplugged for 3 s',
    links: 2,
    victim: 2,
    network: ring => ring.pullCables([2], 1),
    disturb: lasting(3000, ring => ring.pullCables([2])),
  },
  {
    name: 'votes-cable',
    title: 'the cable of node 2 is unplugged until the node is removed',
    votes: [1, 1, 3],
    victim: 2,
    disturb: isolating(ring => ring.pullCables([2])),
  },
  {
    name: 'votes-crash',
    title: 'daemon 2 crashes and restarts',
    votes: [1, 3, 1],
    victim: 2,
    expected: 'no loss',
    disturb: crashing([2], [2]),
  },
  {
    name: 'votes-cut-spare',
    title: `nodes 2 and 3 do not reach each other for ${PARTIAL_CUT_MS / 1000} s`,
    votes: [1, 0, 1],
    disturb: lasting(PARTIAL_CUT_MS, ring => ring.separate([2], [3])),
  },
  {
    name: 'votes-cut-heavy',
    title: `nodes 3 and 4 do not reach each other for ${PARTIAL_CUT_MS / 1000} s`,
    nodes: 4,
    votes: [1, 1, 1, 3],
    disturb: lasting(PARTIAL_CUT_MS, ring => ring.separate([3], [4])),
  },
  {
    name: 'device-cable',
    title: 'the cable of node 2 is unplugged until the node is removed',
    nodes: 2,
    quorum: 'device',
    victim: 2,
    disturb: isolating(ring => ring.pullCables([2])),
  },
  {
    name: 'device-crash',
    title: 'daemon 2 crashes',
    nodes: 2,
    quorum: 'device',
    victim: 2,
    disturb: crashing([2], []),
  },
  {
    name: 'device-unreachable',
    title: 'daemon 2 crashes and restarts just after the arbiter has lost its cable',
    nodes: 2,
    quorum: 'device',
    victim: 2,
    disturb: async ring => {
      await ring.pullCables([ring.arbiter])
      await crashing([2], [2])(ring)
      await ring.repair(5000)
    },
  },
  {
    ...sick({ ...packetLoss(20), name: 'link', title: 'loses 20 % of the packets on its first link', seconds: 20 }),
    links: 2,
  },
  // The failures are `pause-long` and `power-off` above.
  ...SICK_FAULTS.filter(({ kind }) => kind !== 'failure').map(sick),
  {
    name: 'flood-100',
    title: 'a flood on links of 100 Mbit/s',
    nodes: 8,
    floodSeconds: FLOOD_SECONDS,
    network: ring => ring.limitLinks(100, HOST_QUEUE_BYTES),
    disturb: flood,
  },
  {
    name: 'flood-10',
    title: 'a flood on links of 10 Mbit/s',
    floodSeconds: FLOOD_SECONDS,
    network: ring => ring.limitLinks(10, HOST_QUEUE_BYTES),
    disturb: flood,
  },
  {
    name: 'flood-100-udpu',
    title: 'a flood on links of 100 Mbit/s',
    transport: 'udpu',
    floodSeconds: FLOOD_SECONDS,
    network: ring => ring.limitLinks(100, HOST_QUEUE_BYTES),
    disturb: flood,
  },
  {
    name: 'flood-10-udpu',
    title: 'a flood through switch ports of 10 Mbit/s with buffers of 64 KB',
    transport: 'udpu',
    floodSeconds: FLOOD_SECONDS,
    network: ring => {
      for (const node of ring.nodes) ring.limitPort(node, 10, ROUTER_QUEUE_BYTES)
    },
    disturb: flood,
  },
  {
    name: 'flood-slow-node',
    title: 'a flood at 100 Mbit/s; daemon 3 runs for only 10 ms in every 100 ms',
    nodes: 5,
    floodSeconds: FLOOD_SECONDS,
    network: ring => ring.limitLinks(100, HOST_QUEUE_BYTES),
    disturb: ring => {
      ring.throttle(3, 10, 100)
      return flood(ring)
    },
  },
  {
    name: 'flood-slow-link',
    title: 'a flood at 100 Mbit/s; node 3 can send only 10 Mbit/s',
    nodes: 5,
    floodSeconds: FLOOD_SECONDS,
    network: ring => {
      ring.limitLinks(100, HOST_QUEUE_BYTES, except(ring, 3))
      ring.limitLinks(10, HOST_QUEUE_BYTES, [3])
    },
    disturb: flood,
  },
  {
    name: 'flood-link-slows',
    title: 'a flood at 50 Mbit/s; after 6 s, node 3 can send only 1 Mbit/s',
    nodes: 5,
    floodSeconds: 2 * FLOOD_SECONDS,
    network: ring => ring.limitLinks(50, HOST_QUEUE_BYTES),
    disturb: async ring => {
      const slowed = pause(6000).then(() => ring.limitLinks(1, HOST_QUEUE_BYTES, [3]))
      await Promise.all([ring.flood(2 * FLOOD_SECONDS), slowed])
    },
  },
  {
    name: 'flood-delay',
    title: 'a flood at 100 Mbit/s, with a one-way delay of 50 ms between all nodes',
    nodes: 5,
    floodSeconds: FLOOD_SECONDS,
    network: ring => {
      ring.limitLinks(100, HOST_QUEUE_BYTES)
      return ring.delayLinks(50)
    },
    disturb: flood,
  },
  {
    name: 'mtu-from-start',
    title: 'a flood at 100 Mbit/s; the switch has always dropped packets above 1400 bytes',
    floodSeconds: FLOOD_SECONDS,
    network: ring => {
      ring.limitLinks(100, HOST_QUEUE_BYTES)
      ring.shrinkMtu(1400)
    },
    disturb: flood,
  },
  ...(['knet', 'udpu'] as const).map(
    (transport): Disturbance => ({
      name: transport === 'knet' ? 'mtu-hole' : 'mtu-hole-udpu',
      title: 'during a flood at 100 Mbit/s, the switch drops packets above 1400 bytes for 2 s',
      transport,
      floodSeconds: HOLE_FLOOD_SECONDS,
      network: ring => ring.limitLinks(100, HOST_QUEUE_BYTES),
      disturb: async ring => {
        const hole = pause(2000).then(() => lasting(2000, () => ring.shrinkMtu(1400))(ring))
        await Promise.all([ring.flood(HOLE_FLOOD_SECONDS), hole])
      },
    }),
  ),
]
