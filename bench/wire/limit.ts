// Measures the limit for a ring's figures: what its network carries with bare UDP. In: hosts. Out: one figure.

import { compileClient } from '../../test/support/testbed/clients.js'
import type { Host } from '../../test/support/testbed/testbed.js'
import { ready } from '../network.js'

const TIMEOUT_MS = 60_000

let compiled: string | undefined

/** The MB/s that each of the other hosts receives, if the first sends to all of them. */
export function bareThroughput(hosts: readonly Host[], seconds: number): Promise<number> {
  const sinks = hosts.slice(1).map(host => host.address())
  return probe(hosts, i => (i === 0 ? ['flood', `${seconds}`, ...sinks] : ['sink']))
}

/** The median time in which a small datagram visits all hosts. */
export function bareRotationUs(hosts: readonly Host[]): Promise<number> {
  return probe(hosts, i => [i === 0 ? 'rotate' : 'pass', hosts[(i + 1) % hosts.length]!.address()])
}

async function probe(
  [first, ...others]: readonly Host[],
  argumentsOf: (position: number) => string[],
): Promise<number> {
  compiled ??= compileClient('bare-udp', [])
  const program = compiled
  const receivers = others.map((host, i) => host.spawn(program, argumentsOf(i + 1)))
  try {
    await Promise.all(receivers.map(ready))
    const { code, stdout, stderr } = await first!.run(program, argumentsOf(0), TIMEOUT_MS)
    if (code !== 0) throw new Error(`the limit could not be measured: ${stderr}`)
    return Number(stdout)
  } finally {
    await Promise.all(receivers.map(receiver => receiver.stop('SIGKILL')))
  }
}
