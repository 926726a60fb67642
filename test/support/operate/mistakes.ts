// How the operator of the campaign `operate` follows a task: with mistakes, after each of which the cluster must still
// acknowledge a write, and the task must still be possible. In: the actions of a task. It knows no task itself.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Prng } from '../../../src/sim/prng.js'
import { CREDENTIAL_FILE } from './clients.js'
import { type Action, shellOf } from './guide.js'
import type { Interruption, Machine, OperatorSite, Outcome } from './site.js'

/** The operator does not wait for the timeout of a command that was a mistake. */
const IMPATIENCE: Interruption = { signal: 'INT', afterMs: 8000 }
/** Most commands end within this time. */
const INTERRUPTION_MAX_MS = 2000
/** Long enough for a restart, or for a write that waits until the cluster has noticed a power cut. */
const PATIENCE: Interruption = { signal: 'INT', afterMs: 30_000 }
export const START = 'systemctl enable --now corosync-node'

type Mistake = 'interrupted' | 'skipped' | 'not copied' | 'wrong host' | 'repeated' | 'started over'

export class Mistakes {
  readonly made: string[] = []
  readonly #site: OperatorSite
  readonly #prng: Prng
  readonly #chance: number

  constructor(site: OperatorSite, prng: Prng, chance: number) {
    this.#site = site
    this.#prng = prng
    this.#chance = chance
  }

  /** Whether the operator makes this mistake now. */
  makes(mistake: string): boolean {
    if (!this.#prng.chance(this.#chance)) return false
    this.made.push(mistake)
    this.#site.transcript += `--- mistake: ${mistake}\n`
    return true
  }

  async attempt(action: Action, interruption?: Interruption): Promise<Outcome> {
    const { machine, script, copies = [], updatesClients } = action
    const { administrator } = this.#site
    for (const path of copies) machine.receive(path)
    const startedAt = new Date().toISOString()
    const outcome = await machine.attempt(shellOf(this.#site, machine) + script, interruption)
    this.#site.transcript += `${startedAt} ${outcome.report}`
    if (outcome.isOk && updatesClients)
      administrator.write(CREDENTIAL_FILE, readFileSync(join(administrator.home, 'secrets/app.json'), 'utf8'))
    return outcome
  }

  /** Runs an action that must succeed, and returns its standard output. */
  async run(action: Action): Promise<string> {
    const { isOk, stdout, report } = await this.attempt(action)
    assert.ok(isOk, `a step has failed:\n${report}`)
    return stdout
  }

  /** Runs an action that must fail, and cost nothing. */
  async refused(action: Action): Promise<void> {
    const { isOk, report } = await this.attempt(action, IMPATIENCE)
    assert.ok(!isOk, `a step has succeeded, although it should have been refused:\n${report}`)
    await this.checkMajority()
  }

  async checkMajority(): Promise<void> {
    const write = { machine: this.#site.administrator, script: 'corosync-services set mistakes last 1' }
    const { isOk, report } = await this.attempt(write, PATIENCE)
    assert.ok(isOk, `the cluster acknowledges no write after the mistake '${this.made.at(-1)}':\n${report}`)
  }

  /** `running` are the members that serve throughout. Without any, the task is an outage. */
  async follow(actions: readonly Action[], running: readonly Machine[]): Promise<void> {
    /** These may have had their effect. */
    const tried = new Set<Action>()
    const check = async (): Promise<void> => (running.length > 0 ? this.checkMajority() : undefined)
    const complete = async (action: Action): Promise<void> => {
      if (action.isOnce && tried.has(action)) await this.attempt(action, PATIENCE)
      else await this.run(action)
      tried.add(action)
    }
    for (const [index, action] of actions.entries()) {
      const next = actions[index + 1]
      const others = running.filter(machine => machine !== action.machine)
      const possible: Mistake[] = ['interrupted', 'repeated']
      if (next) possible.push('skipped')
      if (index > 0 && running.length > 0) possible.push('started over')
      if (action.copies) possible.push('not copied')
      if (action.onWrongHost && others.length > 0) possible.push('wrong host', 'wrong host')
      const drawn = this.#prng.pick(possible)
      switch (this.makes(drawn) ? drawn : undefined) {
        case undefined:
          await complete(action)
          continue
        case 'repeated':
          await complete(action)
          break
        case 'started over':
          await complete(action)
          // A step that cannot run twice may also have used up what the earlier ones need.
          for (const earlier of actions.slice(this.#prng.int(index), index))
            await (action.isOnce ? this.attempt(earlier, PATIENCE) : complete(earlier))
          break
        case 'interrupted': {
          const signal = this.#prng.pick(['INT', 'KILL'] as const)
          await this.attempt(action, { signal, afterMs: 1 + this.#prng.int(INTERRUPTION_MAX_MS) })
          tried.add(action)
          break
        }
        case 'skipped': {
          const { isOk, report } = await this.attempt(next!, IMPATIENCE)
          assert.ok(!isOk || !next!.needsPrevious || tried.has(action), `a step has succeeded too early:\n${report}`)
          tried.add(next!)
          break
        }
        case 'not copied':
          await this.attempt({ ...action, copies: [] }, IMPATIENCE)
          tried.add(action)
          break
        case 'wrong host':
          await this.#onWrongHost(action, this.#prng.pick(others))
          tried.add(action)
      }
      await check()
      await complete(action)
    }
  }

  async #onWrongHost(action: Action, machine: Machine): Promise<void> {
    const { isOk, report } = await this.attempt({ ...action, machine }, IMPATIENCE)
    assert.ok(!isOk || action.onWrongHost !== 'fails', `a step has succeeded on the wrong host:\n${report}`)
    if (action.onWrongHost !== 'stops the node') return
    // The operator has not noticed yet, and goes on to the right host.
    await this.attempt(action, IMPATIENCE)
    await this.checkMajority()
    await this.run({ machine, script: `${START} && corosync-services --ready` })
  }
}
