// A thin connection that can also send the commands of the state machine, with `service.submit`. It does so for
// a write that is too long for a named call, such as one with a very long key.

import { CsError } from '../../base/cs-errors.js'
import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { REQUEST_TEXT_BYTES_MAX } from '../../connection/call-protocol/messages.js'
import { MAX_GROUP_MESSAGE_BYTES } from '../../connection/core/assembly.js'
import { callError } from '../../connection/core/errors.js'
import type { CommandSource, ServiceBackend } from '../service/service-backend.js'
import type { ServiceConnectionOptions } from './connection.js'
import { ThinConnection } from './connection.js'

/** Upper bounds in JSON text: a field without its text, and a character, which may be escaped. */
const FIELD_BYTES_MAX = 64
const CHARACTER_BYTES_MAX = 6
/** Room for the id and the name of the call. */
const ENVELOPE_BYTES = 256

export class SubmittingConnection<Result> extends ThinConnection implements ServiceBackend<Result> {
  readonly #service: string

  constructor(options: ServiceConnectionOptions) {
    super(options)
    this.#service = options.service
  }

  /** False if a write with these arguments must be sent as a command. */
  canName(args: object): boolean {
    const size = { textBytes: ENVELOPE_BYTES, dataBytes: 0 }
    measure(args, size)
    return size.textBytes <= REQUEST_TEXT_BYTES_MAX && size.textBytes + size.dataBytes <= MAX_GROUP_MESSAGE_BYTES
  }

  async submit(source: CommandSource): Promise<Result> {
    const command = typeof source === 'function' ? source() : source
    if (command.length > MAX_GROUP_MESSAGE_BYTES) {
      const words = `a command must have less than ${MAX_GROUP_MESSAGE_BYTES} bytes, not ${command.length}`
      throw callError(CsError.TOO_BIG, `the service of ${this.#service}`, words)
    }
    const result = await this.write<CallMessage>('service.submit', { command })
    if (Array.isArray(result.versions)) result.versions = new Map(result.versions)
    return result as Result
  }
}

function measure(value: unknown, size: { textBytes: number; dataBytes: number }): void {
  size.textBytes += FIELD_BYTES_MAX
  if (typeof value === 'string') size.textBytes += value.length * CHARACTER_BYTES_MAX
  else if (value instanceof Uint8Array) size.dataBytes += value.length
  else if (typeof value === 'object') for (const name in value) measure((value as CallMessage)[name], size)
}
