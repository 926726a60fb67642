// Compares the default durable storage with etcd: three nodes each, all syncing to the same disk (`--directory`),
// alternating within one run (see contest.ts for prerequisites). `--write` records the table in
// docs/reference/measurements.md.

import { type Contestant, type ContestLoad, contest, OTHER_SYSTEMS } from './contest.js'

const LOADS: readonly ContestLoad[] = [
  // V8 compiles a function after thousands of calls, which takes seconds for the loads with one call at a time.
  { title: '100 B, one at a time, ms', figure: 'ms', bytes: 100, inFlight: 1, warmups: 5 },
  { title: '100 B, 64 in flight, writes/s', figure: 'rate', bytes: 100, inFlight: 64 },
  { title: 'locks taken and released, per second', figure: 'rate', kind: 'lock', bytes: 0, inFlight: 1, warmups: 5 },
  {
    title: 'restart of a node that missed 1000 writes, ms',
    figure: 'ms',
    kind: 'restart',
    systems: ['shared'],
    entries: 1_000_000,
    missed: 1000,
    bytes: 100,
    inFlight: 1,
  },
]

const OURS: readonly Contestant[] = [
  { name: 'corosync-ts, on disk', system: 'shared', replica: { directory: '' } },
  { name: 'corosync-ts, memory only', system: 'shared' },
]

const ETCD = OTHER_SYSTEMS.filter(({ system }) => system === 'etcd')

await contest([...OURS, ...ETCD], LOADS, 'durable', { needsDisk: true })
