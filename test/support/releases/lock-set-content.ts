// Sample content that needs feature level 7, as in content.ts: writes under several locks at once.

import assert from 'node:assert/strict'
import type { Cluster } from '../../../src/index.js'
import { WAIT } from './nodes.js'

const locksOf = (name: string): string[] => [`${name} from`, `${name} to`]

export async function writeLockSetContent(cluster: Cluster, name: string): Promise<void> {
  const locks = await cluster.lock(locksOf(name))
  await locks.map(name).set('by', 'both locks')
  await locks.queue(name).put('by both locks')
}

export async function checkLockSetContent(cluster: Cluster, name: string): Promise<void> {
  assert.equal(await cluster.map(name).get('by'), 'both locks')
  assert.equal((await cluster.queue(name).take(WAIT)).value, 'by both locks')
}

/** The next holder of each lock replaces its stored mark. */
export async function checkNextSetHolders(cluster: Cluster, name: string): Promise<void> {
  for (const each of locksOf(name)) await (await cluster.lock(each, WAIT)).map(name).set('by', each)
  assert.equal(await cluster.map(name).get('by'), `${name} to`)
}
