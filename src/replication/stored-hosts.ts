// Tells an election which hosts store a state of an application, even while no replica runs there. The host report of
// an embedded node has a Bloom filter of the names that it stores (storage/stored-applications.ts). In: the reports
// of the ring. Out: node ids. A false positive only delays a first start until that node runs its replica too.

import { createHash } from 'node:crypto'
import { CsError } from '../base/cs-errors.js'
import { HOST_REPORTS_KEY, type HostReport, parseHostReports } from '../base/wire/host-report.js'
import { textBytes } from '../base/wire/text.js'
import { ClusterError } from '../connection/core/errors.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import type { StoringNodes } from './consensus/context.js'

/** It fits a host report as 16 characters. With three names, one other name in 15 000 matches. */
const FILTER_BYTES = 12
const BITS_PER_NAME = 5
/** The filter that matches every name. */
export const FULL_FILTER: string = Buffer.alloc(FILTER_BYTES, 0xff).toString('base64url')

/** Reads a hidden key of the statistics map. Undefined for C corosync and older releases. */
export async function readExtension(cluster: ClusterHandle, key: string): Promise<string | undefined> {
  try {
    return (await cluster.replicaStats.get(key))?.value.toString()
  } catch (error) {
    // Corosync 2 has no statistics map.
    const codes: readonly number[] = [CsError.NOT_SUPPORTED, CsError.INVALID_PARAM]
    if (error instanceof ClusterError && codes.includes(error.number)) return undefined
    throw error
  }
}

export async function readHostReports(cluster: ClusterHandle): Promise<ReadonlyMap<number, HostReport>> {
  return parseHostReports((await readExtension(cluster, HOST_REPORTS_KEY)) ?? '')
}

/** Adds names to a filter. Undefined if it stays empty. */
export function filterOfNames(names: readonly string[], earlier = ''): string | undefined {
  if (names.length === 0) return undefined
  const filter = Buffer.alloc(FILTER_BYTES, earlier, 'base64url')
  for (const name of names) {
    const hash = createHash('sha256').update(textBytes(name)).digest()
    for (let i = 0; i < BITS_PER_NAME; i++) {
      const bit = hash.readUInt32LE(4 * i) % (8 * FILTER_BYTES)
      filter[bit >> 3]! |= 1 << (bit & 7)
    }
  }
  return filter.toString('base64url')
}

/**
 * Returns a function that lists the nodes of a ring that may store this state. Its first call for a ring returns
 * undefined, and reads the reports; `changed` follows.
 */
export function watchStoringNodes(
  cluster: ClusterHandle,
  name: string,
  changed: () => void,
): (ringSeq: number) => StoringNodes | undefined {
  let known: { readonly ringSeq: number; nodes?: StoringNodes } | undefined
  const read = async (result: NonNullable<typeof known>): Promise<void> => {
    const reports = [...(await readHostReports(cluster))]
    result.nodes = {
      likely: reports.flatMap(([nodeId, { replicas }]) => (filterOfNames([name], replicas) === replicas ? nodeId : [])),
      known: reports.flatMap(([nodeId, { isComplete }]) => (isComplete ? nodeId : [])),
    }
    changed()
  }
  return ringSeq => {
    if (known?.ringSeq === ringSeq) return known.nodes
    known = { ringSeq }
    // The election asks again at its next timeout.
    read(known).catch(() => (known = undefined))
    return undefined
  }
}
