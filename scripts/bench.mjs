// `npm run bench NAME`: runs one benchmark of bench/. Without a name, it measures all tables of
// docs/reference/measurements.md.
import { TABLES } from '../dist/bench/tables.js'
import { runNamed } from './run-named.mjs'

/** Benchmarks without a table in docs/reference/measurements.md. Each is the file of its name in bench/. */
const OTHERS = [
  { name: 'compare', what: 'everyday faults on rings of C daemons, of ours, and mixed' },
  { name: 'sick', what: 'writes on a healthy node while another is sick, beside C and etcd' },
  { name: 'notice', what: 'how soon a failed node is removed, beside C' },
  { name: 'alarms', what: 'false alarms of the failure detector in a simulated day' },
  { name: 'nodes', what: 'large clusters of real daemons, beside C' },
  { name: 'simulated-nodes', what: 'large clusters in the simulator' },
  { name: 'cuts', what: 'one-way network failures, beside C' },
  { name: 'crowd', what: '200 clients of one daemon, some killed at random' },
  { name: 'churn', what: 'whether memory and disk use level off while keys, jobs, locks and channels come and go' },
  { name: 'pulls', what: 'replicated state under pulled cables, kills and freezes' },
  { name: 'removals', what: 'locks and writes with remove_slow_nodes, beside CPU hogs' },
  { name: 'failover', what: 'failover time of a service, beside Pacemaker and keepalived' },
  { name: 'crypto', what: 'encryption and decryption of a packet', usage: '' },
  { name: 'threads', what: 'the encrypted send path of one node, with and without totem.threads' },
  { name: 'loopback', what: 'the cost of one datagram, by driver', usage: '[DATAGRAMS]' },
]

const fileOf = program => `dist/bench/${program}.js`

await runNamed(
  'bench',
  [
    // A table that shares the program of another is selected by its options.
    ...TABLES.map(({ name, what, program, options }) => ({
      name,
      what,
      file: fileOf(program),
      args: name === program ? [] : options,
    })),
    ...OTHERS.map(other => ({ ...other, file: fileOf(other.name) })),
  ],
  { file: fileOf('run') },
)
