// Runs a mutant of the engine in its own process, with a limit on its CPU time. A busy machine therefore fails no test.

import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { MutantFinding, MutantTask } from './mutant-worker.js'

const WORKER = fileURLToPath(new URL('./mutant-worker.js', import.meta.url))

/** Returns the violations of each run of the task, in order. */
export async function runMutant(task: MutantTask, cpuMs: number): Promise<MutantFinding[]> {
  const { findings } = await askMutant<{ findings: MutantFinding[] }>(WORKER, task, cpuMs)
  return findings
}

/**
 * Gives the task to a worker, and takes its answer. Rejects when the worker throws, exits without an answer, or
 * has used `cpuMs`.
 */
export function askMutant<Answer extends object>(worker: string, task: object, cpuMs: number): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const limited = `ulimit -t ${Math.ceil(cpuMs / 1000)} && exec "$0" "$@"`
    const child = fork(worker, { execPath: '/bin/sh', execArgv: ['-c', limited, process.execPath] })
    child.on('message', (answer: Answer | { readonly error: string }) => {
      if ('error' in answer) reject(new Error(answer.error))
      else resolve(answer)
    })
    child.on('close', (code, signal) => {
      reject(new Error(`the mutant's process exited with ${signal ?? code}; its CPU limit is ${cpuMs} ms`))
    })
    child.send(task)
  })
}
