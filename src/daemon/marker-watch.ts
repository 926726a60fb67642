// Follows the marker of this host, which a coordination server or a restore may write while the daemon runs. In: the
// daemon's state directory. Out: the host report that the daemon sends to the ring.

import { type FSWatcher, watch } from 'node:fs'
import { basename, dirname } from 'node:path'
import { hostReportOf, readMarker } from '../coordination/storage/host-marker.js'

/** The polling interval if the directory cannot be watched, for example at the limit of inotify instances. */
const POLL_MS = 500

/**
 * Calls `report` once at the start, and after each possible change, until the returned function is called. It does not
 * keep the process alive.
 */
export function watchMarker(defaultFolder: string, report: (text: string) => void): () => void {
  let isReading = false
  let isStale = false
  const read = async (): Promise<void> => {
    isStale = true
    if (isReading) return
    isReading = true
    while (isStale) {
      isStale = false
      report(hostReportOf(await readMarker(defaultFolder)))
    }
    isReading = false
  }
  let timer: NodeJS.Timeout | undefined
  let watcher: FSWatcher | undefined
  const poll = (): void => {
    timer = setInterval(read, POLL_MS).unref()
  }
  try {
    watcher = watch(dirname(defaultFolder), { persistent: false }, (_event, name) => {
      if (name?.endsWith(basename(defaultFolder)) ?? true) read()
    }).once('error', poll)
  } catch {
    poll()
  }
  read()
  return () => {
    watcher?.close()
    clearInterval(timer)
  }
}
