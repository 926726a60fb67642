// A service whose clients need no copy of the state: maps, locks, queues and retained events. It chooses the local or
// the remote store when a connection opens. In: reads and named writes. Out: their results.

import { abortable, abortableWrite } from '../../connection/core/abortable.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { addMark } from '../fencing/mark-sets.js'
import { placeMark, withMark } from '../fencing/mark-writes.js'
import { processRolesOf, type RoleSource } from '../fencing/process-roles.js'
import { RoleCalls } from '../fencing/role-calls.js'
import type { ThinConnection } from '../server-connection/connection.js'
import type { SubmittingConnection } from '../server-connection/submitting-connection.js'
import type { OwnedMachine } from '../state-machine/owned-machine.js'
import type { ServerChoiceOptions } from './server-choice.js'
import type { ServiceBackend } from './service-backend.js'
import { ServiceReplica } from './service-replica.js'
import type { StateCopy } from './state-copy.js'
import type { StateListener, StoreAccess, WriteArguments, WriteTable, WriteTerms } from './store-access.js'

export interface StoreReplicaOptions<Machine, Result, Store, Local, Writes> {
  readonly service: string
  readonly createMachine: () => Machine
  readonly writes: Writes
  readonly local: (copy: StateCopy<Machine, Result>) => Local
  readonly remote: (connection: ThinConnection) => Store
  readonly listener: StateListener
  /** A command without effect. Present if the service refuses the writes of a former active process. */
  readonly emptyCommand?: Uint8Array
}

const WITHOUT_ROLES: RoleSource = { tenure: undefined, track: write => write }

export class StoreReplica<
    Machine extends OwnedMachine<Result>,
    Result,
    Store,
    Local extends Store,
    Writes extends WriteTable<Result>,
  >
  extends ServiceReplica<Machine, Result>
  implements StoreAccess<Store, Writes>
{
  readonly #options: StoreReplicaOptions<Machine, Result, Store, Local, Writes>
  readonly #roles: RoleSource
  readonly #calls: RoleCalls
  #local: Local | undefined
  #remote: { readonly store: Store; readonly connection: SubmittingConnection<unknown> } | undefined

  constructor(cluster: ClusterHandle, options: StoreReplicaOptions<Machine, Result, Store, Local, Writes>) {
    super(cluster, options.service, options.createMachine, options.listener)
    this.#options = options
    this.#roles = options.emptyCommand ? processRolesOf(cluster) : WITHOUT_ROLES
    this.#calls = new RoleCalls(this.#roles, {
      open: () => this.lifecycle.read(async () => this.hasState && this.copy.open()),
      commit: wrap => this.submit(wrap(options.emptyCommand!)),
    })
  }

  protected override connect(options: ServerChoiceOptions<Result>): Promise<ServiceBackend<Result> | undefined> {
    this.#local = undefined
    this.#remote = undefined
    return super.connect({
      ...options,
      attached: connection => {
        this.#remote = { store: this.#options.remote(connection), connection }
      },
    })
  }

  get store(): Store {
    return this.#remote?.store ?? this.#localStore
  }

  get #localStore(): Local {
    this.#local ??= this.#options.local(this.copy)
    return this.#local
  }

  read<Value>(action: (store: Store) => Promise<Value>, signal?: AbortSignal): Promise<Value> {
    return this.#calls.read(() => abortable(signal, () => this.lifecycle.read(() => action(this.store))), signal)
  }

  /** Like `read`, for the calls of a coordination server, whose store is always local. */
  serve<Value>(action: (store: Local) => Promise<Value>): Promise<Value> {
    return this.lifecycle.read(() => action(this.#localStore))
  }

  write<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    terms?: WriteTerms,
  ): ReturnType<Writes[Name]> {
    const signal = terms?.signal
    return this.#withRoles(name, args, signal, marked =>
      signal === undefined
        ? this.lifecycle.write(() => this.#send(name, marked))
        : abortableWrite(signal, sending => this.lifecycle.write(() => this.#sendUnlessAborted(name, marked, sending))),
    ) as ReturnType<Writes[Name]>
  }

  track<Written>(write: Promise<Written>): Promise<Written> {
    return this.#roles.track(write)
  }

  #withRoles(
    name: string,
    args: { readonly mark?: string },
    signal: AbortSignal | undefined,
    send: (args: { readonly mark?: string }) => Promise<unknown>,
  ): Promise<unknown> {
    // The mark of a lock changes no data, and cannot carry another one.
    const isData = this.#options.writes[name] !== placeMark
    return this.#calls.write(mark => send(isData && mark !== undefined ? addMark(args, mark) : args), signal)
  }

  async writeIfOpen<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    placed: () => void,
  ): Promise<void> {
    if (!this.lifecycle.isOpen) return
    await this.#withRoles(name, args, undefined, async marked => {
      if (this.lifecycle.isOpen) await this.lifecycle.write(() => this.#send(name, marked, placed))
    })
  }

  /** A replica asks for the command when it is ready to submit it. */
  #sendUnlessAborted(name: string, args: { readonly mark?: string }, sending: () => void): Promise<unknown> {
    if (this.#remote !== undefined) {
      sending()
      return this.#send(name, args)
    }
    return this.#submit(name, args, command =>
      this.copy.submit(() => {
        sending()
        return command
      }),
    )
  }

  #send(name: string, args: { readonly mark?: string }, placed?: () => void): Promise<unknown> {
    const connection = this.#remote?.connection
    if (connection?.canName(args)) return connection.write(name, args)
    return this.#submit(name, args, command => this.copy.submit(command, placed))
  }

  #submit(
    name: string,
    args: { readonly mark?: string },
    submit: (command: Uint8Array) => Promise<Result>,
  ): Promise<unknown> {
    return this.#options.writes[name]!(withMark({ submit, service: this }, args.mark), args as never)
  }
}
