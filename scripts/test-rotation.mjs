// Decides what one run of CI checks. The jobs that are listed here are divided into shares of equal cost, and a run
// takes one share. Every test that is not listed runs each time. A job is a test file, by its name for test.mjs, or a
// script of package.json. Costs are seconds on two cores of a Xeon at 2 GHz; only their proportions matter.
import { pooledSeconds } from './interop-schedule.mjs'

/** As few as keep a run within 30 minutes on a new machine. The mutation campaign is divided by the same number. */
export const SHARES = 12
/** The most that the rotating tests of recent commits may add to a run. */
export const CHANGED_SECONDS_MAX = 45

const CORES = 2
/** The durations in interop-schedule.mjs are from a faster machine. */
const INTEROP_SLOWDOWN = 1.2

/** Scripts, with their seconds. The minimal system runs `npm test` each time, but on the oldest Node.js. */
const SCRIPTS = { test: 105, 'test:other-system': 95, 'test:node20': 90, 'test:node26': 55 }

/**
 * Files of the slow tier, with a rough figure of their CPU seconds, which `npm run t -- NAME` prints. Absent on purpose
 * are cheap files, the stored state of earlier releases, and the main simulations of the ring and the replicas.
 */
const SLOW_FILES = {
  'mutations/engine/mutations': 130,
  'mutations/replicas': 130,
  'mutations/availability': 60,
  'mutations/availability-hosts': 50,
  'mutations/availability-search': 35,
  'mutations/coordination': 40,
  'mutations/sessions': 40,
  'mutations/whole-nodes': 200,
  'integration/base/sys/disk': 8,
  'integration/base/sys/exit-by-signal': 8,
  'integration/cli/amf': 15,
  'integration/cli/amf-program-trials': 35,
  'integration/cli/explain-health': 8,
  'integration/cli/force-recovery': 8,
  'integration/cli/interruption': 8,
  'integration/cli/node-commands': 50,
  'integration/cli/programs': 8,
  'integration/cli/services': 25,
  'integration/cli/services-backup': 8,
  'integration/cli/services-repair': 15,
  'integration/cli/standalone': 15,
  'integration/cli/restore-credentials': 12,
  'integration/cli/stored-state': 15,
  'integration/daemon/availability': 13,
  'integration/daemon/host-limits': 7,
  'integration/daemon/portable': 14,
  'integration/daemon/start': 9,
  'integration/daemon/stream-socket': 11,
  'integration/daemon/ways-out': 6,
  'integration/examples/apps': 15,
  'integration/examples/booking-guide': 135,
  'integration/examples/story': 15,
  'integration/node/access/credential-sources': 9,
  'integration/node/access/guard': 7,
  'integration/node/access/limits': 8,
  'integration/node/access/listener': 6,
  'integration/failover/agent/guard/leftovers': 8,
  'integration/failover/agent/guard/process-guard': 8,
  'integration/failover/agent/lost-nodes': 9,
  'integration/node/backup/cluster': 27,
  'integration/node/backup/counter-floors': 5,
  'integration/node/backup/replicas': 40,
  'integration/bundled': 6,
  'integration/coordination/leases/lease': 5,
  'integration/coordination/maps/large': 4,
  'integration/coordination/memory': 11,
  'integration/coordination/time/downtime': 5,
  'integration/coordination/leases/short-removals': 5,
  'integration/coordination/server/server': 6,
  'integration/coordination/stop-of-all': 14,
  'integration/coordination/time/wrong-clocks': 25,
  'integration/coordination/stores': 26,
  'integration/coordination/trouble': 7,
  'integration/connection/embedded/local-peers': 8,
  'integration/connection/embedded/misplaced-encryption': 6,
  'integration/connection/embedded/start-warnings': 5,
  'integration/node/health/embedded': 11,
  'integration/node/health/replicas': 4,
  'integration/node/health/usage': 6,
  'integration/client/client': 13,
  'integration/client/contacts': 20,
  'integration/client/histories': 55,
  'integration/client/old-directory': 11,
  'integration/client/recoveries': 25,
  'integration/node/operations/upgrade': 11,
  'integration/replication/storage/damage': 12,
  'integration/replication/storage/lock': 8,
  'integration/replication/storage/other-systems': 5,
  'integration/replication/storage/storage': 8,
  'integration/replication/two-clusters': 12,
  'integration/node/restarts': 25,
  'integration/saforum/calls': 8,
  'integration/saforum/durable-handles': 8,
  'integration/saforum/forwarding/routing': 8,
  'integration/saforum/pipelined-histories': 15,
  'integration/saforum/pipelined-writes': 8,
  'integration/node/startup/connect': 4,
  'integration/node/startup/start': 43,
  'integration/runtime/ipc/client': 7,
  'integration/scripts/build': 15,
  'integration/scripts/programs': 8,
  'integration/scripts/run-named': 8,
  'integration/scripts/test': 8,
  'integration/sim/command': 15,
  'integration/sim/fuzz': 15,
  'integration/sim/session-workers': 8,
  'integration/sim/session-writes': 8,
  'integration/sim/sessions': 15,
  'integration/sim/sharing': 15,
  'integration/sim/shrink': 8,
  'integration/sim/timeline': 8,
  'integration/support/verdicts': 8,
  'sim/amf': 7,
  'sim/base/wire/broken': 7,
  'sim/broken': 5,
  'sim/cuts': 8,
  'sim/death-notices': 7,
  'sim/defaults': 7,
  'sim/determinism': 8,
  'sim/dummy-generation': 7,
  'sim/engine/knet/lossy-links': 7,
  'sim/engine/totem/forgery': 7,
  'sim/engine/totem/ordering/adaptive-window': 7,
  'sim/engine/totem/ordering/early-repeats': 7,
  'sim/engine/totem/ordering/forwarding': 7,
  'sim/failure-detection': 7,
  'sim/generations': 7,
  'sim/knet': 7,
  'sim/failover/manager/explanations/explain': 7,
  'sim/failover/planned-moves': 7,
  'sim/failover/simulated-hosts': 25,
  'sim/coordination/full-volumes': 7,
  'sim/coordination/queues/retries': 7,
  'sim/coordination/state-machine/steps': 7,
  'sim/replication/consensus/confirmed': 8,
  'sim/replication/consensus/histories': 9,
  'sim/replication/consensus/hostile': 7,
  'sim/replication/majority/configured-histories': 7,
  'sim/replication/majority/steps': 7,
  'sim/membership': 10,
  'sim/operator': 7,
  'sim/partial-connectivity': 7,
  'sim/primary-component': 7,
  'sim/primary-hosts': 4,
  'sim/promises': 7,
  'sim/readmission': 7,
  'sim/recordings': 7,
  'sim/regressions': 15,
  'sim/rings': 7,
  'sim/sick-reports': 7,
  'sim/slow-nodes': 7,
  'sim/workloads': 7,
}

