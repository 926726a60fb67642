// The actions that corosync-cmapctl and the older corosync-objctl share: set, delete, and watch until the user quits.

import { createInterface } from 'node:readline'
import { CsError } from '../base/cs-errors.js'
import type { ConfigurationMap, MapChange } from '../connection/core/cmap.js'
import type { ClusterError } from '../connection/core/errors.js'
import type { MapValue } from '../engine/config/map.js'
import { errorOf, Failure, type Terminal } from './tool.js'

export async function setKey(map: ConfigurationMap, key: string, value: MapValue): Promise<void> {
  try {
    await map.set(key, value)
  } catch (error) {
    const { number, name } = errorOf(error)
    const { limit } = error as ClusterError
    // The C tools print only the error name. Append the exceeded limit, except for NAME_TOO_LONG, which explains
    // itself.
    const said = limit === undefined || number === CsError.NAME_TOO_LONG ? name : `${name}: ${limit}`
    throw new Failure(`Failed to set key ${key}. Error ${said}`)
  }
}

export async function deleteKey(map: ConfigurationMap, key: string): Promise<void> {
  try {
    await map.delete(key)
  } catch (error) {
    throw new Failure(`Can't delete key ${key}. Error ${errorOf(error).name}`)
  }
}

/** Awaits a step and prints its Failure instead of throwing it, so that later steps still run. */
export async function told(step: Promise<void>, terminal: Terminal): Promise<void> {
  try {
    await step
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    terminal.err(error.message)
  }
}

/** Deletes all keys with a prefix, reporting those that cannot be deleted. Returns the number of keys found. */
export async function deletePrefix(map: ConfigurationMap, prefix: string, terminal: Terminal): Promise<number> {
  let found = 0
  for await (const key of map.keys(prefix)) {
    found++
    await told(deleteKey(map, key), terminal)
  }
  return found
}

/** Prints changes until the user enters a line starting with q, standard input closes, or the daemon exits. */
export async function watchKeys(
  map: ConfigurationMap,
  keys: readonly string[],
  prefix: boolean,
  begun: () => void,
  show: (change: MapChange) => void,
): Promise<void> {
  const trackings = []
  for (const key of keys) {
    try {
      trackings.push(await map.track(key, { prefix }))
    } catch (error) {
      throw new Failure(`Failed to add tracking function. Error ${errorOf(error).name}`)
    }
  }
  begun()
  const over = finished()
  const following = trackings.map(async tracking => {
    for await (const change of tracking) show(change)
  })
  try {
    await Promise.race([over, ...following])
  } catch (error) {
    throw new Failure(`Dispatch error ${errorOf(error).name}`, 0)
  } finally {
    // An open standard input would keep the process alive.
    process.stdin.destroy()
  }
}

function finished(): Promise<void> {
  return new Promise(resolve => {
    const lines = createInterface({ input: process.stdin })
    lines.on('line', line => {
      if (line.startsWith('q')) lines.close()
    })
    lines.on('close', resolve)
  })
}
