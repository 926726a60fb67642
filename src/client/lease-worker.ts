// The lease thread of this process, as a worker thread. Its program is text, so that it needs no file of the package,
// and bundlers neither lose nor rewrite it.

import tls from 'node:tls'
import { Worker } from 'node:worker_threads'
import { isNodeJs } from '../base/sys/runtime.js'
import { SYSTEM_TIMERS } from '../connection/core/timers.js'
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
  let trusted: readonly string[] | undefined
  return {
    postMessage(message) {
      const contacts = message.order?.contacts
      const needsDefaultCa = contacts !== undefined && !contacts.ca && contacts.servers[0]?.kind !== 'socket'
      const certificates = needsDefaultCa ? defaultCertificates() : undefined
      if (certificates !== undefined && certificates !== trusted) {
        trusted = certificates
        worker.postMessage(certificates.join('\n'))
      }
      worker.postMessage(message)
    },
    terminate: () => worker.terminate(),
  }
}

/**
 * `--use-system-ca` and `tls.setDefaultCACertificates` apply to one thread. Undefined where all threads trust the same:
 * before Node.js 22.15, and with the store of OpenSSL, of which only the extra certificates are listed.
 */
function defaultCertificates(): readonly string[] | undefined {
  const { getCACertificates } = tls as { getCACertificates?(type: 'default' | 'extra'): readonly string[] }
  if (!isNodeJs() || getCACertificates === undefined) return undefined
  const [all, extra] = [getCACertificates('default'), getCACertificates('extra')]
  return all.length === extra.length && all.every((each, i) => each === extra[i]) ? undefined : all
}

export const LEASE_THREAD: LeaseThread = new LeaseThread(SYSTEM_TIMERS, startWorker)
