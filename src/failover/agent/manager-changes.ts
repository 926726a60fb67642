// Streams the availability manager after each change; changes in quick succession are coalesced. In: the service, an
// abort signal. Out: the manager.

import type { AmfManager } from '../manager/manager.js'
import type { AmfService } from './manager-service.js'

const AGAIN_MS = 1000

/** Yields the up-to-date manager first, and then again after each change. */
export async function* managerChanges(service: AmfService, signal: AbortSignal): AsyncGenerator<AmfManager, void> {
  let isNew = true
  let wake = () => {}
  const changed = () => {
    isNew = true
    wake()
  }
  const listener = { changed, activeChanged: changed }
  service.listen(listener)
  signal.addEventListener('abort', changed)
  try {
    await service.sync()
    while (!signal.aborted) {
      if (isNew) {
        isNew = false
        // If this replica has lost its state, wait for a state transfer from another node.
        const manager = await service.open().catch(() => undefined)
        if (manager !== undefined) yield manager
        else {
          isNew = true
          await service.host.pause(AGAIN_MS, { signal }).catch(() => {})
        }
      } else {
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
    }
  } finally {
    service.unlisten(listener)
    signal.removeEventListener('abort', changed)
  }
}
