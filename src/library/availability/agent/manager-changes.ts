// The availability manager each time that it has changed, for programs that follow it. Changes that come together count
// as one. In: the service, a signal that ends it. Out: the manager.

import { setTimeout as pause } from 'node:timers/promises'
import type { AmfManager } from '../manager/manager.js'
import type { AmfService } from './manager-service.js'

const AGAIN_MS = 1000

/** Begins with the manager as it is now on all nodes. */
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
        // Where the state was lost, it comes again from others.
        const manager = await service.open().catch(() => undefined)
        if (manager !== undefined) yield manager
        else {
          isNew = true
          await pause(AGAIN_MS, undefined, { signal }).catch(() => {})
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
