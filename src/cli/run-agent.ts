// Runs the read-only actions of resource agents, for the tools that check amf.conf.

import { spawnSync } from 'node:child_process'
import type { RunAgent } from '../engine/config/amf/check-resource-agents.js'

const TIMEOUT_MS = 20_000

export type AgentResults = Map<string, ReturnType<RunAgent>>

/** Runs nothing: a call that has no result yet succeeds. */
export function agentReplayer(results: AgentResults): RunAgent {
  return (...call) => results.get(JSON.stringify(call)) ?? { code: 0, output: '' }
}

/** Equal calls run once, because each unit of a service has a copy of its components. */
export function agentRunner(results: AgentResults = new Map()): RunAgent {
  return (...call) => {
    const key = JSON.stringify(call)
    if (!results.has(key)) results.set(key, runAction(...call))
    return results.get(key)!
  }
}

const runAction: RunAgent = (path, action, environment) => {
  const { status, signal, error, stdout, stderr } = spawnSync(path, [action], {
    cwd: '/',
    env: { PATH: `${process.env.PATH}:/usr/sbin:/sbin`, ...environment },
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  if (status !== null) return { code: status, output: `${stdout}${stderr}` }
  const { code = signal } = (error ?? {}) as NodeJS.ErrnoException
  return { code: undefined, output: code === 'ETIMEDOUT' ? `no result within ${TIMEOUT_MS} ms` : `${code}` }
}
