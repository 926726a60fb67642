// Runs the read-only actions of resource agents, for the tools that check amf.conf.

import { spawnSync } from 'node:child_process'
import type { RunAgent } from '../engine/config/amf/check-resource-agents.js'

const TIMEOUT_MS = 20_000

/** Equal calls run once, because each unit of a service has a copy of its components. */
export function agentRunner(): RunAgent {
  const results = new Map<string, ReturnType<RunAgent>>()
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
