// A job queue for mail. A failed mail is retried after 1 s and 2 s, and then becomes a dead letter.

import { setTimeout } from 'node:timers/promises'
import { type Cluster, ClusterError } from 'corosync-ts'

export type Mail = { readonly id: string; readonly to: string }
export type Send = (mail: Mail, signal: AbortSignal) => Promise<void>

/** Safe to repeat after an error: the id keeps the mail from being queued twice. */
export function enqueue(cluster: Cluster, mail: Mail): Promise<number> {
  return cluster.queue<Mail>('mail').put(mail, { deduplicationId: mail.id, maxAttempts: 3, backoffMs: 1000 })
}

/** Sends one mail at a time, until the node stops. `signal` aborts when another worker may get the mail. */
export async function work(cluster: Cluster, send: Send, sleep: (ms: number) => Promise<void> = setTimeout) {
  let isRunning = true
  cluster.once('end', () => (isRunning = false))
  while (isRunning) {
    try {
      for await (const job of cluster.queue<Mail>('mail')) {
        await send(job.value, job.signal).then(job.done.bind(job), error => job.fail(error))
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error
      await sleep(1000) // For example, this node has no majority.
    }
  }
}
