// Compares locks, watchers and messages with etcd, ZooKeeper and NATS: three nodes each, alternating within one run
// (see contest.ts for prerequisites). `--write` records the table in docs/reference/measurements.md.

import { type ContestLoad, contest, OTHER_SYSTEMS } from './contest.js'

const LOADS: readonly ContestLoad[] = [
  {
    title: 'locks taken and released, per second',
    figure: 'rate',
    kind: 'lock',
    bytes: 0,
    inFlight: 1,
    // V8 needs longer to optimise the lock code.
    warmups: 5,
  },
  { title: 'from a write to a watcher at another node, ms', figure: 'ms', kind: 'watch', bytes: 0, inFlight: 1 },
  {
    title: 'messages of 4 KiB to three subscribers, per second',
    figure: 'rate',
    kind: 'publish',
    systems: ['shared', 'nats'],
    bytes: 4096,
    inFlight: 512,
  },
  {
    title: 'a new node has 10 000 entries of 1 KiB, ms',
    figure: 'ms',
    kind: 'newcomer',
    systems: ['shared'],
    entries: 10_000,
    bytes: 1024,
    inFlight: 1,
  },
]

await contest([{ name: 'corosync-ts', system: 'shared' }, ...OTHER_SYSTEMS], LOADS, 'services')
