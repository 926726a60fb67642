// Starts the programs of a model that is not in force, waits until they register, and stops them again. In: that model,
// and its components. Out: why the trial has failed.
//
// The programs get a socket of their own, behind which is a private copy of the manager. Even one that outlives the
// trial therefore cannot register as the old standby, or get a role. The guard tracks their processes like those of a
// probe, without a cleanup, so one that cannot be stopped causes neither fencing nor a reset by the watchdog.

import { join } from 'node:path'
import type { AmfModel, Component } from '../../../engine/config/amf/model.js'
import { maskSecrets, secretsOfModel } from '../../../engine/config/amf/secrets.js'
import type { ManagerContext } from '../../manager/context.js'
import { AmfManager } from '../../manager/manager.js'
import { Catalog } from '../../manager/model/catalog.js'
import { createAmfState, writeAmfState } from '../../manager/state.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'
import { AGENT_VARIABLE } from '../registration/component-frames.js'
import { ComponentRegistry } from '../registration/component-registry.js'
import { ComponentRequests } from '../registration/component-requests.js'
import { ComponentServer } from '../registration/component-server.js'
import { AwareProgram } from './aware-program.js'
import { commandOf, runToEnd } from './component-commands.js'

/** After they have registered, the programs must keep running for this long. Many finish their setup only then. */
const STEADY_MS = 500

export interface TrialSetup {
  readonly context: ManagerContext
  readonly model: AmfModel
  /** The components to start, in order. */
  readonly started: readonly string[]
  /** Adds the agent's environment variables. */
  runnable(dn: string, component: Component): Promise<Component>
}

interface TriedProgram {
  readonly dn: string
  readonly component: Component
  readonly program: AwareProgram
}

export class ProgramTrial {
  /** Resolves when all processes have exited, or have outlasted SIGKILL. Its value is the first failure. */
  readonly result: Promise<string | undefined>
  readonly #host: Host
  readonly #programs: TriedProgram[] = []
  readonly #starts: Promise<void>[] = []
  #failure: string | undefined
  #isStopping = false
  #wake = (): void => {}
  /** Resolves at the first failure. */
  readonly #failed = new Promise<void>(resolve => {
    this.#wake = resolve
  })

  constructor(host: Host, setup: TrialSetup) {
    this.#host = host
    this.result = this.#run(setup)
      .catch(({ message }: Error) => this.#fail(message))
      .then(() => this.#failure && maskSecrets(this.#failure, secretsOfModel(setup.model)))
  }

  /** Kills the programs. */
  cancel(): void {
    this.#fail('it was cancelled')
  }

  #fail(reason: string): void {
    this.#failure ??= reason
    this.#wake()
  }

  async #run(setup: TrialSetup): Promise<void> {
    const host = this.#host
    const manager = managerOf(setup)
    const failed = (dn: string, _recovery: unknown, reason: string): void => {
      if (!this.#isStopping && setup.started.includes(dn)) this.#fail(`${manager.componentOf(dn)!.name}: ${reason}`)
    }
    const registry = new ComponentRegistry(host, dn => requests.forget(dn))
    const requests: ComponentRequests = new ComponentRequests(host, {
      manager,
      registry,
      isLocal: dn => setup.started.includes(dn),
      failed,
      report: async (...error) => failed(...error),
      clear: async () => {},
      sync: async () => {},
      warn: () => {},
      outcomeOf: (dn, pid) => this.#programs.find(each => each.dn === dn)?.program.outcomeOf(pid),
    })
    const server = new ComponentServer(host, {
      asked: (program, request) => requests.perform(program, request),
      disconnected: program => requests.disconnected(program),
    })
    const folder = guardOf(host).createSocketFolder()
    const path = join(folder, 'trial.sock')
    try {
      await server.listen(path)
      for (const dn of setup.started) {
        const plain = await setup.runnable(dn, manager.componentOf(dn)!)
        const component = { ...plain, environment: { ...plain.environment, [AGENT_VARIABLE]: path } }
        const previous = this.#programs.at(-1)?.component
        // The programs of one level start together, because each may wait for the others.
        if (previous !== undefined && previous.level < component.level) await this.#awaitStarts()
        if (this.#failure !== undefined) break
        const program = new AwareProgram(host, dn, component, registry)
        this.#programs.push({ dn, component, program })
        this.#starts.push(program.instantiate().catch(({ message }: Error) => failed(dn, undefined, message)))
      }
      await this.#awaitStarts()
      await Promise.race([host.pause(STEADY_MS, { ref: false }), this.#failed])
    } finally {
      this.#isStopping = true
      for (const each of this.#programs.toReversed())
        await this.#stop(each).catch(({ message }: Error) => this.#unstopped(each, message))
      await server.close()
      guardOf(host).removeSocketFolder(folder)
    }
  }

  async #awaitStarts(): Promise<void> {
    await Promise.race([Promise.all(this.#starts), this.#failed])
  }

  /** Like an ordinary stop: the program is asked to terminate, and is cleaned up if that fails. */
  async #stop({ dn, component, program }: TriedProgram): Promise<void> {
    const terminate = (): Promise<boolean> =>
      program.terminate().then(
        () => true,
        () => false,
      )
    if (this.#failure === undefined && (await Promise.race([terminate(), this.#failed]))) return
    await program.cleanUp()
    const command = commandOf(this.#host, dn, component, 'cleanup')
    const end = command && (await runToEnd(this.#host, command))
    if (end !== undefined && end.outcome !== 0) throw new Error(end.text)
  }

  #unstopped({ component }: TriedProgram, reason: string): void {
    const text = `${component.name} may still be running, without a role: ${reason}`
    this.#failure = this.#failure === undefined ? text : `${this.#failure}; ${text}`
  }
}

/** The manager as the programs would find it after the load, with the current assignments of the other units. */
function managerOf({ context, model, started }: TrialSetup): AmfManager {
  const catalog = new Catalog(model)
  const state = createAmfState(model, catalog)
  for (const dn of started) state.components.get(dn)!.presence = 'instantiating'
  for (const [key, part] of context.state.parts)
    if (catalog.components.has(part.component) && catalog.instances.has(part.instance)) state.parts.set(key, part)
  const manager = new AmfManager()
  manager.featureLevelChanged(context.featureLevel)
  manager.restore(new TextEncoder().encode(writeAmfState(state)))
  return manager
}
