// `npm run bench NAME`: runs one benchmark of bench/. Without a name, it measures all tables of
// docs/reference/performance.md.
import { TABLES } from '../dist/bench/tables.js'
import { runNamed } from './run-named.mjs'

/** Benchmarks without a table in docs/reference/performance.md. Each is the file of its name in bench/. */
const OTHERS = [
  { name: 'compare', what: 'everyday faults on rings of C daemons, of ours, and mixed' },
  { name: 'alarms', what: 'false alarms of the failure detector in a simulated day' },
  { name: 'nodes', what: 'large clusters of real daemons, beside C' },
  { name: 'simulated-nodes', what: 'large clusters in the simulator' },
  { name: 'cuts', what: 'one-way network failures, beside C' },
  { name: 'crowd', what: '200 clients of one daemon, some killed at random' },
  { name: 'churn', what: 'whether memory and disk use level off while keys, jobs, locks and channels come and go' },
  { name: 'soak', what: 'whether the memory of daemons levels off in ten minutes of messages' },
  { name: 'pulls', what: 'replicated state under pulled cables, kills and freezes' },
  { name: 'removals', what: 'locks and writes with remove_slow_nodes, beside CPU hogs' },
  { name: 'threads', what: 'the encrypted send path of one node, with and without totem.threads' },
]

const fileOf = program => `dist/bench/${program}.js`

await runNamed(
  'bench',
  [
    ...TABLES.map(({ name, what, program, options }) => ({
      name,
      what,
      file: fileOf(program),
      args: options,
    })),
    ...OTHERS.map(other => ({ ...other, file: fileOf(other.name) })),
  ],
  { file: fileOf('run') },
)