/** Interoperation tests. One upgrade and the core of interoperation with the C daemon are absent on purpose. */
const INTEROP_FILES = `
  access alerts augeas availability availability-page blackbox c-confdb-sam c-groups c-libraries capture
  changing-members client client-faults client-programs cmapctl comparison configuration-module container
  cpg-transcripts cuts defaults dgram embedded-key-rotation events failover-example failover-recipes failure-detection
  first-cluster floating-address hardening health host-answers hostile-programs incidents install interruptions knet-keys
  knet-links link lint-scripts live-names maintenance managers manual metrics mtu names no-cable node-limit nodelists
  notifyd old-files open-ring operations package portable portable-daemon primary-component private-node programs python-client
  python-install qdevice rdma-layout readiness reconnect record reload replicas rings rings-link rpm services-access
  sharing shell-data shell-detached shell-failover shell-lock shutdown slow-links standalone statefulset status-page
  status-tls status-usage stream-socket testbed timeline together-example tool-exit-codes tools tshark tutorial-service
  former-active make-install migration moving-addresses stateful-failover two-nodes udpu-ipv6 upgrade-daemons
  fencing-choice upgrade-files upgrade-node-list upgrade-primary upgrade-splits upgrade-unfinalized voters
  upgrade-application upgrade-backups upgrade-guarantees upgrade-clean-stops upgrade-lines original-manuals
`
  .trim()
  .split(/\s+/)
  .map(name => `test/interop/${name}`)

/**
 * The seconds of each rotating job.
 * @type {ReadonlyMap<string, number>}
 */
export const ROTATING = new Map([
  ...Object.entries(SCRIPTS),
  ...Object.entries(SLOW_FILES).map(([name, cpu]) => /** @type {const} */ ([`test/${name}`, cpu / CORES])),
  ...INTEROP_FILES.map(test => /** @type {const} */ ([test, INTEROP_SLOWDOWN * pooledSeconds(test, CORES)])),
])

/**
 * The rotating jobs of one share. From the most expensive down, each job goes to the share that has the least so far.
 * @param {number} share from 1 to SHARES
 * @returns {string[]}
 */
export function jobsOfShare(share) {
  const totals = Array.from({ length: SHARES }, () => 0)
  const jobs = []
  for (const [job, seconds] of [...ROTATING].sort(([, a], [, b]) => b - a)) {
    const least = Math.min(...totals)
    const index = totals.indexOf(least)
    totals[index] = least + seconds
    if (index === share - 1) jobs.push(job)
  }
  return jobs
}

/**
 * The jobs of a run: the tests that do not rotate, a share, and as many of the changed tests as fit.
 * @param {readonly string[]} tests
 * @param {number} share from 1 to SHARES
 * @param {readonly string[]} changed tests whose files have changed, the latest first
 * @returns {string[]}
 */
export function jobsOfRun(tests, share, changed) {
  const jobs = new Set([...tests.filter(test => !ROTATING.has(test)), ...jobsOfShare(share)])
  let spare = CHANGED_SECONDS_MAX
  for (const test of changed) {
    const seconds = ROTATING.get(test)
    if (seconds === undefined || seconds > spare || jobs.has(test)) continue
    jobs.add(test)
    spare -= seconds
  }
  return [...jobs]
}
