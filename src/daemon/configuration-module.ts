// Runs the JavaScript module that COROSYNC_DEFAULT_CONFIG_IFACE names. In: its path. Out: the text of a configuration,
// or the reason why there is none. Each run has its own process, so that changed code is loaded again, and so that a
// module that hangs, exits or crashes cannot affect the daemon.

import { spawn } from 'node:child_process'
import { constants } from 'node:fs'
import { lstat, readlink } from 'node:fs/promises'
import { dirname, isAbsolute, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { inheritedNodeFlags } from '../base/sys/jit.js'

const MODULE_TIMEOUT_MS = 10_000
/** Far more than the largest nodelist needs. */
const REPLY_LENGTH_MAX = 4 << 20
/** How much of the module's standard error a failure quotes. */
const QUOTED_LENGTH_MAX = 500
/** The kernel's limit for one path. */
const LINKS_MAX = 40

/** Writes one line of JSON to descriptor 3. Its thread kills the process group if the parent no longer does. */
const RUNNER = `
import { writeFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
const [url, lifetimeMs] = process.argv.splice(1)
process.execArgv.splice(-3)
new Worker('setTimeout(() => process.kill(0, "SIGKILL"), ' + lifetimeMs + ')', { eval: true })
const reply = value => writeFileSync(3, JSON.stringify(value) + '\\n')
process.on('uncaughtException', error => reply({ failure: 'the module threw ' + String(error) }))
const exported = (await import(url)).default
const text = await (typeof exported === 'function' ? exported() : exported)
reply(typeof text === 'string' ? { text } : { failure: 'the module must supply a string, not ' + typeof text })
`

/**
 * Returns the file's path without symbolic links. Rejects if a user other than root and this one could change the file,
 * or any folder or link on the way to it. Sticky folders count too: Node.js looks in them for `node_modules`.
 */
export async function protectedPath(path: string): Promise<string> {
  const names = path.split('/')
  let [current, links] = ['/', 0]
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const next = join(current, name)
    const status = await lstat(next)
    if (status.uid !== 0 && status.uid !== process.geteuid?.()) throw new Error(`${next} belongs to user ${status.uid}`)
    if (status.isSymbolicLink()) {
      if (++links > LINKS_MAX) throw new Error('too many levels of symbolic links')
      const target = await readlink(next)
      if (isAbsolute(target)) current = '/'
      names.unshift(...target.split('/'))
      continue
    }
    // The group's bits also show whether an access control list permits writing.
    if (status.mode & (constants.S_IWGRP | constants.S_IWOTH))
      throw new Error(`${next} is writable by its group or by others (mode ${(status.mode & 0o7777).toString(8)})`)
    if (names.length === 0 && !status.isFile()) throw new Error(`${next} is not a regular file`)
    current = next
  }
  return current
}

/** Resolves with the module's text. Afterwards, its process and the children of that process are killed. */
export function runConfigurationModule(
  path: string,
  environment: NodeJS.ProcessEnv,
  timeoutMs = MODULE_TIMEOUT_MS,
): Promise<string> {
  const args = ['--input-type=module', '-e', RUNNER, pathToFileURL(path).href, String(2 * timeoutMs)]
  const child = spawn(process.execPath, [...inheritedNodeFlags(), ...args], {
    cwd: dirname(path),
    env: { ...environment, NOTIFY_SOCKET: undefined },
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  })
  const kill = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
    } catch {
      // All of them have exited.
    }
  }
  process.once('exit', kill)
  let timer: NodeJS.Timeout | undefined
  return new Promise<string>((resolve, reject) => {
    let [stderr, length] = ['', 0]
    const chunks: Buffer[] = []
    const fail = (reason: string): void =>
      reject(new Error(`${reason}${stderr && `; it printed: ${stderr}`}`.replace(/[\s\p{Cc}]+/gu, ' ').trim()))
    timer = setTimeout(() => fail(`the module did not finish within ${timeoutMs / 1000} s`), timeoutMs)
    child.on('error', ({ message }) => fail(`the module cannot be started: ${message}`)).on('exit', kill)
    child.on('close', (code, signal) => fail(`the module exited ${signal ? `on ${signal}` : `with status ${code}`}`))
    child.stderr?.on('error', reject).on('data', chunk => {
      stderr = (stderr + chunk).slice(-QUOTED_LENGTH_MAX)
    })
    child.stdio?.[3]?.on('error', reject).on('data', (chunk: Buffer) => {
      chunks.push(chunk)
      length += chunk.length
      if (length > REPLY_LENGTH_MAX) return fail(`the module supplied more than ${REPLY_LENGTH_MAX >> 20} MiB`)
      if (!chunk.includes('\n')) return
      try {
        const { text, failure } = JSON.parse(Buffer.concat(chunks).toString().split('\n')[0]!)
        if (typeof text === 'string') resolve(text)
        else fail(failure.slice(0, QUOTED_LENGTH_MAX))
      } catch {
        fail('the module wrote to file descriptor 3')
      }
    })
  }).finally(() => {
    clearTimeout(timer)
    process.off('exit', kill)
    kill()
    for (const stream of child.stdio ?? []) stream?.destroy()
  })
}
