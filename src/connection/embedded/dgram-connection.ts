// The connection to a node that runs on this thread over node:dgram, used without Linux or the binding to the C
// library. Assembles the node, the driver and the in-thread mailboxes.

import { join } from 'node:path'
import type { LogSink } from '../../base/log-types.js'
import { wordingFor } from '../../base/program-wording.js'
import { createDeathNotice, createRunId } from '../../runtime/executive/death-notice.js'
import { DeathNoticeKeeper } from '../../runtime/executive/death-notice-keeper.js'
import { NameLookups } from '../../runtime/executive/name-service.js'
import { PauseRecord } from '../../runtime/executive/pause-record.js'
import { RingIdWriter } from '../../runtime/executive/ring-id-writer.js'
import { clockRingIdStore, type ExecutiveSetup, ringIdFileName } from '../../runtime/executive/setup.js'
import { sleepMaxMs } from '../../runtime/executive/stall-watch.js'
import { LogFilter } from '../../runtime/log/filter.js'
import type { LogRecord } from '../../runtime/log/record.js'
import { EngineRecorder } from '../../runtime/recorder/engine-recorder.js'
import type { EngineRecording } from '../../runtime/recorder/engine-recording.js'
import type { EngineConnection, EngineListener } from '../core/engine-connection.js'
import { EngineError } from '../core/errors.js'
import { DgramDriver } from './dgram-driver.js'
import { forgetSignal, leaveAtSignal } from './exit-signals.js'
import { InlineMonitor } from './inline-monitor.js'
import { createInlineNode } from './inline-node.js'

/** How long a graceful shutdown waits for the services' final messages, and its polling interval. */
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
  const lookups = new NameLookups((...answer) => answered(...answer))
  let over = false
  let pauseTimer: NodeJS.Timeout | undefined
  const end = async (error: Error | undefined): Promise<void> => {
    if (over) return
    over = true
    forgetSignal(stop)
    keeper.keep(undefined)
    lookups.close()
    clearInterval(pauseTimer)
    watch.close()
    await driver.close()
    await ringId.close()
    if (error === undefined) recording?.end('left')
    else recording?.end('failed', error.message)
    listener.ended(error)
    connection.ended()
  }
  const fail = (error: Error): Promise<void> => end(new EngineError(error.message, { cause: error }))
  const { stateDir } = setup
  const file = stateDir === undefined ? undefined : new RingIdWriter(join(stateDir, ringIdFileName(setup)), sink)
  const ringId = file ?? clockRingIdStore()
  let driver: DgramDriver
  try {
    driver = new DgramDriver({
      transport: setup.transport,
      ringId,
      log: sink,
      shutdownRequested: reason => leaveFor(reason),
      failed: fail,
      held: ms => listener.held?.(ms),
    })
  } catch (error) {
    ringId.close()
    throw error
  }
  const { transport } = driver
  const leaveFor = (reason: string): void => {
    leave().then(() => end(new EngineError(`the node has left: ${reason}`)))
  }
  const observer =
    recording === undefined
      ? undefined
      : new EngineRecorder(recording.memory, () => performance.timeOrigin + performance.now())
  const links = { ports: () => transport.noticeLinks.ports(), addressesOf: (nodeId: number) => addressesOf(nodeId) }
  const deathNotice = createDeathNotice(setup.nodeId, links, notice => keeper.keep(notice), sink)

  const watch: InlineMonitor = new InlineMonitor({
    wording: wordingFor(setup),
    nodeId: setup.nodeId,
    node: () => node,
    transport: {
      stats: driver.stats,
      addressesOf: nodeId => addressesOf(nodeId),
      readings: () => transport.readings(),
      refusals: () => transport.refusals(),
      foreign: (now, from) => transport.foreign(now, from),
      rings: () => undefined,
    },
    log: sink,
    ringIdProblem: () => file?.problem,
  })

  const leave = async (): Promise<void> => {
    node.prepareToLeave(performance.now())
    driver.wake()
    const until = performance.now() + DRAIN_MS
    while ((!node.drained || driver.isHeld) && performance.now() < until && !over) {
      await new Promise(resolve => setTimeout(resolve, DRAIN_LOOK_MS))
    }
    driver.leave()
  }
  const stop = async (): Promise<void> => {
    await leave()
    await end(undefined)
  }
  const { node, connection, driven, addressesOf, answered } = createInlineNode(setup, listener, {
    output: { ...driver.output, runId: createRunId(), deathNotice },
    observer,
    ...watch.hooks,
    monitor: watch.monitor,
    transport: driver,
    readings: () => transport.readings(),
    links: transport.linkStatus(() => node.ring),
    lookUp: name => lookups.start(name),
    now: () => performance.now(),
    wake: () => driver.wake(),
    isOver: () => over,
    fail: end,
    stop,
  })
  transport.defineStats(node.cmap.stats)
  watch.defineStats()
  const pauses = new PauseRecord(setup.totem.tokenTimeoutMs)
  pauses.mark()
  pauseTimer = setInterval(() => pauses.mark(), sleepMaxMs(setup.totem.tokenTimeoutMs)).unref()
  leaveAtSignal(stop)
  const opening = file?.read().then(() => driver.open(driven)) ?? driver.open(driven)
  opening.catch(fail)
  return Object.assign(connection, { pauses })
}
