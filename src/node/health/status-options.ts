// The option `status` of an embedded node. It is converted to the keys `system.status_*`, so the same rules apply.

import { resolve } from 'node:path'
import {
  ArgumentError,
  checkBoolean,
  checkObject,
  checkText,
  wrongArgument,
} from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks } from '../../connection/core/validation/options.js'

/** The `status` option of `startNode`: where the status page and metrics are served, and who may read them. */
export interface StatusOptions {
  /** Serves the status page, health checks and metrics at this IP address and port, such as `127.0.0.1:9644`. */
  readonly address?: string
  /** Shows the names of locks, queues, maps and clients on the page, and labels metrics by queue. Default: false. */
  readonly showNames?: boolean
  /** A file with the token that clients must present. An address beyond loopback needs this or `clientCaFile`. */
  readonly tokenFile?: string
  /** The certificate for HTTPS, as a PEM file. */
  readonly certFile?: string
  /** The private key of the certificate, as a PEM file. */
  readonly keyFile?: string
  /** The certificate authority of client certificates, as a PEM file. */
  readonly clientCaFile?: string
}

const FILE_KEYS = [
  ['tokenFile', 'status_token_file'],
  ['certFile', 'status_cert_file'],
  ['keyFile', 'status_key_file'],
  ['clientCaFile', 'status_client_ca_file'],
] as const

function checkSetting(name: string, value: unknown): void {
  checkText(`status.${name}`, value)
  if (!/^[^\n\r{}]+$/.test(value)) throw wrongArgument(`status.${name}`, 'one line of text without braces', value)
}

const CHECKS: OptionChecks<StatusOptions> = {
  address: checkSetting,
  showNames: (name, value) => checkBoolean(`status.${name}`, value),
  tokenFile: checkSetting,
  certFile: checkSetting,
  keyFile: checkSetting,
  clientCaFile: checkSetting,
}

/** An unknown field is always an error: a misspelt `tokenFile` would leave the page open. */
export function checkStatusOptions(name: string, value: unknown): void {
  checkObject(name, value)
  const status = value as StatusOptions
  checkOptions(status, CHECKS, name, STRICT)
  for (const [field] of FILE_KEYS) {
    if (status[field] && !status.address) throw new ArgumentError(`${name}.${field} needs ${name}.address`)
  }
}

/** The section of corosync.conf to append to a description. */
export function statusSection(status: StatusOptions | undefined, isDescribed: boolean): string {
  if (!status?.address) return ''
  if (!isDescribed)
    throw new ArgumentError('status.address needs a description as config; in a file, set system.status_listen')
  const files = FILE_KEYS.map(([field, key]) => (status[field] ? `${key}: ${resolve(status[field])}\n` : ''))
  return `system {\nstatus_listen: ${status.address}\n${files.join('')}}\n`
}
