// Reads the notification command, which both forms of amf.conf share. In: the cluster object. Out: a model field.

import { readCommand } from './component-types.js'
import type { AmfModel, ComponentCommand } from './model.js'
import type { ObjectReader } from './object-reader.js'

export const DEFAULT_NOTIFY: ComponentCommand = { path: '', arguments: [], timeoutMs: 20_000 }

export function readNotify(reader: ObjectReader): Pick<AmfModel, 'notify'> {
  const notify = readCommand(reader, 'notify', reader.whole('notify_timeout', DEFAULT_NOTIFY.timeoutMs, 1))
  if (reader.has('notify_timeout') && !reader.has('notify'))
    reader.warn('notify_timeout has no effect without notify', 'remove it', reader.lineOf('notify_timeout'))
  return notify === undefined ? {} : { notify }
}
