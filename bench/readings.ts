// Measurement and statistics helpers shared by the benchmarks.

import { readdirSync, readFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** The resident memory of a process, in megabytes. */
export function residentMegabytes(pid: number): number {
  return memoryKibibytes(pid, 'VmRSS') / 1000
}

/** The resident memory of a process, or its peak. */
export function memoryKibibytes(pid: number, field: 'VmRSS' | 'VmHWM'): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0)
}

/** The CPU time used so far by the live threads of a process, in seconds. */
export function processorSeconds(pid: number): number {
  const tasks = `/proc/${pid}/task`
  return readdirSync(tasks).reduce((sum, id) => sum + threadCpuMs(`${tasks}/${id}`), 0) / 1000
}

/** The CPU time used so far by a thread, by default the calling one. */
export function threadCpuMs(task = '/proc/thread-self'): number {
  return Number.parseFloat(readFileSync(`${task}/schedstat`, 'utf8')) / 1e6
}

/** Bytes that all processes have sent over the loopback interface so far. */
export function loopbackBytes(): number {
  return Number(/^\s*lo:\s*(\d+)/m.exec(readFileSync('/proc/net/dev', 'utf8'))?.[1])
}

/** The UDP datagrams that all processes of this network namespace have sent so far. */
export function sentDatagrams(): number {
  return Number(/^Udp:(?: \d+){3} (\d+)/m.exec(readFileSync('/proc/net/snmp', 'utf8'))?.[1])
}

/** The monotonic clock in milliseconds, which all processes on this machine share. */
export function clockMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000
}

/** Samples CPU utilisation for a second, from 0 to 1. The load average would also include work that has finished. */
export async function workingShare(): Promise<number> {
  const share = watchWorkingShare()
  await sleep(1000)
  return share()
}

/** Returns a function that gives the CPU utilisation since this call, from 0 to 1. */
export function watchWorkingShare(): () => number {
  const read = () => {
    const times = cpus().map(cpu => cpu.times)
    const all = times.flatMap(time => Object.values(time)).reduce((a, b) => a + b, 0)
    return { all, idle: times.reduce((sum, { idle }) => sum + idle, 0) }
  }
  const before = read()
  return () => {
    const after = read()
    return 1 - (after.idle - before.idle) / (after.all - before.all)
  }
}

/** How often the live threads of a process have slept and were woken. */
export function wakeUps(pid: number): number {
  const tasks = `/proc/${pid}/task`
  const ofThread = (id: string): number =>
    Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync(`${tasks}/${id}/status`, 'utf8'))?.[1])
  return readdirSync(tasks).reduce((sum, id) => sum + ofThread(id), 0)
}
