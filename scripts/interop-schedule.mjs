// Runs interoperation test files in one pool. Some mostly wait for timeouts and others flood a ring, so the pool limits
// their total CPU use instead of their number.
import { availableParallelism } from 'node:os'
import { basename } from 'node:path'

/** The approximate duration of each file in seconds, and the average number of cores that it uses. */
const COSTS = {
  // Their clients must keep their leases during restarts under load, which other files can starve for longer.
  'upgrade-daemons': [330, 2],
  upgrade: [185, 2],
  'operate-node': [45, 2],
  // It restarts servers in the seconds before a daemon replaces its frozen agent.
  'former-active': [40, 2],
  tools: [239, 0.4],
  'upgrade-files': [140, 0.6],
  'upgrade-replicas': [15, 1],
  'upgrade-application': [150, 0.5],
  'upgrade-transfers': [15, 1],
  'upgrade-unfinalized': [20, 1],
  'upgrade-clean-stops': [20, 1],
  'upgrade-splits': [200, 1.2],
  'upgrade-primary': [75, 1.2],
  votequorum: [131, 0.2],
  'floating-address': [116, 0.4],
  // It starts 72 daemons at once, which starves rings with short timers.
  comparison: [110, 2],
  knet: [108, 0.4],
  install: [106, 0.7],
  standalone: [86, 0.4],
  'stateful-failover': [125, 0.8],
  'failover-recipes': [84, 0.3],
  sharing: [77, 0.3],
  client: [75, 0.7],
  udpu: [74, 0.45],
  package: [72, 0.35],
  libraries: [72, 0.2],
  pacemaker: [70, 0.3],
  availability: [62, 0.4],
  'fencing-choice': [110, 0.5],
  'open-ring': [70, 0.6],
  incidents: [62, 0.25],
  'shell-failover': [61, 0.25],
  'knet-keys': [60, 0.4],
  'failure-detection': [59, 0.25],
  'two-nodes': [58, 0.85],
  'changing-members': [57, 0.6],
  alerts: [56, 0.75],
  'cluster-names': [40, 0.6],
  statefulset: [56, 0.85],
  notifyd: [53, 0.15],
  defaults: [52, 0.15],
  'python-client': [50, 0.3],
  'client-faults': [48, 0.95],
  'c-libraries': [48, 0.45],
  manual: [47, 0.3],
  'knet-links': [45, 0.15],
  'first-cluster': [45, 0.15],
  'old-files': [44, 0.3],
  'cpg-transcripts': [44, 0.35],
  operations: [44, 0.6],
  cuts: [41, 0.8],
  reconnect: [38, 1.1],
  'portable-daemon': [34, 0.45],
  'interrupted-recovery': [6, 0.3],
  'c-confdb-sam': [30, 0.4],
  maintenance: [30, 0.5],
  'udpu-ipv6': [30, 0.6],
  'slow-links': [28, 0.35],
  reload: [27, 0.3],
  'shell-detached': [27, 0.25],
  'live-names': [26, 1.45],
  'embedded-key-rotation': [26, 0.5],
  portable: [26, 1],
  'primary-component': [24, 0.6],
  'tool-exit-codes': [24, 0.3],
  nodelists: [22, 0.15],
  replicas: [21, 1.05],
  cmapctl: [20, 0.25],
  udp: [20, 0.6],
  'make-install': [22, 1],
  rpm: [20, 0.7],
  dgram: [19, 0.7],
  shutdown: [18, 0.25],
  qdevice: [30, 0.3],
  health: [40, 0.9],
  'status-usage': [18, 0.3],
  hardening: [17, 0.9],
  ipc: [17, 0.75],
  container: [17, 0.4],
  voters: [16, 0.7],
  'python-install': [16, 0.7],
  managers: [16, 0.5],
  'availability-page': [16, 0.2],
  'original-manuals': [16, 0.6],
  rings: [15, 0.6],
  'shell-lock': [15, 0.7],
  programs: [14, 0.65],
  blackbox: [14, 0.3],
  'status-page': [14, 0.4],
  'hostile-programs': [14, 1.05],
  'c-groups': [26, 0.7],
  'failover-example': [13, 0.15],
  record: [12, 0.7],
  'together-example': [12, 0.65],
  events: [12, 1.1],
  capture: [11, 0.45],
  link: [11, 0.45],
  'client-programs': [11, 0.5],
  interruptions: [10, 0.5],
  readiness: [10, 0.85],
  'shell-data': [10, 0.8],
  mtu: [9, 0.75],
  'private-node': [9, 0.6],
  'node-limit': [8, 0.8],
  'moving-addresses': [12, 0.55],
  'no-cable': [6, 0.45],
  'worker-upgrade': [6, 0.85],
  'upgrade-copies': [5, 1],
}
/** Short files are not listed. They spend their time on starting processes. */
const DEFAULT_COST = [7, 0.8]
/** Even a file that mostly waits has bursts, such as the start of a cluster. This limits how many can coincide. */
const FILES_PER_CORE = 2

function costOf(test) {
  const [seconds, cores] = COSTS[basename(test)] ?? DEFAULT_COST
  return { seconds, cores }
}

/**
 * The seconds that a file adds to a full pool. It takes up its cores, and one of the limited places.
 * @param {string} test
 * @param {number} capacity the cores of the pool
 * @returns {number}
 */
export function pooledSeconds(test, capacity) {
  const { seconds, cores } = costOf(test)
  return (seconds * Math.max(cores, 1 / FILES_PER_CORE)) / capacity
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
