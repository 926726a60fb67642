// Runs interoperation test files in one pool. Some mostly wait for timeouts and others flood a ring, so the pool limits
// their total CPU use instead of their number.
import { availableParallelism } from 'node:os'
import { basename } from 'node:path'

/** The approximate duration of each file in seconds, and the average number of cores that it uses. */
const COSTS = {
  // Its clients must keep their leases during restarts under load, which other files can starve for longer.
  upgrade: [300, 2],
  tools: [260, 0.35],
  votequorum: [170, 0.15],
  knet: [120, 0.45],
  // It starts 72 daemons at once, which starves rings with short timers.
  comparison: [110, 2],
  'floating-address': [105, 0.4],
  libraries: [90, 0.2],
  client: [85, 0.75],
  pacemaker: [80, 0.35],
  'failure-detection': [75, 0.2],
  udpu: [70, 0.6],
  'knet-keys': [65, 0.35],
  install: [70, 1.1],
  'cpg-transcripts': [60, 0.2],
  incidents: [60, 0.3],
  'two-nodes': [60, 0.6],
  defaults: [55, 0.2],
  availability: [55, 0.5],
  package: [50, 0.6],
  'changing-members': [50, 0.8],
  notifyd: [45, 0.15],
  sharing: [45, 0.4],
  'shell-failover': [45, 0.3],
  alerts: [45, 0.7],
  'old-files': [45, 0.35],
  standalone: [56, 0.6],
  'python-client': [35, 0.5],
  'python-install': [10, 0.8],
  'embedded-key-rotation': [16, 0.6],
  'client-faults': [40, 1],
  'worker-upgrade': [8, 0.7],
  'portable-daemon': [30, 0.6],
  statefulset: [40, 1],
  reconnect: [40, 1.2],
  'knet-links': [40, 0.2],
  'live-names': [35, 0.8],
  'c-libraries': [35, 1],
  cuts: [35, 0.5],
  maintenance: [30, 1],
  manual: [30, 0.3],
  portable: [30, 1],
  reload: [30, 0.3],
  replicas: [30, 1],
  rpm: [30, 0.9],
  'c-groups': [15, 1.2],
  'c-confdb-sam': [20, 0.6],
  'private-node': [15, 1],
  operations: [25, 0.8],
  qdevice: [25, 0.2],
  'shell-detached': [23, 0.3],
  managers: [20, 0.5],
  nodelists: [20, 0.15],
  udp: [20, 0.75],
  'udpu-ipv6': [20, 0.75],
  dgram: [20, 0.75],
  ipc: [20, 0.8],
  hardening: [20, 0.8],
  record: [20, 0.8],
  rings: [20, 0.5],
  'slow-links': [20, 0.5],
  link: [15, 0.7],
  'shell-lock': [15, 0.7],
  container: [15, 0.5],
  voters: [15, 0.8],
  capture: [15, 0.7],
  blackbox: [15, 0.4],
  cmapctl: [15, 0.3],
  shutdown: [15, 0.3],
  'status-page': [15, 0.6],
  'status-usage': [16, 0.5],
  'first-cluster': [22, 0.5],
  programs: [15, 0.7],
  'hostile-programs': [15, 1],
  interruptions: [10, 0.5],
  'no-cable': [10, 0.3],
}
/** Short files are not listed. They spend their time on starting processes. */
const DEFAULT_COST = [7, 0.8]
/** Even a file that mostly waits has bursts, such as the start of a cluster. This limits how many can coincide. */
const FILES_PER_CORE = 2

function costOf(test) {
  const [seconds, cores] = COSTS[basename(test)] ?? DEFAULT_COST
  return { seconds, cores }
}

/** Calls `run` for each test. The longest one that fits the free cores starts next. */
export async function runPooled(tests, run, capacity = availableParallelism()) {
  const waiting = tests.toSorted((a, b) => costOf(b).seconds - costOf(a).seconds)
  const running = new Map()
  const fits = test =>
    running.size < capacity * FILES_PER_CORE &&
    [...running.keys(), test].reduce((sum, each) => sum + costOf(each).cores, 0) <= capacity
  while (waiting.length > 0) {
    const next = running.size === 0 ? 0 : waiting.findIndex(fits)
    if (next === -1) await Promise.race(running.values())
    else {
      const [test] = waiting.splice(next, 1)
      const finished = run(test).finally(() => running.delete(test))
      running.set(test, finished)
    }
  }
  await Promise.all(running.values())
}
