// Connects the peers of a node on this thread to its driver and to the application. In: the node's map, the driver's
// transport and resolver. Out: the node's end and the application's end. Messages pass between them through the event
// loop, as they do between threads, so application code never runs inside the node.

import type { LogSink } from '../../base/log-types.js'
import { tune } from '../../engine/config/tuning.js'
import { RELOAD_TOTEM_KEY } from '../../engine/services/cfg/reload.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import { Peers } from '../../runtime/executive/peers.js'
import type { ExecutiveSetup } from '../../runtime/executive/setup.js'
import type { TransportTuning } from '../../runtime/executive/transport/transport.js'
import type { PeerTransport } from '../../runtime/net/peer-transport.js'
import { LocalPeers } from './local-peers.js'

export interface InlinePeersOptions {
  readonly setup: ExecutiveSetup
  readonly map: LiveMap
  readonly transport: PeerTransport
  readonly log: LogSink
  readonly now: () => number
  readonly lookUp: (name: string) => void
  /** Called when the node list has changed the timers. */
  readonly tuned: (tuning: TransportTuning) => void
  readonly connect: () => void
  /** Runs work inside the node, unless it has stopped. */
  readonly run: (work: () => void) => void
  readonly wake: () => void
}

export function createInlinePeers(options: InlinePeersOptions): { peers: Peers; control: LocalPeers } {
  const { setup, map, transport, log, now, lookUp, tuned, connect, run, wake } = options
  const control = new LocalPeers(setup, message => queueMicrotask(() => run(() => peers.take(message))))
  const peers = new Peers({
    setup,
    map,
    transport,
    clock: now,
    log,
    lookUp,
    tell: message => queueMicrotask(() => control.take(message)),
    connect,
    wake,
  })
  map.track(RELOAD_TOTEM_KEY, ({ after }) => {
    const tuning = after?.value === 0 ? tune(map, setup.tuning) : undefined
    if (!tuning?.ok) return
    for (const [key, value] of tuning.published) map.set(key, value)
    tuned(tuning)
  })
  return { peers, control }
}
