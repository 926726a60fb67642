// The driver of an application's replica or witness. With the `reconnect` option, an outage does not close it: a new
// driver takes over, exactly as if the process had restarted, so the algorithms need no rule for outages. In: a
// function that creates a driver. Out: the current driver, and callbacks that hide the change.

import { invokeCallback } from '../connection/core/callbacks.js'
import { FeatureKey } from '../connection/core/context.js'
import { ClosedError, withFate } from '../connection/core/errors.js'
import type { Member } from '../connection/core/events.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { Restarter } from '../connection/core/reconnect/restarter.js'
import { syncReplica } from './commands.js'
import type { ReplicaDriver, ReplicaDriverOptions } from './driver.js'
import type { ReplicaState } from './machine/types.js'

export type DriverCallbacks = Pick<ReplicaDriverOptions<unknown>, 'onChange' | 'onEnd'>

export interface RestartingDriverOptions<Result> extends DriverCallbacks {
  create(callbacks: DriverCallbacks): ReplicaDriver<Result>
  /** Runs before each further `create`, when the previous driver has closed its directory. */
  prepare?(): Promise<void>
}

/** The drivers that have closed, and may still have their groups or their directory. */
const CLOSING = new FeatureKey<Map<string, ReplicaDriver<unknown>>>()

function closingDrivers(cluster: ClusterHandle): Map<string, ReplicaDriver<unknown>> {
  return cluster.context.feature(CLOSING, () => new Map())
}

/** Calls reject before their replica has left, and the application may open it again at once. */
export async function predecessorLeft(cluster: ClusterHandle, name: string): Promise<void> {
  const driver = closingDrivers(cluster).get(name)
  await driver?.close().catch(() => {})
  await driver?.presence.leave().catch(() => {})
}

export class RestartingDriver<Result> {
  /** The latest driver. During an outage it is closed. */
  current: ReplicaDriver<Result>
  readonly #cluster: ClusterHandle
  readonly #options: RestartingDriverOptions<Result>
  readonly #restarter: Restarter | undefined
  #hasJoined = false
  /** A driver that is closed in order to be replaced. The application hears nothing of it. */
  #retired: ReplicaDriver<Result> | undefined
  #starting: Promise<void> | undefined
  /** Why there will be no further driver. */
  #end: Error | undefined
  /** The state before the outage, until it is compared with the next one. */
  #previous: { readonly stateId: string | undefined; readonly index: number } | undefined
  /** Wakes the calls of `active` that wait during an outage. */
  #waiting: (() => void)[] = []

  constructor(cluster: ClusterHandle, options: RestartingDriverOptions<Result>) {
    const { reconnector } = cluster.context
    this.#cluster = cluster
    this.#options = options
    this.#restarter =
      reconnector &&
      new Restarter(reconnector, {
        start: () => {
          this.#starting = this.#restart()
          return this.#starting
        },
        failed: error => this.#finish(error),
      })
    this.current = this.#create()
  }

  get state(): ReplicaState {
    if (this.#end !== undefined) return 'closed'
    if (this.#isOpenInOutage) return 'joining'
    const { state } = this.current.algorithm
    return state === 'closed' && this.#restarter?.isRestarting ? 'joining' : state
  }

  /** An outage starts with the first lost connection of the handle, which need not be that of the driver. */
  get #isOpenInOutage(): boolean {
    const { reconnector } = this.#cluster.context
    return reconnector?.cause !== undefined && reconnector.end === undefined && !this.current.isClosed
  }

  async join(): Promise<void> {
    await this.current.joinAsLeaver()
    this.#hasJoined = true
  }

  /** Submits a command to the current driver. During an outage it waits, and may reject like `CallGate.pass`. */
  write<Value>(act: (driver: ReplicaDriver<Result>) => Promise<Value>, bytes = 0): Promise<Value> {
    return this.#call(driver => this.#restarter?.write(act(driver)) ?? act(driver), bytes)
  }

  /** Like `syncReplica`. It is repeated if an outage closes the driver first. */
  sync(): Promise<void> {
    return this.#call(driver => {
      const reading = syncReplica(driver)
      if (driver.isClosed || this.#restarter === undefined) return reading
      return this.#restarter.read(reading, () => this.sync())
    }, 0)
  }

