// Files of libqb's flight data, and what qb-blackbox prints of them (test/data/flight-data): `corosync-3.1.7` was left
// by a C daemon that got SIGSEGV, `formats` was written by the program beside it. Times are of UTC.

import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'

const DATA = new URL('../../../../test/data/flight-data/', import.meta.url)

export interface FlightSample {
  readonly file: Uint8Array
  /** The output of qb-blackbox, without the first line, which names the file. */
  readonly printed: string
}

export function flightSample(name: 'corosync-3.1.7' | 'formats'): FlightSample {
  const daemon = name === 'corosync-3.1.7'
  const file = daemon
    ? gunzipSync(readFileSync(new URL(`${name}.fdata.gz`, DATA)))
    : readFileSync(new URL(`${name}.fdata`, DATA))
  return { file, printed: withoutLeftovers(readFileSync(new URL(`${name}.txt`, DATA), 'utf8').replace(/^.*\n/, '')) }
}

/** qb-blackbox prints leftovers of the record before behind a `%%` of a format. */
export function withoutLeftovers(printed: string): string {
  return printed.replace(/(Token warning every \d+ ms \(\d+%).*( of Token Timeout\))/g, '$1$2')
}
