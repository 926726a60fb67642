// The tables of docs/reference/performance.md: which program measures each, and how it runs in a trial.

import type { Product } from './provenance.js'

export interface BenchTable {
  /** The name for `--only`. `npm run bench NAME` measures this table alone. */
  readonly name: string
  readonly what: string
  /** The benchmark's file in this folder, and its options. */
  readonly program: string
  readonly options?: readonly string[]
  /** Extra options for a short trial run, whose figures are meaningless. */
  readonly quick: readonly string[]
  /** The names of the page's `bench:NAME` sections that the benchmark writes. */
  readonly places: readonly string[]
  /** The products whose versions are recorded with the table. */
  readonly peers?: readonly Product[]
  /** True if the benchmark needs more than the npm archive has. `INTERNAL` in scripts/bench.mjs must list it too. */
  readonly runsInCheckout?: boolean
  /** The time limit of a benchmark that needs longer than the others. */
  readonly limitMinutes?: number
}

const QUICK_LOAD = ['--rounds', '1', '--seconds', '0.1']
const QUICK_WIRE = ['--nodes', '3', '--seconds', '1']

export const TABLES: readonly BenchTable[] = [
  {
    name: 'sick',
    what: 'writes on a healthy node while another is sick, beside C and etcd',
    program: 'sick',
    quick: ['--faults', 'freeze'],
    places: ['sick'],
    peers: ['corosync', 'etcd'],
  },
  {
    name: 'wire',
    what: 'new rings and idle daemons, beside C',
    program: 'wire',
    options: ['--rows', 'light,cold,idle,memory'],
    quick: QUICK_WIRE,
    places: ['wire'],
    peers: ['corosync'],
  },
  {
    name: 'links',
    what: 'a flood over slow links, beside C',
    program: 'wire',
    options: ['--rows', 'one,start'],
    quick: QUICK_WIRE,
    places: ['links'],
    peers: ['corosync'],
  },
  {
    name: 'delayed-ring',
    what: 'messages in a large ring with a network delay, beside C',
    program: 'wire',
    options: ['--rows', 'delayed,fast-path'],
    quick: ['--seconds', '1'],
    places: ['delayed-ring'],
    peers: ['corosync'],
  },
  {
    name: 'knet',
    what: 'messages over encrypted knet, beside C',
    program: 'ring',
    options: ['--transport', 'knet', '--offload', 'off,on'],
    quick: [...QUICK_LOAD, '--sizes', '64,65536'],
    places: ['knet-sealed'],
    peers: ['corosync'],
  },
  {
    name: 'everyday',
    what: 'isolated writes and reads over TLS, the start and the memory, beside etcd',
    program: 'everyday',
    quick: ['--calls', '3', '--idle', '0', '--warm-up', '30'],
    places: ['everyday'],
    peers: ['etcd'],
  },
  {
    name: 'delay',
    what: 'writes, reads and locks over TLS with a network delay between the servers, beside etcd',
    program: 'delay',
    quick: ['--rows', '3x1', '--calls', '1', '--warm-up', '30'],
    places: ['delay'],
    peers: ['etcd'],
  },
  {
    name: 'daemon-writes',
    what: 'isolated durable writes through the daemon and the coordination server, beside embedded nodes',
    program: 'daemon-writes',
    quick: ['--nodes', '1', '--calls', '3', '--idle', '0'],
    places: ['daemon-writes'],
    peers: [],
  },
  {
    name: 'durable',
    what: 'writes and locks of embedded nodes on a disk, beside etcd',
    program: 'durable',
    quick: QUICK_LOAD,
    places: ['durable'],
    peers: ['etcd'],
  },
  {
    name: 'network-clients',
    what: 'writes and locks over TLS in the steady state, beside etcd',
    program: 'network-clients',
    options: ['--sessions', '0'],
    quick: ['--passes', '2', '--seconds', '0.1', '--max-lease', '2'],
    places: ['network-clients'],
    peers: ['etcd'],
  },
  {
    name: 'idle-sessions',
    what: 'the CPU time and memory of idle sessions',
    program: 'network-clients',
    options: ['--passes', '0'],
    quick: ['--sessions', '6', '--max-lease', '2'],
    places: ['idle-sessions'],
  },
  {
    name: 'ring',
    what: 'messages over udpu, from C clients and embedded nodes, beside C',
    program: 'ring',
    quick: [...QUICK_LOAD, '--sizes', '64'],
    places: ['udpu', 'embedded'],
    peers: ['corosync'],
  },
  {
    name: 'old-rings',
    what: 'messages with secauth and over passive redundant rings, with the protocol of corosync 1.4',
    program: 'old-rings',
    quick: [...QUICK_LOAD, '--sizes', '1024'],
    places: ['old-rings'],
  },
  {
    name: 'portable-udpu',
    what: 'messages of the portable daemon over udpu, beside C',
    program: 'ring',
    options: ['--transport', 'udpu', '--only', 'c,portable', '--sizes', '1024'],
    quick: QUICK_LOAD,
    places: ['portable-udpu'],
    peers: ['corosync'],
  },
  {
    name: 'portable-knet',
    what: 'messages of the portable daemon over encrypted knet, beside C',
    program: 'ring',
    options: ['--transport', 'knet', '--only', 'c,portable', '--sizes', '1024'],
    quick: QUICK_LOAD,
    places: ['portable-knet'],
    peers: ['corosync'],
  },
  {
    name: 'start',
    what: 'the start of a ring of three nodes, beside C',
    program: 'start',
    quick: ['--rounds', '1'],
    places: ['start'],
    peers: ['corosync'],
  },
  {
    name: 'notice',
    what: 'how soon a failed node is removed, beside C',
    program: 'notice',
    quick: ['--nodes', '3', '--faults', 'kill'],
    places: ['notice'],
    peers: ['corosync'],
  },
  {
    name: 'nodes',
    what: 'large clusters of real daemons, beside C',
    program: 'nodes',
    options: ['--nodes', '32', '--send-join', '80', '--transport', 'udpu', '--restarts', '0'],
    quick: ['--nodes', '4', '--seconds', '1'],
    places: ['nodes'],
    peers: ['corosync'],
  },
  {
    name: 'simulated-nodes',
    what: 'large clusters in the simulator',
    program: 'simulated-nodes',
    options: ['--nodes', '128', '--send-join', '80', '--restarts', '1'],
    quick: ['--nodes', '4'],
    places: ['simulated-nodes'],
    runsInCheckout: true,
  },
  {
    name: 'embedded-ring',
    what: 'the start of 3 and 16 embedded nodes, and their writes while nodes restart or freeze',
    program: 'embedded-ring',
    quick: ['--nodes', '3'],
    places: ['embedded-ring'],
  },
  {
    name: 'large-state',
    what: 'pauses, memory and writes with a large map, beside etcd',
    program: 'large-state',
    quick: ['--divide', '200', '--seconds', '0.2'],
    places: ['large-state'],
    peers: ['etcd'],
  },
  {
    name: 'calls',
    what: 'maps, restarts, backups, channels, queues, Python and the tools, beside etcd and NATS',
    program: 'calls',
    quick: ['--divide', '100'],
    places: ['calls-maps', 'calls-restarts', 'calls-messaging', 'calls-programs'],
    peers: ['etcd', 'NATS'],
    limitMinutes: 30,
  },
  {
    name: 'failover',
    what: 'the failover of a service, beside Pacemaker',
    program: 'failover',
    options: ['--only', 'pacemaker'],
    quick: [],
    places: ['failover'],
    peers: ['Pacemaker', 'corosync'],
  },
  {
    name: 'recovery',
    what: 'everyday faults of Redis, PostgreSQL and nginx, beside Pacemaker',
    program: 'recovery',
    options: ['--managers', 'current,pacemaker'],
    quick: ['--services', 'redis', '--scenarios', 'crash'],
    places: ['recovery'],
    peers: ['Pacemaker', 'corosync'],
    runsInCheckout: true,
    limitMinutes: 60,
  },
  {
    name: 'waits',
    what: 'the gaps that a client sees in a failover without fencing',
    program: 'failover',
    options: ['--only', 'waits'],
    quick: [],
    places: ['waits'],
  },
  {
    name: 'keepalived',
    what: 'the failover of an address, beside keepalived',
    program: 'failover',
    options: ['--only', 'keepalived'],
    quick: [],
    places: ['keepalived'],
    peers: ['keepalived'],
  },
  {
    name: 'stateful-failover',
    what: 'the gaps of a session server with a hot standby, beside keepalived',
    program: 'stateful-failover',
    quick: [],
    places: ['stateful-failover'],
    peers: ['keepalived'],
  },
  {
    name: 'c-libraries',
    what: 'CPG, EVS, events and checkpoints from C, beside openais, libcpg and a Node.js client',
    program: 'c-libraries',
    quick: ['--nodes', '1', '--rounds', '1', '--ms', '20'],
    places: ['c-libraries', 'c-cpg'],
    peers: ['libcpg'],
  },
  {
    name: 'sa-growth',
    what: 'the calls of every SA Forum service from C, with many items and with a tenth of them',
    program: 'sa-growth',
    quick: ['--divide', '100'],
    places: ['sa-growth'],
  },
  {
    name: 'evsbench',
    what: 'large EVS messages from C, with standard and jumbo frames, beside corosync 1.4.10',
    program: 'evsbench',
    quick: ['--nodes', '1', '--rounds', '1', '--ms', '20'],
    places: ['evsbench'],
  },
]
