// Tests votequorum on full simulated nodes. It runs an ordinary scenario, with its network and faults, and checks every
// node against the model. Input: a seed. Output: the failures that the checkers and the models found.

import { Prng } from '../prng.js'
import { runScenario } from '../run.js'
import type { ScenarioOptions } from '../scenario.js'
import { generateScenario } from '../scenario.js'
import { randomCluster } from './generate.js'
import type { ClusterConfig } from './history.js'
import { ModelNode, ModelRefusal } from './model-node.js'
import { type WatchCounts, WatchedNode, type WatchedNodeOptions } from './watched.js'

export interface WholeResult {
  readonly seed: number
  /** The model mismatches, followed by the simulator's violations. */
  readonly faults: readonly string[]
  readonly installations: number
}

/** Runs one scenario and adds to `counts`. */
export function runWholeSeed(
  seed: number,
  counts: WatchCounts,
  options: { readonly scenario?: ScenarioOptions; readonly breaks?: WatchedNodeOptions['breaks'] } = {},
): WholeResult {
  const scenario = generateScenario(seed, { ...options.scenario, engine: 'node' })
  const prng = new Prng(seed, 'votequorum')
  const cluster = acceptedCluster(prng, scenario.nodeIds)
  const disks = new Map(scenario.nodeIds.map(id => [id, { tracked: 0 }]))
  const faults: string[] = []
  // Clients stop after convergence, because the simulator requires an idle ring at the end.
  let asking = true
  const result = runScenario(scenario, {
    observe: event => {
      if (event.kind === 'settled') asking = false
    },
    factory: (config, services) =>
      new WatchedNode(
        config,
        services,
        {
          cluster,
          prng: new Prng(seed, `votequorum of ${config.nodeId}`),
          disk: disks.get(config.nodeId) ?? { tracked: 0 },
          counts,
          asks: () => asking,
          breaks: options.breaks,
          fault: text => faults.push(`seed ${seed} ${JSON.stringify(cluster)}: ${text}`),
        },
        scenario.firstSeq,
      ),
  })
  faults.push(...result.violations.map(violation => `seed ${seed}: ${violation.property} ${violation.text}`))
  return { seed, faults, installations: result.installations }
}

/** Generates a configuration with which nodes can start. */
function acceptedCluster(prng: Prng, ids: readonly number[]): ClusterConfig {
  for (;;) {
    const cluster = randomCluster(prng, ids)
    try {
      new ModelNode(ids[0]!, cluster, 0, { send() {}, remember() {} })
      return cluster
    } catch (error) {
      if (!(error instanceof ModelRefusal)) throw error
    }
  }
}
