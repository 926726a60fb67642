// Tries to lock directories, prints the results, and keeps the locks until it is killed. Arguments: a mode, then the
// directories. Mode `together` waits for SIGUSR2 first; `worker` locks in a worker of node:cluster.

import cluster from 'node:cluster'
import { once } from 'node:events'
import { DirectoryFiles } from '../../../src/replication/storage/files.js'

const [mode, ...paths] = process.argv.slice(2)
const directories = paths.map(path => new DirectoryFiles(path))
setInterval(() => directories, 60_000)
if (mode === 'worker' && cluster.isPrimary) {
  const worker = cluster.fork()
  process.on('SIGUSR2', () => {
    // A frozen primary cannot close a socket for its dead worker.
    worker.process.kill('SIGKILL')
    process.kill(process.pid, 'SIGSTOP')
  })
} else {
  if (mode === 'together') await Promise.all([once(process, 'SIGUSR2'), console.log('waiting')])
  const results = await Promise.all(directories.map(files => files.lock().catch(String)))
  console.log(`locked: ${results.join(' ')}`)
}
