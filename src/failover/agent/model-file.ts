// Reports the content of this node's amf.conf to the manager, which shows the files that differ from its model, and
// tells edits from stale copies (manager/model/model-copies.ts). In: the path. Out: a command whenever the content
// changes, and the model that this node accepts on a ring without authentication.

import { readLimitedFile } from '../../base/sys/limited-file.js'
import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import { readAmfModel } from '../../engine/config/amf/read-model.js'
import { copyOf, digestOf } from '../manager/model/model-copies.js'
import type { Host } from './host/host.js'
import type { AmfService } from './manager-service.js'

const POLL_MS = 1000
/** The digest of a file that is missing, or has errors. */
const INVALID = 'invalid'

/** Runs until the cluster handle closes. `warn` gets each new read error, unless the file is missing. */
export async function reportModelFile(
  host: Host,
  service: AmfService,
  path: string,
  warn: (line: string) => void,
): Promise<void> {
  let lastText = ''
  let lastError = ''
  let digest = INVALID
  let isReported = true
  const { accepted } = service
  const read = async (): Promise<void> => {
    const text = await readLimitedFile(path)
      .then(textFileText)
      .catch(({ code, message }: NodeJS.ErrnoException) => {
        if (code !== 'ENOENT' && message !== lastError) warn(`Cannot read ${path}: ${message}.`)
        lastError = message
        return ''
      })
    if (text !== '') lastError = ''
    if (text !== lastText) {
      const reading = readAmfModel(withPlainBlanks(text))
      digest = 'model' in reading ? digestOf(reading.model) : INVALID
      lastText = text
      const earlier = accepted.offer('file', 'model' in reading ? reading.model : undefined)
      if (isReported) accepted.offer('old file', earlier)
      isReported = false
    }
  }
  let lastRead = Promise.resolve()
  accepted.rereadFile = () => {
    lastRead = lastRead.then(read)
    return lastRead
  }
  while (!service.replica.cluster.context.departure.isClosed) {
    await accepted.rereadFile()
    const { manager, self, isActive } = service
    if (isActive && manager.state !== undefined) {
      const known = copyOf(manager.state, self.nodeId, 'file')
      // The next round repeats a report that was not committed.
      isReported = known?.digest === digest && known.pid !== undefined
      if (isReported) accepted.offer('old file', undefined)
      else await service.submit({ do: 'file', digest }).catch(() => {})
    }
    await host.pause(POLL_MS, { ref: false })
  }
}
