// Controls a built-in address component. In: orders. Out: goals for the address keeper, and commands for the guard.

import { DEFAULT_MONITOR, OCF_NOT_RUNNING } from '../../../engine/config/amf/component-types.js'
import type { Component, ComponentCommand } from '../../../engine/config/amf/model.js'
import { runMonitor, statusMonitorOf } from '../components/component-commands.js'
import type { ComponentProgram } from '../components/component-program.js'
import type { Host } from '../host/host.js'
import type { AddressTask } from './address-messages.js'
import { keeperArguments, type NodeAddresses } from './node-addresses.js'

const TIMEOUT_MS = DEFAULT_MONITOR.timeoutMs
const POLL_MS = 20

/** Gives an address component a stop command and a monitor, with which it is probed and cleaned up like any other. */
export function withAddressCommands(host: Host, component: Component): Component {
  const { address, stopTimeoutMs = TIMEOUT_MS } = component
  if (address === undefined) return component
  const command = (action: string, timeoutMs: number): ComponentCommand => ({
    path: host.execPath,
    arguments: keeperArguments(
      host,
      action,
      address.ip,
      ...(address.interface === undefined ? [] : [address.interface]),
    ),
    timeoutMs,
  })
  return {
    ...component,
    commands: { terminate: command('remove', stopTimeoutMs) },
    monitor: { ...DEFAULT_MONITOR, ...command('status', TIMEOUT_MS), stoppedCodes: [OCF_NOT_RUNNING] },
  }
}

export class AddressProgram implements ComponentProgram {
  readonly #host: Host
  readonly #dn: string
  readonly #component: Component
  readonly #addresses: NodeAddresses
  readonly #failed: (reason: string) => void
  readonly #isFree: () => boolean | undefined
  #stops = 0

  /** `component`: a result of `withAddressCommands`. `isFree`: no other node has the address; undefined until known. */
  constructor(
    host: Host,
    dn: string,
    component: Component,
    addresses: NodeAddresses,
    failed: (reason: string) => void,
    isFree: () => boolean | undefined,
  ) {
    this.#host = host
    this.#isFree = isFree
    this.#dn = dn
    this.#component = component
    this.#addresses = addresses
    this.#failed = failed
  }

  #change(goal: AddressTask['goal'], timeoutMs = TIMEOUT_MS): Promise<void> {
    return this.#addresses.change(this.#dn, { address: this.#component.address!, goal }, timeoutMs, this.#failed)
  }

  instantiate(): Promise<void> {
    return this.#change('leased')
  }

  terminate(): Promise<void> {
    this.#stops++
    return this.#change('removed', this.#component.stopTimeoutMs)
  }

  /** The guard's cleanup is not enough, because a refresh may follow it. */
  async cleanUp(): Promise<void> {
    this.#stops++
    if (this.#addresses.has(this.#dn)) await this.terminate()
  }

  /** Makes the address permanent. If that fails, it stays under the lease. */
  async hold(): Promise<void> {
    const stops = this.#stops
    await this.#change('permanent').catch(async error => {
      if (this.#stops === stops) await this.instantiate()
      throw error
    })
  }

  /** Puts the address under the lease again. Resolves with false if it may have been moved to another node. */
  async adopt(): Promise<boolean> {
    const stops = this.#stops
    const { verdict, text } = await runMonitor(this.#host, statusMonitorOf(this.#host, this.#dn, this.#component)!)
    if (verdict === 'unclear') throw new Error(text)
    while (verdict === 'stopped' && this.#stops === stops && this.#isFree() === undefined)
      await this.#host.pause(POLL_MS)
    if ((verdict === 'stopped' && !this.#isFree()) || this.#stops !== stops) return false
    await this.instantiate()
    return true
  }

  async assign(): Promise<void> {
    throw new Error('it takes no work while it runs')
  }
}
