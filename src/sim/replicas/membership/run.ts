// Runs one membership history: a cluster of embedded nodes changes its node list under load and faults. Input: a seed.
// Output: the first violation, if any, and the events covered. The editor is asynchronous, so its promises run after
// each turn; the history still depends on its seed alone.

import { setImmediate as runPromises } from 'node:timers/promises'
import { Prng } from '../../prng.js'
import type { HistoryOutcome } from '../campaign.js'
import { CommitViolation } from '../checker.js'
import { drawsDirectReports } from '../direct-reports.js'
import type { Turns } from '../operator/operator.js'
import { Administrator } from './administrator.js'
import { MembershipCluster, type MembershipPlan } from './cluster.js'
import { ChangeRound } from './operations.js'
import { restartBesideRemovedNodes, returnEmptiedHost, returnReplacedHost } from './retired-hosts.js'

const NODE_COUNTS = [1, 2, 3, 3, 3, 4, 5] as const
const SERVICES: readonly MembershipPlan['services'][] = [['maps'], ['maps'], ['maps', 'queues'], ['maps', 'locks']]
const LAGS_TURNS = [3, 20, 100] as const

export interface MembershipOptions {
  readonly tell?: ((line: string) => void) | undefined
  /** Overrides for the plan. The seed determines the rest. */
  readonly plan?: Partial<MembershipPlan>
  /** A fixed procedure that replaces the random changes. It gets a running cluster, which must recover afterwards. */
  readonly script?: (administrator: Administrator) => Turns
}

export async function runMembershipHistory(seed: number, options: MembershipOptions = {}): Promise<HistoryOutcome> {
  const { tell = () => {}, script } = options
  const prng = new Prng(seed, 'membership')
  const usesDirectReports = script === undefined && drawsDirectReports(seed)
  const plan = { ...planCluster(prng), usesDirectReports, ...options.plan }
  tell(JSON.stringify(plan))
  const cluster = new MembershipCluster(plan, seed, line => tell(`${cluster.turns} ${line}`))
  const { checker, services } = cluster
  if (services.length > 1) checker.sights.add('second service')
  let violation: string | undefined
  try {
    for (const _ of operate(new Administrator(cluster, prng), script)) {
      cluster.turn()
      await runPromises()
      violation = cluster.violation
      if (violation !== undefined) break
    }
  } catch (error) {
    if (!(error instanceof CommitViolation)) throw error
    violation = error.message
  }
  violation ??= cluster.violation
  return {
    committed: services.reduce((sum, service) => sum + service.checker.tree.size, 0),
    answers: services.reduce((sum, service) => sum + service.checker.answers, 0),
    sights: checker.sights,
    fault: violation && `seed ${seed}: ${violation}`,
  }
}

function planCluster(prng: Prng): Omit<MembershipPlan, 'usesDirectReports'> {
  const nodes = Array.from({ length: prng.pick(NODE_COUNTS) }, (_, i) => i + 1)
  return {
    nodes,
    withoutVote: nodes.length > 1 && prng.chance(0.15) ? [prng.pick(nodes)] : [],
    hasDisks: prng.chance(0.9),
    services: prng.pick(SERVICES),
    lagTurns: prng.pick(LAGS_TURNS),
    isAuthenticated: prng.chance(0.7),
  }
}

function* operate(administrator: Administrator, script: MembershipOptions['script']): Turns {
  const change = (): Turns => new ChangeRound(administrator).play()
  const retired = administrator.prng.pick([restartBesideRemovedNodes, returnReplacedHost, returnEmptiedHost])
  yield* administrator.recover()
  for (const round of script === undefined ? administrator.prng.shuffled([change, change, retired]) : [script]) {
    yield* round(administrator)
    yield* administrator.recover()
  }
}
