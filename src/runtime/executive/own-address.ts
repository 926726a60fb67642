// Waits at the start until this node's own name leads to this host. The name of a container may appear late, or have
// its previous address until caches expire. In: a function that loads the configuration. Out: its last result.

import { setTimeout } from 'node:timers/promises'
import { parseIp } from '../../engine/config/ip.js'
import { PARSE_ERROR } from '../../engine/config/settings.js'
import type { LoadResult } from '../../engine/config/types.js'
import { hostAddresses, isOwnAddress } from '../net/host-addresses.js'
import { selectAddress } from '../net/link-state.js'

/** Twice the time for which the name server of Kubernetes caches an answer by default. */
const OWN_ADDRESS_WAIT_MS = 60_000
const RETRY_MS = 250

/** Repeats `load` while its problem may pass. `warn` is called once, when the wait begins. */
export async function loadWithOwnAddress(
  load: () => Promise<LoadResult>,
  warn: (message: string) => void,
  waitMs = OWN_ADDRESS_WAIT_MS,
): Promise<LoadResult> {
  const until = performance.now() + waitMs
  for (let isFirst = true; ; isFirst = false) {
    const result = await load()
    const problem = result.ok ? undefined : result.problems[0]
    if (result.ok || problem?.isTemporary !== true) return result
    const message = problem.message.replace(/\.?\s*$/, '')
    if (isFirst)
      warn(
        `${message.replace(PARSE_ERROR, '')}. Waiting up to ${waitMs / 1000} s for the name of this node to resolve to this host.`,
      )
    else if (performance.now() >= until) {
      return { ...result, problems: [{ ...problem, message: `${message} (waited ${waitMs / 1000} s)` }] }
    }
    await setTimeout(RETRY_MS)
  }
}

/** True if the host has this numeric address, even on an interface that is down, or by a local route. */
export async function isOnHost(text: string): Promise<boolean> {
  const address = parseIp(text)
  const listed = hostAddresses().map(each => ({ ...each, up: true }))
  return (address !== undefined && selectAddress(listed, address, true, undefined) !== undefined) || isOwnAddress(text)
}
