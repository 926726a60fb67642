// `npm run bench NAME`: runs one benchmark of bench/. Without a name, it measures all tables of
// docs/reference/performance.md.
import { fileURLToPath } from 'node:url'
import { BENCH_PROJECT, CHECKOUT } from '../dist/bench/checkout.js'
import { TABLES } from '../dist/bench/tables.js'
import { installBenchProject } from './bench-project.mjs'
import { runNamed } from './run-named.mjs'

/** Benchmarks without a table in docs/reference/performance.md. Each is the file of its name in bench/. */
const OTHERS = [
  { name: 'compare', what: 'everyday faults on rings of C daemons, of ours, and mixed' },
  { name: 'alarms', what: 'false alarms of the failure detector in a simulated day' },
  { name: 'primary-merges', what: 'the pause of writes when a primary component splits and merges, by its size' },
  { name: 'cuts', what: 'one-way network failures, beside C' },
  { name: 'crowd', what: '200 clients of one daemon, some killed at random' },
  { name: 'overload', what: 'ten times the capacity and a restart, beside etcd; 5000 clients that reconnect at once' },
  { name: 'churn', what: 'whether memory and disk use level off while keys, jobs, locks and channels come and go' },
  { name: 'footprint', what: 'heaps and native memory of corosync-node under a churn of clients, locks and jobs' },
  { name: 'soak', what: 'whether the memory of daemons levels off in ten minutes of messages' },
  { name: 'pulls', what: 'replicated state under pulled cables, kills and freezes' },
  { name: 'release', what: 'durable writes and locks of embedded nodes, beside the previous release' },
  { name: 'removals', what: 'locks and writes with remove_slow_nodes, beside CPU hogs' },
  { name: 'threads', what: 'the encrypted send path of one node, with and without totem.threads' },
]

/** These call internal modules, which the archive does not export, or need the git history. */
const INTERNAL = ['alarms', 'recovery', 'simulated-nodes', 'threads']

const args = process.argv.slice(2)
const names = [...TABLES, ...OTHERS].map(({ name }) => name).filter(name => !INTERNAL.includes(name))
const wantsHelp = args.includes('--help') || args.includes('-h')
const usesArchive = !wantsHelp && (args.length === 0 || args[0].startsWith('-') || names.includes(args[0]))
if (usesArchive) installBenchProject(fileURLToPath(new URL(BENCH_PROJECT, CHECKOUT)))

const fileOf = program => `${usesArchive ? BENCH_PROJECT : ''}dist/bench/${program}.js`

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
