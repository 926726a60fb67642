// The lease thread of this process, as a worker thread. Its program is text, so that it needs no file of the package,
// and bundlers neither lose nor rewrite it.

import { Worker } from 'node:worker_threads'
import { SYSTEM_TIMERS } from '../core/timers.js'
import { LeaseThread, type StartThread } from './lease-thread.js'
import { LEASE_THREAD_TEXT } from './lease-thread-text.js'

const startWorker: StartThread = (reported, ended) => {
  const worker = new Worker(LEASE_THREAD_TEXT, {
    eval: true,
    // The application's loaders, preloaded modules and NODE_OPTIONS must not run again.
    execArgv: [],
    env: {},
    // Otherwise the thread adds listeners to the application's streams.
    stdout: true,
    stderr: true,
  })
  worker
    .on('message', reported)
    .on('error', ended)
    .on('exit', code => ended(new Error(`it has exited with code ${code}`)))
    .unref()
  return worker
}

export const LEASE_THREAD: LeaseThread = new LeaseThread(SYSTEM_TIMERS, startWorker)
