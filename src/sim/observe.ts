// The typed events of a run, in virtual time order. The story and the timeline are built from them. The simulation
// creates them only while it has an observer. Must not depend on how they are displayed.

import type { LogLevel, Subsystem } from '../base/log-types.js'
import type { TotemEvent } from '../engine/totem/events.js'
import type { ConfigurationChange, RingIdentity } from '../engine/totem/types.js'
import type { Violation } from './checker/model.js'
import type { Fault } from './faults.js'

export type SimEventBody =
  | { readonly kind: 'started'; readonly incarnation: number; readonly ringSequence: number }
  | { readonly kind: 'ended'; readonly how: 'crashed' | 'left' }
  | { readonly kind: 'paused' | 'resumed' }
  | { readonly kind: 'configured'; readonly change: ConfigurationChange }
  | { readonly kind: 'numbered'; readonly ring: RingIdentity; readonly seq: number }
  | { readonly kind: 'delivered'; readonly ring: RingIdentity; readonly seq: number; readonly origin: number }
  | { readonly kind: 'totem'; readonly event: TotemEvent }
  | { readonly kind: 'log'; readonly level: LogLevel; readonly subsystem: Subsystem; readonly message: string }
  /** Free text, such as client activity and fault descriptions. */
  | { readonly kind: 'text'; readonly text: string }
  /** A fault is about to be injected. */
  | { readonly kind: 'fault'; readonly fault: Fault }
  /** All remaining faults are being reverted. */
  | { readonly kind: 'faultsEnd' }
  | { readonly kind: 'settled'; readonly standing: string }
  | { readonly kind: 'violation'; readonly violation: Violation }
  /** The run is over; nothing follows. */
  | { readonly kind: 'end' }

/** An event with its virtual time in ms. `nodeId` is 0 for events of the simulator itself. */
export type SimEvent = SimEventBody & { readonly time: number; readonly nodeId: number }

export type SimObserver = (event: SimEvent) => void
