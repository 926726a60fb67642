// The messages between an agent and its address keeper (address-keeper.ts): one JSON text per line. Each holds the
// whole state, so a new keeper needs only the latest one.

import type { FloatingAddress } from '../../../engine/config/amf/model.js'
import type { AddressLease } from './address-lifetime.js'

export interface AddressTask {
  readonly id: number
  readonly address: FloatingAddress
  readonly goal: 'leased' | 'permanent' | 'removed'
}

export interface KeeperRequest {
  readonly lease: AddressLease
  /** The addresses whose interfaces to watch, by any key. */
  readonly watched: Readonly<Record<string, FloatingAddress>>
  readonly tasks: readonly AddressTask[]
}

export function takenSentence(ip: string): string {
  return `its host has the address ${ip}, which the manager has not added. No node adds the address until you remove it there, or load a free one`
}

export interface KeeperReport {
  /** For each watched address, what is wrong with its interface, or null. */
  readonly links: Record<string, string | null>
  /** The watched addresses that this host has without a task. */
  readonly taken: string[]
  /** By task id: true if the goal is reached, false while it waits, or an error text. */
  readonly tasks: Record<number, boolean | string>
  readonly warnings: string[]
}
