// A node's state as tests of metrics and the status page need it: node 1 of three, two links, node 3 was killed.

import { createTotemStats } from '../../../src/engine/totem/events.js'
import type { MembershipRecord } from '../../../src/runtime/observe/membership-record.js'
import type { NodeSnapshot } from '../../../src/runtime/observe/snapshot.js'

const link = (nodeId: number, number: number, connected: boolean) => ({
  nodeId,
  link: number,
  connected,
  pings: 100,
  pongs: 99,
  loss: connected ? 0 : 400,
  latency: 180,
  mtu: 1446,
  failures: connected ? 0 : 1,
})

export const SNAPSHOT: NodeSnapshot = {
  time: Date.UTC(2026, 0, 2, 3, 4, 5),
  nodeId: 1,
  clusterName: 'demo',
  ring: { nodeId: 1, seq: 0x1c },
  state: 'operational',
  synchronised: true,
  members: [1, 2],
  nodes: [1, 2, 3].map(nodeId => ({
    nodeId,
    name: `n${nodeId}`,
    addresses: [`10.0.0.${nodeId}`, `10.0.1.${nodeId}`],
    member: nodeId < 3,
    votes: 1,
    sharedState: true,
  })),
  totem: { ...createTotemStats(), mcast_tx: 12, operational_token_lost: 1 },
  token: {
    meanIntervalMs: 1.25,
    rotationMs: 1.25,
    timeoutMs: 1000,
    counts: [0, 1, 2, 3, 4, 5, 0, 0, 0, 0, 0, 0, 0, 0, 1],
    sumMs: 4200,
  },
  delay: { counts: [0, 0, 5, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], sumMs: 6 },
  queueFree: 60,
  transport: { receivedBytes: 1000, sentBytes: 2000, sendFailures: 0 },
  links: [link(2, 0, true), link(2, 1, true), link(3, 0, false), link(3, 1, false)],
  quorum: { hasProvider: true, quorate: true, expected: 3, highestExpected: 3, total: 2, needed: 2 },
  groups: [{ name: 'or"ders', members: 4, isBuiltIn: false }],
  programs: 5,
  heapBytes: 12_000_000,
  fastPath: { isOn: true, loans: 31, acknowledgedSends: 30, rounds: 12, directMessages: 29, timeouts: 1 },
}

/** The membership record of node 3's failure. */
export const RECORD: MembershipRecord = {
  schema: 'corosync-membership/1',
  number: 2,
  time: SNAPSHOT.time,
  localNodeId: 1,
  before: { nodeId: 1, seq: 0x18, members: [1, 2, 3] },
  after: { nodeId: 1, seq: 0x1c, members: [1, 2] },
  joined: [],
  left: [3],
  unannounced: [3],
  tookMs: 1290,
  grounds: [
    { afterMs: 0, kind: 'tokenLost', ms: 1000 },
    { afterMs: 1200, kind: 'silent', nodes: [3] },
  ],
  token: { timeoutMs: 1000, ageMs: 1001 },
  standstillMs: 0,
  earlierStandstillMs: 0,
  retransmitsAsked: 0,
  links: [
    {
      nodeId: 3,
      link: 0,
      connected: false,
      heard: false,
      answered: false,
      down: 'unreachable',
      loss: 400,
      latency: 180,
    },
  ],
  refusals: [],
}
