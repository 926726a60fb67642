// The topics and options of an explanation, for the library, its HTTP handler and `corosync-explain`.

import { checkWhole, checkWord, U32_MAX } from '../../../connection/core/validation/arguments.js'
import type { Strictness } from '../../../connection/core/validation/ignored-input.js'
import { checkOptions } from '../../../connection/core/validation/options.js'

export const EXPLAIN_TOPICS = ['membership', 'quorum', 'timers', 'why-not-joining', 'health'] as const
export const EXPLAIN_SCHEMA = 'corosync-explain/1'
/** The default number of membership changes to explain. */
export const EXPLAINED_CHANGES = 3
/** The maximum watchdog timeout in seconds. A larger value was probably given in milliseconds by mistake. */
export const WATCHDOG_MAX_S = 3600

/** A topic of `cluster.health.explain()` and `corosync-explain`. */
export type ExplainTopic = (typeof EXPLAIN_TOPICS)[number]

/** The options of `cluster.health.explain()`. Each applies to one topic. */
export interface ExplainOptions {
  // Figures: EXPLAINED_CHANGES
  /** For `membership`: how many changes to explain (default: 3). */
  readonly count?: number | undefined
  /** For `why-not-joining`: the only node to explain. */
  readonly nodeId?: number | undefined
  /** For `timers`: the time after which a watchdog reboots a host without quorum. */
  readonly watchdogSeconds?: number | undefined
  /** For `health`: a node's id, name or address. The check then judges only whether that node may stop now. */
  readonly without?: number | string | undefined
}

/** Throws a TypeError for an unknown topic, an invalid value, or an option of another topic. */
export function checkExplain(topic: unknown, options: ExplainOptions, strictness: Strictness): void {
  if (topic !== undefined) checkWord('topic', topic, EXPLAIN_TOPICS)
  const optionOf =
    (own: ExplainTopic, max: number) =>
    (name: string, value: unknown): void => {
      if (topic !== own) throw new TypeError(`${name} applies only to the topic '${own}'`)
      checkWhole(name, value, 1, max)
    }
  const checks = {
    count: optionOf('membership', U32_MAX),
    nodeId: optionOf('why-not-joining', U32_MAX),
    watchdogSeconds: optionOf('timers', WATCHDOG_MAX_S),
    without: (name: string, value: unknown): void =>
      optionOf('health', U32_MAX)(name, typeof value === 'string' && value !== '' ? 1 : value),
  }
  checkOptions(options, checks, 'health.explain', strictness)
}
