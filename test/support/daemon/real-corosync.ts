// `corosync` with its real executive, whose main thread exits or fails once the ring has formed. With ACT=break, the
// executive gets a setup that makes it fail.
// Run as: ACT=exit|throw|reject|break node real-corosync.js ARGUMENTS OF COROSYNC

import { parseCommandLine } from '../../../src/daemon/options.js'
import { start } from '../../../src/daemon/start.js'
import { startExecutive } from '../../../src/runtime/executive/handle.js'
import type { ExecutiveSetup } from '../../../src/runtime/executive/setup.js'

const commandLine = parseCommandLine(process.argv.slice(2))
if (commandLine.kind !== 'start') throw new Error('nothing to start')

function act(): void {
  process.stdout.write('acting\n')
  switch (process.env.ACT) {
    case 'exit':
      process.exit(5)
      break
    case 'throw':
      setImmediate(() => {
        throw new Error('thrown by the test')
      })
      break
    case 'reject':
      void Promise.reject(new Error('rejected by the test'))
  }
}

await start({
  options: commandLine.options,
  environment: process.env,
  foregroundArguments: [],
  startExecutive: ({ ipc: _noPrograms, scheduling: _ordinary, ...setup }, listener) => {
    const broken = { ...setup, totem: undefined } as unknown as ExecutiveSetup
    return startExecutive(process.env.ACT === 'break' ? broken : setup, {
      log: record => listener.log(record),
      ended: end => listener.ended(end),
      synchronized: () => {
        listener.synchronized()
        act()
      },
    })
  },
})
