// How the commands of a case end. In: the planned outcomes, and which of them are in force. Out: the outcome of each
// run, and the commands whose outcome was read. The others cannot have influenced the case.

/**
 * A start that fails or hangs has launched the workload; with `refuse`, it fails without that, as after a typo or with
 * a late disk. A stop or a fence that fails or hangs has had no effect. A commit fails at its first attempt.
 */
export const OUTCOMES = {
  start: ['ok', 'fail', 'hang', 'missing', 'refuse'],
  stop: ['ok', 'fail', 'hang', 'missing', 'early'],
  monitor: ['ok', 'fail', 'hang', 'missing'],
  fence: ['ok', 'fail', 'hang', 'missing'],
  commit: ['ok', 'fail'],
} as const

export const ACTIONS = ['start', 'stop', 'monitor'] as const
/** These have one outcome on all nodes. */
export const SHARED_COMMANDS = ['fence', 'commit'] as const
/** The nodes whose commands may fail. n3 is a second standby. */
export const FAULTY_NODES = ['n1', 'n2'] as const

export type Action = (typeof ACTIONS)[number]
export type Outcome = (typeof OUTCOMES)[keyof typeof OUTCOMES][number]
export type Command = `${string} ${Action}` | (typeof SHARED_COMMANDS)[number]
/** A command without an entry succeeds. */
export type Plan = Readonly<Partial<Record<Command, Outcome>>>

export class Outcomes {
  inForce: 'none' | 'all but monitors' | 'all' = 'none'
  readonly #plan: Plan
  readonly #used: Set<Command>

  constructor(plan: Plan, used: Set<Command>) {
    this.#plan = plan
    this.#used = used
  }

  of(command: Command): Outcome {
    if (this.inForce === 'none' || (this.inForce !== 'all' && command.endsWith('monitor'))) return 'ok'
    this.#used.add(command)
    return this.#plan[command] ?? 'ok'
  }
}
