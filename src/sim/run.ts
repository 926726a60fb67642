// The simulator's entry point, which runs a seed or a scenario. It selects the engine and the wire format; the scenario
// determines everything else.

import { ClusterNode } from '../engine/node/node.js'
import { KnetNode } from './knet-node.js'
import { RingNode } from './ring-node.js'
import { RingsNode } from './rings-node.js'
import { generateScenario, type Scenario, type ScenarioOptions } from './scenario.js'
import type { SimNodeFactory } from './sim-node.js'
import { type RunResult, Simulation, type SimulationOptions } from './simulation.js'
import { wireOfHost } from './wire.js'

/** Returns a node factory that runs the engine from `factory` over the scenario's transport. */
export function factoryFor(scenario: Scenario, factory: SimNodeFactory = engineOf(scenario)): SimNodeFactory {
  const { knet, rings } = scenario
  if (rings !== undefined) return (config, services) => new RingsNode(rings, factory, config, services)
  return knet === undefined ? factory : (config, services) => new KnetNode(knet, factory, config, services)
}

function engineOf(scenario: Scenario): SimNodeFactory {
  const { firstSeq, workload } = scenario
  const awaitsSafe = workload.safe === true
  if (scenario.engine === 'ring') return (config, services) => new RingNode(config, services, { firstSeq, awaitsSafe })
  return (config, services) =>
    new ClusterNode({
      config,
      output: services.output,
      random: services.random,
      observer: services.observer,
      firstSeq,
      strict: true,
    })
}

export function runScenario(scenario: Scenario, options: Partial<SimulationOptions> = {}): RunResult {
  return new Simulation(scenario, {
    factory: factoryFor(scenario),
    wire: wireOfHost,
    ...options,
  }).run()
}

export function runSeed(
  seed: number,
  options: ScenarioOptions = {},
  simulation: Partial<SimulationOptions> = {},
): RunResult {
  return runScenario(generateScenario(seed, options), simulation)
}
