// The availability manager as this program follows it: one copy, however many parts of the program look at it or act
// on it. In: commands. Out: answers, and word of every change.

import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { CsError } from '../../../base/cs-errors.js'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import { ServiceReplica } from '../../coordination/backend/service-replica.js'
import { ClusterError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { type AmfAnswer, type AmfCommand, AmfManager, amfCommand } from '../manager/manager.js'
import { readPlainText, writePlainText } from '../manager/plain-text.js'
import type { AmfOwner } from '../manager/state.js'

const SERVICE = 'amf'
const AGAIN_MS = 1000

export interface AmfListener {
  /** The manager has decided something, or this program has just got its state. */
  changed(): void
  /** False: others may decide without this node. */
  activeChanged(isActive: boolean): void
}

export class AmfService {
  readonly replica: ServiceReplica<AmfManager, AmfAnswer>
  readonly #listeners = new Set<AmfListener>()
  #isActive = false
  /** The cluster has ended. */
  #isOver = false

  constructor(cluster: ClusterHandle) {
    cluster.once('end', () => {
      this.#isOver = true
    })
    const changed = () => {
      for (const listener of this.#listeners) listener.changed()
    }
    this.replica = new ServiceReplica(cluster, SERVICE, () => new AmfManager(changed), {
      replaced: changed,
      activeChanged: isActive => {
        this.#isActive = isActive
        for (const listener of this.#listeners) listener.activeChanged(isActive)
      },
      // It was told before that nothing is committed here.
      closed: () => {},
    })
  }

  listen(listener: AmfListener): void {
    this.#listeners.add(listener)
    if (this.#isActive) listener.activeChanged(true)
  }

  unlisten(listener: AmfListener): void {
    this.#listeners.delete(listener)
  }

  /** Resolves when the command is committed. */
  submit(command: AmfCommand): Promise<AmfAnswer> {
    return this.replica.submit(amfCommand(command, Date.now()))
  }

  /** Resolves when the manager has a model. False: it is another one, which some program has given it before. */
  async load(model: AmfModel): Promise<boolean> {
    const { isDone, reason = '' } = await this.submit({ do: 'load', model })
    const loaded = this.manager.state?.model
    if (loaded === undefined) throw new ClusterError(CsError.INVALID_PARAM, reason)
    return isDone || isDeepStrictEqual(loaded, readPlainText(writePlainText(model)))
  }

  /**
   * The model takes the place of the one that the cluster has. Resolves when that is decided; false: it is the same.
   * What differs ends first, and begins again.
   */
  async replace(model: AmfModel): Promise<boolean> {
    if (await this.load(model)) return false
    const { isDone, reason = '' } = await this.submit({ do: 'replace', model })
    if (!isDone) throw new ClusterError(CsError.INVALID_PARAM, reason)
    return true
  }

  /** The same as `load`, but waits for the other nodes. */
  async loadWhenQuorate(model: AmfModel): Promise<boolean> {
    for (;;) {
      try {
        return await this.load(model)
      } catch (error) {
        if (this.#isOver || !isPassing(error)) throw error
        await pause(AGAIN_MS)
      }
    }
  }

  /** Resolves when the manager has everything that was decided anywhere before. */
  sync(): Promise<AmfManager> {
    return this.replica.sync()
  }

  /** Resolves when the manager has a state, which may be out of date. */
  open(): Promise<AmfManager> {
    return this.replica.open()
  }

  /** As far as this node knows. */
  get manager(): AmfManager {
    return this.replica.machine
  }

  /** Commands are committed here. */
  get isActive(): boolean {
    return this.#isActive
  }

  /** This program, as the manager names it. */
  get self(): AmfOwner {
    return this.replica.self
  }
}

/** Of the cluster, not of the call. */
function isPassing(error: unknown): boolean {
  const passing: readonly number[] = [CsError.TRY_AGAIN, CsError.INTERRUPT, CsError.LIBRARY]
  return error instanceof ClusterError && passing.includes(error.number)
}

export function amfServiceOf(cluster: ClusterHandle): AmfService {
  return cluster.context.feature(SERVICE, () => new AmfService(cluster))
}
