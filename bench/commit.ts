// Compares replicated writes with etcd, ZooKeeper and NATS JetStream: three nodes each, alternating within one run (see
// contest.ts for prerequisites). `--write` records the table in docs/reference/measurements.md.

import { type Contestant, type ContestLoad, contest, OTHER_SYSTEMS } from './contest.js'

const LOADS: readonly ContestLoad[] = [
  { title: '100 B, one at a time, ms', figure: 'ms', bytes: 100, inFlight: 1 },
  { title: '100 B, 64 in flight, writes/s', figure: 'rate', bytes: 100, inFlight: 64 },
  { title: '4 KiB, 64 in flight, writes/s', figure: 'rate', bytes: 4096, inFlight: 64 },
]

const OURS: readonly Contestant[] = [
  { name: 'corosync-ts, map', system: 'shared' },
  { name: 'corosync-ts, no quorum', system: 'ours', replica: {} },
  { name: 'corosync-ts, majority', system: 'ours', replica: { quorum: 'majority' } },
  { name: 'corosync-ts, majority, on disk', system: 'ours', replica: { quorum: 'majority', directory: '' } },
  {
    name: 'corosync-ts, majority, fsync',
    system: 'ours',
    replica: { quorum: 'majority', directory: '', fsync: true },
  },
]

await contest([...OURS, ...OTHER_SYSTEMS], LOADS, 'commit')
