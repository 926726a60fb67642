// Notes when two hosts have any part of a service at the same time. It reads the kernel's tables of each host from
// outside, and asks no process of the cluster.

import { readdirSync, readFileSync } from 'node:fs'
import type { Host } from '../testbed/testbed.js'

const OBSERVE_MS = 20
/** Processes are expensive to list. They are checked when an address or a mount has changed, and at this interval. */
const PROCESSES_MS = 500

export interface ServiceParts {
  readonly address: string
  readonly mountPoint?: string | undefined
  readonly processName?: string | undefined
}

export function hasAddress({ pid }: Host, address: string): boolean {
  return readFileSync(`/proc/${pid}/net/fib_trie`, 'latin1').includes(`-- ${address}\n`)
}

/** The pids, within the host's PID namespace, of the processes whose `file` in /proc matches. */
export function findProcesses({ pid }: Host, file: 'stat' | 'cmdline', pattern: RegExp): string[] {
  const folder = `/proc/${pid}/root/proc`
  return readdirSync(folder).filter(entry => {
    try {
      return (
        /^\d/.test(entry) && pattern.test(readFileSync(`${folder}/${entry}/${file}`, 'latin1').replaceAll('\0', ' '))
      )
    } catch {
      // The process has exited.
      return false
    }
  })
}

function hasProcess(host: Host, name: string): boolean {
  return findProcesses(host, 'stat', new RegExp(`\\(${name}\\) [^ZX]`)).length > 0
}

export class Observer {
  readonly violations: string[] = []
  /** How often an address or a mount has appeared or disappeared. */
  changes = 0
  readonly #hosts: readonly Host[]
  readonly #parts: ServiceParts
  readonly #timer = setInterval(() => this.#observe(), OBSERVE_MS).unref()
  #last = ''
  #listedAt = 0
  #hasViolation = false

  constructor(hosts: readonly Host[], parts: ServiceParts) {
    this.#hosts = hosts
    this.#parts = parts
  }

  /** The parts that the host has now. */
  partsOn(host: Host, listsProcesses = true): readonly string[] {
    const { address, mountPoint, processName } = this.#parts
    return [
      hasAddress(host, address) && address,
      mountPoint && readFileSync(`/proc/${host.pid}/mounts`, 'latin1').includes(` ${mountPoint} `) && mountPoint,
      listsProcesses && processName && hasProcess(host, processName) && processName,
    ].flatMap(part => part || [])
  }

  close(): void {
    clearInterval(this.#timer)
  }

  #observe(): void {
    const seen = this.#hosts.map(host => this.partsOn(host, false)).join(';')
    if (seen !== this.#last) this.changes++
    else if (performance.now() - this.#listedAt < PROCESSES_MS) return
    this.#last = seen
    this.#listedAt = performance.now()
    const active = this.#hosts
      .map(host => ({ host, parts: this.partsOn(host) }))
      .filter(({ parts }) => parts.length > 0)
    // The hosts are read one after another, so the first one must still be active.
    const hasViolation = active.length > 1 && this.partsOn(active[0]!.host).length > 0
    if (hasViolation && !this.#hasViolation) {
      const places = active.map(({ host, parts }) => `n${host.index} has ${parts.join(' ')}`)
      this.violations.push(`${new Date().toISOString()}: ${places.join(', ')}`)
    }
    this.#hasViolation = hasViolation
  }
}
