// The operator's hold on the feature level (docs/how-to/upgrade.md). In: a configuration key and an environment
// variable, both of which older releases ignore. Out: the highest level to which a state may rise by itself.

import { CsError } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { isMapUnsupported } from '../../connection/core/nodelist/node-keys.js'
import {
  FEATURE_LEVEL,
  isUpgrade,
  LOWEST_RUNNING_LEVEL,
  V0_1_LEVEL,
} from '../../replication/consensus/feature-rules.js'

const LEVEL_HOLD = new FeatureKey<LevelHold>()

export const HOLD_KEY = 'quorum.max_feature_level'
export const HOLD_VARIABLE = 'COROSYNC_MAX_FEATURE_LEVEL'

/** The highest level of a new or restored state. A hold below the lowest running level counts as that level. */
export function allowedLevel(configured: unknown, environment: NodeJS.ProcessEnv = process.env): number {
  return Math.max(LOWEST_RUNNING_LEVEL, heldLevel(configured, environment))
}

/** Returns the lower of the key's value and the variable, or FEATURE_LEVEL without a hold. Throws if one is invalid. */
function heldLevel(configured: unknown, environment: NodeJS.ProcessEnv = process.env): number {
  const fromVariable = parseHold(HOLD_VARIABLE, environment[HOLD_VARIABLE] || undefined)
  return Math.min(parseHold(HOLD_KEY, configured), fromVariable, FEATURE_LEVEL)
}

/** Takes a number or text, because a daemon that does not know the key stores it as text. */
function parseHold(name: string, value: unknown): number {
  if (value === undefined) return FEATURE_LEVEL
  const text = String(value).trim()
  if (/^\d+$/.test(text) && !isUpgrade(Number(text), V0_1_LEVEL)) return Number(text)
  const message = `${name} must be a feature level, such as ${LOWEST_RUNNING_LEVEL}, not '${escapeControls(text)}'`
  throw new ClusterError(CsError.INVALID_PARAM, message)
}

/** A node without a configuration map has no key. */
function unlessUnsupported(error: unknown): undefined {
  if (!isMapUnsupported(error)) throw error
}

/** The hold of one process. A reload can add or lower it; only a restart removes it. */
export class LevelHold {
  level = FEATURE_LEVEL
  readonly #cluster: ClusterHandle
  #tracking: Promise<void> | undefined

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  /** Rejects if the hold is invalid or cannot be read, because a switch of level cannot be undone. */
  static async of(cluster: ClusterHandle): Promise<LevelHold> {
    const hold = cluster.context.feature(LEVEL_HOLD, () => new LevelHold(cluster))
    hold.#tracking ??= hold.#track().catch(error => {
      hold.#tracking = undefined
      throw error
    })
    await hold.#tracking
    await hold.#read()
    return hold
  }

  async #read(): Promise<void> {
    const entry = await this.#cluster.cmap.get(HOLD_KEY).catch(unlessUnsupported)
    const level = heldLevel(entry?.value)
    if (!isUpgrade(level, this.level)) return
    this.level = level
    if (!isUpgrade(level, LOWEST_RUNNING_LEVEL)) return
    const effect = `counts as ${LOWEST_RUNNING_LEVEL}, and stops only services whose state is still below that`
    this.#cluster.context.log(
      'warning',
      `The hold at feature level ${level} ${effect}. Remove ${HOLD_KEY} and ${HOLD_VARIABLE}, or raise them.`,
    )
  }

  async #track(): Promise<void> {
    const changes = await this.#cluster.cmap.trackInternally(HOLD_KEY).catch(unlessUnsupported)
    const holdInDoubt = ({ message }: Error): void => {
      this.level = Math.min(this.level, LOWEST_RUNNING_LEVEL)
      this.#cluster.context.log('error', `This process holds feature level ${this.level}: ${message}.`)
    }
    const follow = async (): Promise<void> => {
      for await (const _ of changes ?? []) await this.#read().catch(holdInDoubt)
    }
    // The tracking fails with the connection to the daemon. So do the replicas, whose next start tracks the key again.
    follow().catch(() => {
      this.#tracking = undefined
    })
  }
}
