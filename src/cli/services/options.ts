// Option values and errors that the commands of corosync-services share. In: parsed options. Out: checked numbers, or
// a Failure that names the option.

import { escapeControls } from '../../base/printable.js'
import { wholeNumber } from '../getopt.js'
import { Failure } from '../tool.js'

export const SERVICES_PROGRAM = 'corosync-services'
const MS_PER_S = 1000
/** The default maximum of the options that take seconds: one day. */
const SECONDS_MAX = 86_400

export const CREDENTIAL_OPTIONS = `  --role ROLE           read, write or admin (write)
  --prefix PREFIX       allow only names that start with this
  --hosts HOST,..., --ca-file FILE
                        the servers and certificates for the new file (those of your own credential file)`

export const NODE_LIST_OPTIONS = `  --has-key FILE        exit with 2 unless every node runs, and has this ring key as its current or next one`

export const UPDATE_OPTIONS = `  --hosts HOST,...      the servers, instead of those in the file
  --ca-file FILE        the certificates to trust, instead of those in the file`

/** Option values by name. An option without an argument has an empty value. */
export type OptionValues = ReadonlyMap<string, string>

export function servicesFailure(message: string): Failure {
  return new Failure(`${SERVICES_PROGRAM}: ${message}`)
}

/** An expected result with its own exit status, such as a lock that is not free. With status 0, nothing is printed. */
export class ShellOutcome extends Failure {
  constructor(message: string, status: number) {
    super(status === 0 ? '' : `${SERVICES_PROGRAM}: ${escapeControls(message)}`, status)
  }
}

/** Returns an option that is given in seconds as milliseconds. */
export function durationOption(options: OptionValues, name: string, secondsMax = SECONDS_MAX): number | undefined {
  const text = options.get(name)
  if (text === undefined) return undefined
  if (/^\d+(\.\d+)?$/.test(text) && Number(text) <= secondsMax) return Math.round(Number(text) * MS_PER_S)
  throw servicesFailure(`--${name} must be a number of seconds from 0 to ${secondsMax}, not '${text}'`)
}

export function integerOption(options: OptionValues, name: string, least: number, most: number): number | undefined {
  const text = options.get(name)
  if (text === undefined) return undefined
  const value = wholeNumber(text, least, most)
  if (value !== undefined) return value
  throw servicesFailure(`--${name} must be an integer from ${least} to ${most}, not '${text}'`)
}
