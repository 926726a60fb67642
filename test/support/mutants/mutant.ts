// Runs a mutant of the engine in its own process, with a timeout.

import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { MutantFinding, MutantTask } from './mutant-worker.js'

const WORKER = fileURLToPath(new URL('./mutant-worker.js', import.meta.url))

/** Returns the violations of each run of the task, in order. */
export async function runMutant(task: MutantTask, timeoutMs: number): Promise<MutantFinding[]> {
  const { findings } = await askMutant<{ findings: MutantFinding[] }>(WORKER, task, timeoutMs)
  return findings
}

/**
 * Gives the task to a worker, and takes its answer. Rejects when the worker throws, exits without an answer, or
 * times out.
 */
export function askMutant<Answer extends object>(worker: string, task: object, timeoutMs: number): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const child = fork(worker, { execArgv: [] })
    const timer = setTimeout(() => {
      child.kill('SIGKILL')
      reject(new Error(`nothing within ${timeoutMs} ms`))
    }, timeoutMs)
    child.on('message', (answer: Answer | { readonly error: string }) => {
      if ('error' in answer) reject(new Error(answer.error))
      else resolve(answer)
    })
    child.on('exit', (code, signal) => {
      clearTimeout(timer)
      reject(new Error(`the mutant's process ended with ${signal ?? code}`))
    })
    child.send(task)
  })
}