  #call<Value>(act: (driver: ReplicaDriver<Result>) => Promise<Value>, bytes: number): Promise<Value> {
    const restarter = this.#restarter
    if (restarter === undefined) return act(this.current)
    if (this.#end !== undefined) return Promise.reject(withFate(this.#end, 'no'))
    this.#interrupted(this.#cluster.context.reconnector?.cause)
    return restarter.isRestarting ? restarter.wait(bytes).then(() => this.#call(act, bytes)) : act(this.current)
  }

  /** Resolves when a driver is active. Rejects if the last one closes first. */
  async active(): Promise<void> {
    for (;;) {
      if (this.#end !== undefined) throw this.#end
      if (this.#isOpenInOutage) {
        await this.#nextChange(this.#cluster.context.reconnector?.connected())
        continue
      }
      const driver = this.current
      try {
        return await driver.counted()
      } catch (error) {
        if (!this.#restarter?.isRestarting) throw this.#end ?? error
      }
      if (driver === this.current) await this.#nextChange()
    }
  }

  /** Resolves when a driver starts or closes, or with `other`. */
  #nextChange(other?: Promise<void>): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(resolve)
      other?.then(resolve)
    })
  }

  async leave(): Promise<void> {
    const isRestarting = this.#restarter?.isRestarting
    const error = new ClosedError(`the replica '${this.current.name}'`)
    this.#restarter?.stop(error)
    if (isRestarting) {
      this.#finish(error)
      await this.#starting?.catch(() => {})
    }
    await this.current.leave().catch(failure => {
      // The replica has left together with its daemon.
      if (this.#restarter === undefined || this.#cluster.isConnected) throw failure
    })
  }

  #create(): ReplicaDriver<Result> {
    const driver: ReplicaDriver<Result> = this.#options.create({
      onChange: (state, members) => this.#changed(driver, state, members),
      onEnd: error => {
        const closing = closingDrivers(this.#cluster)
        if (closing.get(driver.name) === driver) closing.delete(driver.name)
        if (driver === this.current && !this.#restarter?.isRestarting && !this.#end) this.#options.onEnd(error)
      },
    })
    return driver
  }

  #changed(driver: ReplicaDriver<Result>, state: ReplicaState, members: readonly Member[]): void {
    if (this.#end !== undefined || driver === this.#retired) return
    if (state === 'closed') {
      closingDrivers(this.#cluster).set(driver.name, driver)
      this.#wake()
    }
    if (state === 'closed' && !driver.isRefusing && this.#interrupted(driver.closeError(), true)) {
      this.#previous ??= { stateId: driver.status.stateId, index: driver.algorithm.index }
      this.#options.onChange('joining', [])
      return
    }
    if (state === 'closed' && this.#restarter?.isRestarting) {
      this.#finish(driver.closeError())
      return
    }
    if (state === 'active') this.#compareWithPrevious(driver)
    this.#options.onChange(state, members)
  }

  /** Restarts after an outage. Unless `isNew`, a restart that is already running continues. */
  #interrupted(error: Error | undefined, isNew = false): boolean {
    const restarter = this.#restarter
    if (restarter === undefined || !this.#hasJoined || this.#end !== undefined || error instanceof ClosedError)
      return false
    if (!isNew && (restarter.isRestarting || this.current.isClosed)) return false
    return restarter.interrupted(error)
  }

  async #restart(): Promise<void> {
    await this.#retire()
    await this.#options.prepare?.()
    this.current = this.#create()
    this.#wake()
    try {
      await this.current.joinAsLeaver()
    } catch (error) {
      await this.#retire()
      throw error
    }
  }

  /** Resolves when the current driver has left its groups, and closed its directory. */
  async #retire(): Promise<void> {
    const driver = this.current
    this.#retired = driver
    await driver.close().catch(() => {})
    await driver.release().catch(() => {})
  }

  /** The application has asked for nothing, so a state that may lack acknowledged commands must not go unnoticed. */
  #compareWithPrevious({ name, status, algorithm }: ReplicaDriver<Result>): void {
    const previous = this.#previous
    this.#previous = undefined
    if (previous === undefined || previous.index === 0) return
    if (previous.stateId === undefined ? algorithm.index >= previous.index : status.stateId === previous.stateId) return
    const cluster = this.#cluster
    const message = `The replicas '${name}' have a new history after an outage. Acknowledged commands may be lost.`
    if (cluster.context.logger !== undefined || cluster.listenerCount('stateLost') === 0)
      cluster.context.alert('error', message)
    invokeCallback(() => cluster.emit('stateLost', { service: name, message }))
  }

  /** Closes the replica while it is restarting. */
  #finish(error: Error): void {
    if (this.#end !== undefined) return
    this.#end = error
    this.#restarter?.stop(error)
    this.#wake()
    invokeCallback(() => this.#options.onChange('closed', []))
    invokeCallback(() => this.#options.onEnd(error instanceof ClosedError ? undefined : error))
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake()
  }
}
