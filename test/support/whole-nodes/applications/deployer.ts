// The operator's actions on an application: restarts in each way, finalize, and the repair after a procedure, at whose
// end every replica must serve, have the version that its code allows, and pass `verify()`.

import assert from 'node:assert/strict'
import { CsError } from '../../../../src/base/cs-errors.js'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { Verification } from '../../../../src/replication/verifier.js'
import type { Host } from '../../coordination/history/deployment.js'
import type { Stage } from '../../coordination/history/stage.js'
import type { Operator } from '../operations/operator.js'
import type { Application, Site } from './application.js'

/** Long enough for a membership change, a busy process, and the next attempt after a snapshot has failed. */
const SERVE_MS = 40_000
/** A report of thrown commands is repeated after two seconds. */
const REPORT_MS = 5000
const LOOK_MS = 50

export class Deployer {
  /** True once a replica waits for the operator to judge a difference. */
  awaitsOperator = false
  readonly stage: Stage
  readonly operator: Operator
  readonly application: Application

  constructor(operator: Operator, application: Application) {
    this.stage = operator.stage
    this.operator = operator
    this.application = application
  }

  /** Lets commands be in flight at the next action. */
  async stir(): Promise<void> {
    const { prng, scheduler } = this.stage
    if (prng.chance(0.2)) return
    this.stage.burst()
    await scheduler.sleep(prng.float() * 25)
  }

  /** Waits for one of these events, but not for long. */
  async atEvent(events: readonly string[], ms: number): Promise<Host | undefined> {
    const { prng, scheduler } = this.stage
    return Promise.race([this.stage.nextEvent(prng.pick(events)), scheduler.sleep(ms).then(() => undefined)])
  }

  /** Closes the clusters of these sites at the same time. Some close their replica first. */
  async stop(sites: readonly Site[]): Promise<void> {
    await this.stir()
    await Promise.all(
      sites.map(async site => {
        if (this.stage.prng.chance(0.3)) await this.#closeReplica(site)
        await this.operator.stop([site.host])
        this.application.closed(site)
      }),
    )
  }

