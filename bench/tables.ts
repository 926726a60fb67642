// The tables of docs/reference/measurements.md: which program measures each, and how it runs in a trial.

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
  /** True for a slow benchmark, which runs only when it is named. */
  readonly isLong?: boolean
}

const QUICK_LOAD = ['--rounds', '1', '--seconds', '0.1']
const QUICK_CONTEST = [...QUICK_LOAD, '--warmup', '0.1']

export const TABLES: readonly BenchTable[] = [
  {
    name: 'wire',
    what: 'rings of 3 to 16 nodes, beside C and the limit of the network',
    program: 'wire',
    quick: ['--nodes', '3', '--seconds', '1'],
    places: ['wire'],
  },
  {
    name: 'ring',
    what: 'a ring over udpu, C programs and the engine inside, beside C',
    program: 'ring',
    quick: [...QUICK_LOAD, '--sizes', '64,65536'],
    places: ['udpu', 'embedded'],
  },
  {
    name: 'knet',
    what: 'a ring over knet, in the clear and encrypted, beside C',
    program: 'ring',
    options: ['--transport', 'knet'],
    quick: [...QUICK_LOAD, '--sizes', '64,65536'],
    places: ['knet', 'knet-sealed'],
  },
  {
    name: 'jumbo',
    what: 'large messages in jumbo frames, beside C',
    program: 'jumbo',
    quick: QUICK_LOAD,
    places: ['jumbo'],
  },
  {
    name: 'legacy',
    what: 'rings on the protocols of 1.4 and 2.4, beside their daemons',
    program: 'legacy',
    quick: QUICK_LOAD,
    places: ['legacy-1.4', 'legacy-2.4'],
  },
  {
    name: 'ipc',
    what: 'C programs on our server, beside one on libqb',
    program: 'ipc',
    options: ['--rounds', '5'],
    quick: ['--rounds', '1'],
    places: ['ipc'],
  },
  {
    name: 'client',
    what: 'the library as a client, beside libqb',
    program: 'client',
    options: ['--rounds', '3'],
    quick: ['--rounds', '1'],
    places: ['client'],
  },
  {
    name: 'commit',
    what: 'replicated writes beside etcd, ZooKeeper and NATS',
    program: 'commit',
    quick: QUICK_CONTEST,
    places: ['commit'],
  },
  {
    name: 'services',
    what: 'locks, watchers and messages beside the same',
    program: 'services',
    quick: QUICK_CONTEST,
    places: ['services'],
  },
  {
    name: 'durable',
    what: 'maps and locks on a real disk beside etcd, and the restart of a node',
    program: 'durable',
    quick: [...QUICK_CONTEST, '--entries', '1000'],
    places: ['durable'],
  },
  {
    name: 'large-state',
    what: 'pauses, memory and writes with a large map, beside etcd',
    program: 'large-state',
    quick: ['--divide', '200', '--seconds', '0.2'],
    places: ['large-state'],
    isLong: true,
  },
  {
    name: 'network-clients',
    what: 'writes and locks over TLS beside etcd, and the cost of idle sessions',
    program: 'network-clients',
    quick: ['--rounds', '1', '--seconds', '0.2', '--sessions', '6', '--max-lease', '2'],
    places: ['network-clients', 'idle-sessions'],
    isLong: true,
  },
  {
    name: 'increments',
    what: 'increments of one key beside plain writes',
    program: 'increments',
    quick: ['--rounds', '1'],
    places: ['increments'],
  },
  {
    name: 'scale',
    what: 'an operation beside 100 000 others',
    program: 'scale',
    quick: ['--many', '1000'],
    places: ['scale'],
  },
  {
    name: 'server-clients',
    what: 'clients of the coordination server: start, memory and calls, beside etcd',
    program: 'server-clients',
    quick: ['--megabytes', '1', '--calls', '5', '--rounds', '1'],
    places: ['server-clients'],
  },
  {
    name: 'checkpoints',
    what: '1 KiB checkpoint writes from C, beside an embedded Node.js program',
    program: 'checkpoints',
    quick: ['--rounds', '1', '--writes', '20'],
    places: ['checkpoints'],
  },
  {
    name: 'scrape',
    what: 'what it costs to scrape the metrics',
    program: 'scrape',
    options: ['--rounds', '5', '--pings', '5000'],
    quick: ['--rounds', '1', '--pings', '100'],
    places: ['scrape'],
  },
  {
    name: 'tools',
    what: 'tools beside the shortest program of Node.js',
    program: 'tools',
    options: ['--rounds', '11'],
    quick: ['--rounds', '1'],
    places: ['tools'],
  },
  {
    name: 'start',
    what: 'the start of a ring of three nodes, beside C',
    program: 'start',
    options: ['--rounds', '5'],
    quick: ['--rounds', '1'],
    places: ['start'],
  },
  {
    name: 'idle',
    what: 'idle daemons, and their memory after a load, beside C',
    program: 'idle',
    options: ['--seconds', '30'],
    quick: ['--seconds', '1'],
    places: ['idle'],
  },
  {
    name: 'simulator',
    what: 'the simulator beside real time',
    program: 'simulator',
    quick: ['--seeds', '1'],
    places: ['simulator'],
  },
  {
    name: 'soak',
    what: 'memory in ten minutes of load',
    program: 'soak',
    quick: ['--minutes', '2'],
    places: ['soak'],
    isLong: true,
  },
]
