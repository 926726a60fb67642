// The connection to a node on this thread over node:dgram: where there is no Linux or no binding to the C library.
// Assembles node, driver and the in-thread mailboxes.

import type { LogSink } from '../../base/log-types.js'
import { isDeathNotice } from '../../base/wire/death-notice.js'
import { ClusterNode } from '../../engine/node/node.js'
import type { DrivenNode } from '../../engine/node/types.js'
import { createDeathNotice, deliverDeathNotice } from '../../runtime/executive/death-notice.js'
import { DeathNoticeKeeper } from '../../runtime/executive/death-notice-keeper.js'
import { LocalPrograms } from '../../runtime/executive/local-programs.js'
import { type ExecutiveSetup, liveMap, nodeConfig, openRingIdStore } from '../../runtime/executive/setup.js'
import { LogFilter } from '../../runtime/log/filter.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { EngineRecorder } from '../../runtime/recorder/engine-recorder.js'
import type { EngineRecording } from '../../runtime/recorder/engine-recording.js'
import type { EngineConnection, EngineListener } from '../core/engine-connection.js'
import { EngineError } from '../core/errors.js'
import { DgramDriver } from './dgram-driver.js'
import { forgetSignal, leaveAtSignal } from './exit-signals.js'
import { InlineConnection } from './inline-connection.js'
import { inlineEnvironment } from './inline-environment.js'

/** How long an orderly end waits for the services' last words, and how often it looks. */
const DRAIN_MS = 1000
const DRAIN_LOOK_MS = 5

export function createDgramConnection(
  setup: ExecutiveSetup,
  listener: EngineListener,
  log: (record: LogRecord) => void,
  recording: EngineRecording | undefined,
): EngineConnection {
  const filter = new LogFilter(setup.logFilter)
  const sink: LogSink = (level, subsystem, message) => {
    if (filter.enabled(level, subsystem)) log({ timeMs: Date.now(), level, subsystem, message })
  }
  const keeper = new DeathNoticeKeeper(sink)
  let over = false
  const end = async (error: Error | undefined): Promise<void> => {
    if (over) return
    over = true
    forgetSignal(stop)
    keeper.keep(undefined)
    await driver.close()
    ringId.close()
    if (error === undefined) recording?.end('left')
    else recording?.end('failed', error.message)
    listener.ended(error)
    connection.ended()
  }
  const ringId = openRingIdStore(setup)
  const config = nodeConfig(setup)
  const driver = new DgramDriver({
    transport: setup.transport,
    ringId,
    log: sink,
    shutdownRequested: reason => leaveFor(reason),
  })
  const leaveFor = (reason: string): void => {
    leave().then(() => end(new EngineError(`the node has left: ${reason}`)))
  }
  const observer =
    recording === undefined
      ? undefined
      : new EngineRecorder(recording.memory, () => performance.timeOrigin + performance.now())
  const host = inlineEnvironment(
    {
      killed: reason => {
        end(new EngineError(reason))
      },
      leave: leaveFor,
    },
    () => node.cfg,
  )
  const addressesOf = (nodeId: number): readonly string[] =>
    setup.transport.members.find(member => member.nodeId === nodeId)?.addresses.slice(0, 1) ?? []
  const links = { ports: () => [driver.port], addressesOf }
  const deathNotice = createDeathNotice(setup.nodeId, links, notice => keeper.keep(notice), sink)
  const node: ClusterNode = new ClusterNode({
    config,
    output: { ...driver.output, deathNotice },
    random: Math.random,
    observer,
    map: liveMap(setup.map),
    host,
    addressesOf,
  })

  const leave = async (): Promise<void> => {
    node.prepareToLeave(performance.now())
    driver.wake()
    const until = performance.now() + DRAIN_MS
    while (!node.drained && performance.now() < until && !over) {
      await new Promise(resolve => setTimeout(resolve, DRAIN_LOOK_MS))
    }
    driver.leave()
  }
  const stop = async (): Promise<void> => {
    await leave()
    await end(undefined)
  }
  leaveAtSignal(stop)
  const connection = new InlineConnection(
    {
      nodeId: setup.nodeId,
      configuredNodeIds: setup.memberNodeIds,
      cpg: node.cpg,
      programs: tell =>
        new LocalPrograms({
          services: node.services,
          port: node.layer.port,
          tellTime: () => node.advance(performance.now()),
          tell,
        }),
      ...(setup.maxQueuedBytes === undefined ? {} : { maxQueuedBytes: setup.maxQueuedBytes }),
      served: () => driver.wake(),
      stop,
    },
    listener,
  )
  node.onMembership(({ ring, members, synchronised }) => {
    connection.synchronised(synchronised)
    if (synchronised) listener.ringChanged(ring, members)
  })
  node.onReady(() => connection.ready())

  /** A failure inside the node is the node's end, not the program's. */
  const guarded = (work: () => void): void => {
    if (over) return
    try {
      work()
    } catch (error) {
      end(new EngineError(error instanceof Error ? error.message : String(error), { cause: error }))
      return
    }
    connection.worked()
  }
  const driven: DrivenNode = {
    start: (now, ringSequence) => guarded(() => node.start(now, ringSequence)),
    receive: (now, buf, off, len, from) =>
      guarded(() => {
        if (isDeathNotice(buf, off, len)) deliverDeathNotice(node, now, buf, off)
        else node.receive(now, buf, off, len, from)
      }),
    expire: now => guarded(() => node.expire(now)),
    nextDeadline: () => node.nextDeadline(),
    interfaceChanged: now => guarded(() => node.interfaceChanged(now)),
    leave: now => guarded(() => node.leave(now)),
  }
  driver.open(driven).catch(error => end(new EngineError((error as Error).message, { cause: error })))
  return connection
}
