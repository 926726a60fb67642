// Measures the limit for a ring's figures: what its network carries with bare UDP. In: hosts. Out: one figure.

import { compileClient } from '../../test/support/testbed/clients.js'
import type { Host } from '../../test/support/testbed/testbed.js'
import { ready } from '../network.js'

const TIMEOUT_MS = 60_000

let compiled: string | undefined

/** The MB/s that the second host receives from the first. */
export async function bareThroughput([from, to]: readonly Host[], seconds: number): Promise<number> {
  compiled ??= compileClient('bare-udp', [])
  const sink = to!.spawn(compiled, ['sink'])
  try {
    await ready(sink)
    const { code, stdout, stderr } = await from!.run(compiled, ['flood', `${seconds}`, to!.address()], TIMEOUT_MS)
    if (code !== 0) throw new Error(`the limit could not be measured: ${stderr}`)
    return Number(stdout)
  } finally {
    await sink.stop('SIGKILL')
  }
}