  #closeReplica({ instance }: Site): Promise<void> {
    this.stage.fault('closed replicas', `${instance!.client.name} closes its replica`)
    return this.stage.deployment.runIn(instance!.client.process, () => instance!.close())
  }

  /** Runs the site's `code`. */
  async restart(site: Site): Promise<void> {
    const { operator, application, stage } = this
    const way = stage.prng.pick(['stop', 'stop', 'stop', 'kill', 'reopen'] as const)
    if (way === 'stop') await this.stop([site])
    else await this.stir()
    if (way === 'kill') operator.kill([site.host])
    if (way === 'reopen') {
      await this.#closeReplica(site)
      application.closed(site)
    }
    await operator.gap()
    if (way === 'reopen') await stage.deployment.runIn(site.host.client!.process, () => application.open(site))
    else await operator.start([site.host])
  }

  replaceDisks(sites: readonly Site[]): void {
    this.operator.replaceDisks(sites.map(({ host }) => host))
    for (const site of sites) site.closedAt = 0
  }

  /** Resolves with false if it is refused. */
  async finalize({ instance }: Site): Promise<boolean> {
    const { application, stage } = this
    const { client, replica, release, isRunning } = instance!
    if (replica === undefined || release === 0 || !isRunning) return false
    let isDone = false
    stage.fault('calls of finalize', `${client.name} finalizes`)
    application.finalizing++
    application.reviewVersion()
    await stage.deployment.runIn(client.process, async () => {
      try {
        await (stage.prng.chance(0.5) ? replica : client.cluster).finalizeUpgrade()
        isDone = true
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error
        stage.report('refusals of finalize', `${client.name} gets: ${error.message}`)
      }
    })
    application.finalizing--
    if (isDone) application.finalized = Math.max(application.finalized, release)
    return isDone
  }

  /** Resolves with the error if the states differ. */
  async verify({ instance }: Site): Promise<Verification | ClusterError> {
    let result: Verification | ClusterError | undefined
    const { replicas } = this.application
    await this.stage.until(() => !replicas.some(site => site.failsSnapshots), 'snapshots keep failing')
    await this.stir()
    await this.stage.deployment.runIn(instance!.client.process, async () => {
      result = await instance!.replica!.verify().catch(error => {
        if (error instanceof ClusterError && error.number === CsError.BAD_OPERATION) return error
        return assert.fail(`verify fails: ${error.message}`)
      })
    })
    return result!
  }

  /** Starts what is down, restarts what has ended, and waits until every replica has had a command acknowledged. */
  async serve(): Promise<void> {
    const { operator, application, stage } = this
    const { sites, replicas } = application
    await operator.start(operator.without(operator.hosts.filter(({ daemon }) => daemon !== undefined)))
    for (let waiting = [...replicas], until = stage.now + SERVE_MS; waiting.length > 0; ) {
      const ended = sites.find(({ instance }) => instance!.error !== undefined)
      if (ended !== undefined) {
        await this.restart(ended)
        waiting = [...replicas]
        until = stage.now + SERVE_MS
      }
      const { instance } = waiting[0]!
      const why = instance!.replica?.blockingReason?.text ?? instance!.replica?.state
      if (stage.now >= until && instance!.replica?.state !== 'active' && this.#isUndecidable) {
        this.awaitsOperator = true
        return
      }
      assert.ok(stage.now < until, `${instance!.client.name} does not serve after the faults have ended: ${why}`)
      if (instance!.replica?.state === 'active' && (await this.#isServing(waiting[0]!, until))) waiting.shift()
      else await stage.scheduler.sleep(LOOK_MS)
    }
  }

  /**
   * True if a difference is reported, and neither side can have a majority. A replica that is behind must then wait,
   * because a snapshot would replace what may be the only right state.
   */
  get #isUndecidable(): boolean {
    const { wrong, replicas, hasReportedDifference } = this.application
    const largerSide = Math.max(wrong.length, replicas.length - wrong.length)
    return hasReportedDifference && wrong.length > 0 && 2 * largerSide <= this.operator.voters.length
  }

  async #isServing({ instance }: Site, until: number): Promise<boolean> {
    const { deployment, scheduler } = this.stage
    let isServing = false
    const use = deployment.runIn(instance!.client.process, async () => {
      isServing = (await instance!.read()) && (await instance!.submit()) !== undefined
    })
    await Promise.race([use, scheduler.sleep(until - scheduler.now)])
    return isServing
  }

  /** Afterwards any minority may fail. */
  async heal(): Promise<void> {
    const { stage, operator } = this
    await stage.until(() => operator.hosts.every(host => host.disksHangUntil <= stage.now), 'a disk keeps hanging')
    await this.serve()
    const { wrong } = this.application
    const isStopping = (): boolean => wrong.some(({ instance }) => instance!.error !== undefined)
    if (wrong.length > 0) {
      for (const until = stage.now + REPORT_MS; stage.now < until && !isStopping(); )
        await stage.scheduler.sleep(LOOK_MS)
      await this.serve()
    }
    if (!this.awaitsOperator) await operator.awaitReady()
  }

  /** Ends a procedure. */
  async recover(): Promise<void> {
    const { application, stage } = this
    const { replicas, ledger } = application
    const healedAt = stage.now
    await this.heal()
    const instances = replicas.map(({ instance }) => instance!)
    const allowed = Math.min(...instances.map(each => each.holdVersion ?? each.release))
    const wanted = Math.max(ledger.version, application.finalized, allowed)
    await this.#within(
      () => instances.every(({ replica }) => replica!.version >= wanted),
      `the version does not rise to ${wanted}`,
    )
    await this.#within(
      () => instances.every(({ pending }) => [...pending.values()].every(at => at >= healedAt)),
      'a command neither succeeds nor fails',
    )
    const result = await this.verify(stage.prng.pick(replicas))
    if (result instanceof ClusterError) assert.fail(`verify fails: ${result.message}`)
    assert.ok(result.compared.length === replicas.length, `verify fails: it skips ${JSON.stringify(result.skipped)}`)
  }

  /** A late reading of a clock looks too low, and is replaced after some seconds. */
  async checkTime(): Promise<void> {
    const { application, stage } = this
    const until = stage.now + SERVE_MS
    for (const { instance } of application.replicas) {
      for (let isTimely = false; !isTimely; await stage.scheduler.sleep(LOOK_MS)) {
        const submittedAt = stage.now
        assert.ok(submittedAt < until, `the time of the commands of ${instance!.client.name} stays behind`)
        await stage.deployment.runIn(instance!.client.process, async () => {
          const id = await instance!.submit()
          isTimely = id !== undefined && application.ledger.isTimely(id, submittedAt)
        })
      }
    }
  }

  async #within(holds: () => boolean, fault: string): Promise<void> {
    const { scheduler } = this.stage
    for (const until = scheduler.now + SERVE_MS; !holds(); await scheduler.sleep(LOOK_MS))
      assert.ok(scheduler.now < until, fault)
  }
}
