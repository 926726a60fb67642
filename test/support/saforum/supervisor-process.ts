// A process that supervises a child and exits as the child does. It prints the id of each process.
import { fileURLToPath } from 'node:url'
import { supervise } from '../../../src/connection/supervision/supervise.js'
import { WAIT_MS } from '../processes/eventually.js'

await supervise(fileURLToPath(new URL('supervised-process.js', import.meta.url)), process.argv.slice(2), {
  endWithChild: true,
  intervalMs: WAIT_MS,
  graceMs: WAIT_MS,
  onStart: child =>
    child.on('message', message => {
      if ((message as { instance?: number }).instance !== undefined) process.stdout.write(`pid ${child.pid}\n`)
      if ((message as { resting?: number }).resting !== undefined) process.stdout.write('resting\n')
    }),
})
