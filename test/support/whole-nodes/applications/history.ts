// A history in which an application runs `replicate()` on whole nodes, through deployments, rollbacks and faults. The
// seed draws its options, its state machine, the procedures and their timing. In: a seed. Out: counts. Throws an
// AssertionError when a promise of "Replicated state" in docs/reference/library.md is broken.

import { ReplicaDirectory } from '../../../../src/replication/storage/directory.js'
import { Prng } from '../../../../src/sim/prng.js'
import { Faults } from '../../coordination/history/faults.js'
import { PLAIN_ENGINE } from '../../coordination/history/fixture.js'
import { type ApplicationSetup, type Focus, MISHAPS } from '../../coordination/history/setup.js'
import { Stage, type Tell } from '../../coordination/history/stage.js'
import { Operator } from '../operations/operator.js'
import { Application } from './application.js'
import { Deployer } from './deployer.js'
import { deployment, difference, mishaps } from './procedures.js'

const STEPS = { deployment, difference, mishaps } as const
const STEPS_MAX = 3
const CLOCK_STEP_MS = 5000

export class ApplicationHistory {
  readonly #stage: Stage
  readonly #application: Application
  readonly #deployer: Deployer

  constructor(seed: number, tell: Tell | undefined, focus: Focus) {
    const prng = new Prng(seed, 'application')
    const setup = { ...drawApplication(prng), ...focus.application }
    this.#stage = new Stage(seed, client => this.#application.started(client), tell, drawSetup(prng, setup, focus))
    this.#application = new Application(this.#stage, setup)
    this.#deployer = new Deployer(new Operator(this.#stage), this.#application)
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#stage.counts
  }

  /** A log compacts itself only after megabytes, so the history keeps each directory, and asks it to. */
  async run(): Promise<void> {
    const { open } = ReplicaDirectory
    ReplicaDirectory.open = async (files, options) => {
      const directory = await open(files, options)
      this.#application.siteOf(options.self.nodeId).directory = directory
      return directory
    }
    try {
      await this.#stage.run(() => this.#script())
    } finally {
      ReplicaDirectory.open = open
    }
  }

  async #script(): Promise<void> {
    const [stage, deployer, { setup }] = [this.#stage, this.#deployer, this.#application]
    const { prng } = stage
    const faults = new Faults(stage, () => {})
    stage.tell(JSON.stringify({ ...setup, ...stage.setup, faults: undefined }), true)
    faults.setClocks()
    this.#repeat(CLOCK_STEP_MS, () => faults.maybeStepClock())
    this.#repeat(setup.compactionMs, () => this.#compact())
    await deployer.recover()
    for (let left = 1 + prng.int(STEPS_MAX); left > 0; left--) {
      const name = prng.pick(setup.procedures)
      stage.tell(`procedure ${name}`, true)
      await STEPS[name](deployer)
      // Only the operator can judge a difference that has reached half of the voters.
      if (this.#application.suspect !== undefined) return
      await deployer.recover()
    }
    await deployer.checkTime()
  }

  #repeat(meanMs: number, act: () => void): void {
    const { scheduler, prng } = this.#stage
    scheduler.after(prng.exponential(meanMs), undefined, () => {
      act()
      this.#repeat(meanMs, act)
    })
  }

  #compact(): void {
    const stage = this.#stage
    const { directory, instance } = stage.prng.pick(this.#application.replicas)
    if (directory === undefined || !instance!.isRunning) return
    stage.report('compactions', `${instance!.client.name} compacts its log`)
    stage.scheduler.after(0, instance!.client.process, () => directory.compact())
  }
}

function drawApplication(prng: Prng): ApplicationSetup {
  return {
    mode: prng.chance(0.6) ? 'defaults' : prng.pick(['memory', 'witness', 'fixed voters', 'non-voter'] as const),
    witness: 1 + prng.int(3),
    firstRelease: prng.int(2),
    isAsync: prng.chance(0.4),
    followsMembers: prng.chance(0.3),
    refusesCommands: prng.chance(0.6),
    compactionMs: prng.pick([200, 2000, 20_000]),
    procedures: ['deployment', 'deployment', 'mishaps', ...(prng.chance(0.4) ? (['difference'] as const) : [])],
    mishaps: prng.shuffled(MISHAPS).slice(0, prng.pick([1, 2, MISHAPS.length])),
  }
}

function drawSetup(prng: Prng, { mode }: ApplicationSetup, focus: Focus): Focus {
  const count = mode === 'non-voter' ? prng.pick([4, 5]) : prng.pick([3, 3, 3, 4, 5])
  const { nodes = Array.from({ length: count }, (_, i) => i + 1) } = focus
  const engine = {
    ...{ ...PLAIN_ENGINE, usesFastPath: prng.chance(0.7), delayMs: prng.pick([0.1, 0.5, 2]) },
    ...{ syncMs: prng.pick([0.2, 2, 20]), ...focus.engineFocus },
  }
  return {
    ...{ kind: 'embedded', nodes, voters: mode === 'non-voter' ? prng.shuffled(nodes).slice(1).sort() : nodes, engine },
    ...{ services: [], isDurable: false, tokenMs: 1000, isAgreedOnly: false, changesVoters: false },
    ...{ hasWrongClocks: prng.chance(0.4), wrongClockNode: prng.pick(nodes), ...focus },
  }
}
