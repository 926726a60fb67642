// The executive's worker thread: runs the executive with the given setup, and reports how it exited. In: workerData.
// Out: messages to the main thread. The ways it can exit are in docs/internals/runtime.md.

import { parentPort, workerData } from 'node:worker_threads'
import { choosePortableEngine, isPortableEngine } from '../../base/sys/engine-choice.js'
import { setNice, setRoundRobin, setThreadName } from '../../base/sys/thread.js'
import { LogFilter } from '../log/filter.js'
import { RemoteLog } from '../log/remote.js'
import { Executive } from './executive.js'
import { MainThreadPort } from './main-thread-port.js'
import type { FromExecutive, WorkerData } from './protocol.js'
import { applyPortableScheduling, applyScheduling, moveToRootCgroup } from './scheduling.js'

/** The thread name shown by ps -L and top -H; at most 15 bytes. */
const THREAD_NAME = 'corosync-ring'

const data = workerData as WorkerData
if (data.setup.isPortable) choosePortableEngine()
const main = new MainThreadPort(parentPort!, data.shared, data.wakerFd, data.mainWakerFd)
const remoteLog = new RemoteLog(new LogFilter(data.setup.logFilter), main.linesWaiting, Date.now, record =>
  main.tell({ type: 'log', record }),
)

async function run(): Promise<FromExecutive> {
  const { scheduling } = data.setup
  if (!isPortableEngine()) setUpNativeThread()
  else if (scheduling !== undefined) applyPortableScheduling(scheduling, remoteLog.log)
  return new Executive(data, main, remoteLog).run()
}

function setUpNativeThread(): void {
  setThreadName(THREAD_NAME)
  const { scheduling } = data.setup
  if (scheduling === undefined) return
  const calls = { setRoundRobin, setNice, moveToRootCgroup: () => moveToRootCgroup(process.pid) }
  applyScheduling(scheduling, calls, remoteLog.log)
}

function fatal(error: unknown): FromExecutive {
  const { exitCode: code, systemCode } = error as { exitCode?: unknown; systemCode?: string }
  if (!(error instanceof Error) || typeof code !== 'number') throw error
  return { type: 'fatal', code, message: error.message, ...(systemCode && { systemCode }) }
}

// Whatever the outcome, wake a main thread that is waiting for this one.
run()
  .catch(fatal)
  .then(last => main.tell(last))
  .finally(() => main.close())
