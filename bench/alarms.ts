// Counts false alarms of the failure detector over a day of virtual time, on a lossy network with overloaded hosts. No
// node fails, so every detected failure is false. Needs no privileges.

import { chooseFirewall } from '../src/sim/choose-fault.js'
import type { Fault, ScheduledFault } from '../src/sim/faults.js'
import { Prng } from '../src/sim/prng.js'
import { defaultTimers } from '../src/sim/scenario.js'
import { formatFailure } from '../src/sim/trace.js'
import { eventsOf, type Setting, watchCluster } from '../test/support/sim/watched-cluster.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'

const NODES = 5
const LOSS = 0.05
/** The day is split into runs of this length, because the simulator aborts a run that has too many events. */
const RUN_MS = 20 * 60_000
const FAULT_EVERY_MS = 30_000
const { tokenTimeoutMs } = defaultTimers(NODES)

const options = readOptions({ hours: { type: 'string', default: '24' } })
const runs = Math.ceil((Number(options.hours) * 3_600_000) / RUN_MS)
if (!(runs > 0)) throw new RangeError(`--hours ${options.hours}: a number above 0 is needed`)

type Trouble = (prng: Prng, host: number, forMs: number) => Fault

const other = (prng: Prng, host: number): number => (host + 1 + prng.int(NODES - 1)) % NODES
const overload: Trouble = (prng, host, forMs) => ({
  kind: 'overflow',
  host,
  readMs: prng.between(1, 50),
  bufferBytes: prng.pick([256, 2048, 16_384]),
  forMs,
})
const pause: Trouble = (prng, host, forMs) => ({ kind: 'pause', host, forMs, inputFirst: prng.chance(0.5) })
const forge: Trouble = (prng, host, forMs) => ({ kind: 'forge', from: host, to: other(prng, host), everyMs: 5, forMs })
const reject: Trouble = (prng, host, forMs) => ({ kind: 'reject', host, senders: [other(prng, host)], link: 0, forMs })
const firewalls = (links: number): Trouble[] => [(prng, _, forMs) => chooseFirewall(prng, NODES, links, forMs)]

const BUSY = [overload, pause]
const NO = { usesDeathNotices: false }
const YES = { removesDeadDaemons: true }
const BOTH = { ...YES, removesSilentHosts: true }
const CASES: readonly (readonly [ring: string, setting: Partial<Setting>, faults: string, troubles: Trouble[]])[] = [
  ['udpu, `no`', { totem: NO }, 'firewalls', firewalls(1)],
  ['udpu, default', {}, 'firewalls', firewalls(1)],
  ['knet, `no`', { totem: NO, links: 1 }, 'firewalls', firewalls(1)],
  ['knet, default', { links: 1 }, 'firewalls', firewalls(1)],
  ['two links of knet, default, two C nodes', { passive: [1, 2], links: 2 }, 'firewalls', firewalls(2)],
  ['knet, default', { links: 1 }, 'overload, pauses, forged refusals', [...BUSY, forge]],
  ['udpu, both keys, two C nodes', { totem: BOTH, passive: [1, 2] }, 'overload, pauses', BUSY],
  ['knet, both keys, two C nodes', { totem: BOTH, passive: [1, 2], links: 1 }, 'overload, pauses', BUSY],
  ['udpu, `yes`', { totem: YES }, 'forged refusals, a firewall rejects one sender', [forge, reject]],
]

function faultsOf(seed: number, troubles: readonly Trouble[]): ScheduledFault[] {
  const prng = new Prng(seed, 'troubles')
  return Array.from({ length: RUN_MS / FAULT_EVERY_MS }, (_, n) => ({
    atMs: n * FAULT_EVERY_MS + prng.between(0, 1000),
    fault: prng.pick(troubles)(prng, prng.int(NODES), prng.between(0, tokenTimeoutMs)),
  }))
}

const rows = CASES.map(([ring, setting, faults, troubles]) => {
  let alarms = 0
  let changes = 0
  for (let seed = 1; seed <= runs; seed++) {
    const seen = watchCluster(
      { nodes: NODES, loss: LOSS, gapMs: 60_000, seed, ...setting },
      faultsOf(seed, troubles),
      RUN_MS,
    )
    if (seen.result.violations.length > 0) throw new Error(`${ring}, ${faults}: ${formatFailure(seen.result)}`)
    alarms += eventsOf(seen, 'failedByEvidence').filter(({ by, nodeId }) => by === nodeId).length
    changes += seen.changes
  }
  console.error(`${ring}, ${faults}: ${alarms} false alarms, ${changes} changes`)
  return [ring, faults, String(alarms), String(changes)]
})

const how =
  `\`npm run bench alarms\`: ${NODES} simulated nodes, default timers, ${LOSS * 100} % loss, ${options.hours} h for each row. ` +
  `A fault every ${FAULT_EVERY_MS / 1000} s, which lasts for up to a token timeout.`
const table = markdownTable(['ring', 'faults', 'false alarms', 'membership changes'], rows)
console.log(`${how}\n\n${table}`)
