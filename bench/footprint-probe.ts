// Preloaded into the nodes of footprint.ts. In: a request on the IPC channel. Out: the memory of every thread, and that
// of the C allocator. It uses the inspector, because the thread of the ring never returns to its event loop.

import { createWriteStream } from 'node:fs'
import { Session } from 'node:inspector'
import { pipeline } from 'node:stream/promises'
import { writeHeapSnapshot } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { isMainThread, type Worker } from 'node:worker_threads'
import koffi from 'koffi'

export interface ProbeRequest {
  readonly collectsGarbage: boolean
  /** Writes a heap snapshot of each thread to a file that begins with this. */
  readonly snapshots?: string | undefined
}

export interface ThreadMemory {
  readonly name: string
  /** Without code. */
  readonly objects: number
  readonly code: number
  /** The pages that V8 has touched, with their free space. */
  readonly heapPages: number
  /** The part of them that is the young generation. */
  readonly youngPages: number
  /** Includes the array buffers. */
  readonly external: number
  readonly arrayBuffers: number
}

export interface ProbeReading {
  readonly threads: readonly ThreadMemory[]
  readonly malloc: { readonly used: number; readonly free: number }
}

/** Runs in each thread. The second collection frees what the finalizers of the first have released. */
const READ_THREAD = `(collectsGarbage => {
  if (collectsGarbage) gc(), gc()
  const v8 = process.getBuiltinModule('node:v8')
  const spaces = v8.getHeapSpaceStatistics()
  const used = isCode => spaces
    .filter(space => /^(code|trusted)/.test(space.space_name) === isCode)
    .reduce((sum, space) => sum + space.space_used_size, 0)
  const { external, arrayBuffers } = process.memoryUsage()
  const heapPages = v8.getHeapStatistics().total_physical_size
  const youngPages = spaces.find(space => space.space_name === 'new_space').physical_space_size
  return { objects: used(false), code: used(true), heapPages, youngPages, external, arrayBuffers }
})`

const MALLINFO_FIELDS = 'arena ordblks smblks hblks hblkhd usmblks fsmblks uordblks fordblks keepcost'.split(' ')

function mallocReader(): () => ProbeReading['malloc'] {
  const info = koffi.struct(Object.fromEntries(MALLINFO_FIELDS.map(field => [field, 'size_t'])))
  const mallinfo2 = koffi.load('libc.so.6').func('mallinfo2', info, [])
  return () => {
    const { uordblks, hblkhd, fordblks } = mallinfo2()
    return { used: uordblks + hblkhd, free: fordblks }
  }
}

function threadReader(): (collectsGarbage: boolean) => Promise<ThreadMemory[]> {
  const session = new Session()
  const names = new Map<string, string>()
  const replies = new Map<string, (memory: Omit<ThreadMemory, 'name'>) => void>()
  session.connect()
  session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) =>
    names.set(sessionId, workerInfo.title.includes('ring') ? 'ring' : `worker ${workerInfo.workerId}`),
  )
  session.on('NodeWorker.detachedFromWorker', ({ params }) => names.delete(params.sessionId))
  session.on('NodeWorker.receivedMessageFromWorker', ({ params }) =>
    replies.get(params.sessionId)?.(JSON.parse(params.message).result.result.value),
  )
  session.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
  return async collectsGarbage => {
    const expression = `${READ_THREAD}(${collectsGarbage})`
    const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: { expression, returnByValue: true } })
    const read = ([sessionId, name]: [string, string]): Promise<ThreadMemory> =>
      new Promise(resolve => {
        replies.set(sessionId, memory => resolve({ name, ...memory }))
        session.post('NodeWorker.sendMessageToWorker', { sessionId, message })
      })
    return [{ name: 'main', ...runInThisContext(expression) }, ...(await Promise.all([...names].map(read)))]
  }
}

if (isMainThread) {
  const workers = new Set<Worker>()
  process.on('worker', worker => workers.add(worker.once('exit', () => workers.delete(worker))))
  const readThreads = threadReader()
  const readMalloc = mallocReader()
  process.on('message', async ({ collectsGarbage, snapshots }: ProbeRequest) => {
    if (snapshots !== undefined) {
      writeHeapSnapshot(`${snapshots}-main.heapsnapshot`)
      for (const worker of workers)
        await pipeline(
          await worker.getHeapSnapshot(),
          createWriteStream(`${snapshots}-${worker.threadId}.heapsnapshot`),
        )
    }
    process.send!({ threads: await readThreads(collectsGarbage), malloc: readMalloc() } satisfies ProbeReading)
  })
  // The benchmark may be killed.
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
  process.channel!.unref()
}
