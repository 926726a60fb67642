// corosync-blackbox: makes the daemon log its state, and prints the records that it keeps; after a crash, the last ones
// of the dead daemon. The output is that of the C program (spec: tools 8), or JSON with `--json`
// (docs/reference/monitoring.md). It also works with the C daemon and its files.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { printableJson } from '../base/printable.js'
import { type FlightData, FlightDataError, readFlightData } from '../base/wire/flight-data.js'
import { flightCodeOf } from '../base/wire/released-sentences.js'
import { ConfigurationMap } from '../connection/core/cmap.js'
import { ClusterError } from '../connection/core/errors.js'
import { pause } from '../connection/core/service-client.js'
import { daemonAccess, daemonOptions } from '../connection/daemon-ipc/daemon-access.js'
import { errorText } from '../engine/config/index.js'
import { flightLine, levelOf, recordedObjects } from '../runtime/log/flight-text.js'
import { taggedSubsystem } from '../runtime/log/subsystem-tags.js'
import { membershipSentence } from '../runtime/observe/explain-membership.js'
import { MEMBERSHIP_SCHEMA, type MembershipRecord } from '../runtime/observe/membership-record.js'
import { getopt } from './getopt.js'
import { leftBehind, stateDirectory, whyDaemonIsSilent } from './silent-daemon.js'
import { errorOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-blackbox'
/** How long to wait for a daemon that hangs or has never become ready. */
const ANSWER_MS = 3000
/** How long to wait for a corosync-ts daemon to write its records, which it does after acknowledging the request. */
const WRITTEN_MS = 2000
const LOOK_MS = 20

const USAGE = `usage: corosync-blackbox [--json] [FILE]

Prints the latest log records of this host's daemon, including debug ones, also after the daemon has died.
With FILE, prints the records in that file instead, for example /var/lib/corosync/fdata-<time>-<pid>.

Exit status: 0, or 1 if there are no records or the file is damaged.`

export async function blackbox(args: readonly string[], terminal: Terminal): Promise<number> {
  const { options, operands } = getopt(PROGRAM, args, { short: 'h', long: { json: 'json', help: 'h' } })
  let json = false
  for (const { name, value } of options) {
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === '?') {
      terminal.err(`${value}\n${USAGE}`)
      return 1
    }
    json = true
  }
  if (operands.length > 1) {
    terminal.err(USAGE)
    return 1
  }
  const [given] = operands
  const { file, asked } = given === undefined ? await askDaemon(terminal) : { file: given, asked: undefined }
  try {
    const data = asked === undefined ? readFlightData(readFileSync(file)) : await readWritten(file, asked)
    if (given === undefined && asked === undefined) terminal.err(`${PROGRAM}: ${leftBehind(data)}`)
    terminal.out(json ? printableJson(forPrograms(file, data), 2) : forPeople(file, data))
    if (data.damage === undefined) return 0
    terminal.err(`${PROGRAM}: ${file} is damaged, records are missing: ${data.damage}`)
  } catch (error) {
    terminal.err(`${PROGRAM}: ${file}: ${error instanceof FlightDataError ? error.message : errorText(error)}`)
  }
  return 1
}

interface Answer {
  readonly file: string
  /** When the daemon was asked to write; undefined when it did not answer. */
  readonly asked: number | undefined
}

async function askDaemon(terminal: Terminal): Promise<Answer> {
  const options = { ...daemonOptions({ timeoutMs: ANSWER_MS }), handshakeTimeoutMs: ANSWER_MS }
  const map = new ConfigurationMap('default', daemonAccess(options))
  let directory: string | undefined
  let asked: number | undefined
  try {
    const known = await map.get('system.state_dir')
    if (known?.type === 'str') directory = known.value
    const now = Date.now()
    const seconds = { type: 'str', value: String(Math.floor(now / 1000)) } as const
    await map.set('runtime.blackbox.dump_state', seconds)
    await map.set('runtime.blackbox.dump_flight_data', seconds)
    asked = now
  } catch (error) {
    terminal.err(`Failed to initialize the cmap API. Error ${errorOf(error).name}`)
    const silence = error instanceof ClusterError ? await whyDaemonIsSilent(error) : undefined
    if (silence?.state === 'waiting') terminal.err(`${PROGRAM}: ${silence.summary}`)
  } finally {
    map.close()
  }
  return { file: join(directory ?? (await stateDirectory()), 'fdata'), asked }
}

/**
 * Reads the file once it contains the requested dump. The C daemon writes the dump before it replies; corosync-ts,
 * whose records have line number 0, does so shortly afterwards. It also keeps writing, so a damaged read is retried.
 */
async function readWritten(file: string, asked: number): Promise<FlightData> {
  for (;;) {
    const data = readFlightData(readFileSync(file))
    const ours = data.records.at(-1)?.line === 0
    const said = data.records.findLast(({ message }) => flightCodeOf(message) === 'dump')
    const written = !ours || (said !== undefined && said.timeMs >= asked)
    if ((written && data.damage === undefined) || Date.now() > asked + WRITTEN_MS) return data
    await pause(LOOK_MS)
  }
}

function forPeople(file: string, { words, write, read, records }: FlightData): string {
  // One word always stays unused, to distinguish a full ring buffer from an empty one.
  const wrapped = write < read
  const used = write - read + (wrapped ? words - 1 : 0)
  const free = write === read ? words : wrapped ? read - write - 1 : words - used - 1
  return [
    `Dumping the contents of ${file}`,
    'Ringbuffer: ',
    ' ->NORMAL',
    ` ->write_pt [${write}]`,
    ` ->read_pt [${read}]`,
    ` ->size [${words} words]`,
    ` =>free [${free * 4} bytes]`,
    ` =>used [${used * 4} bytes]`,
    ...records.map(flightLine),
  ].join('\n')
}

function forPrograms(file: string, { records, damage }: FlightData): object {
  const changes = recordedObjects(records, MEMBERSHIP_SCHEMA) as MembershipRecord[]
  return {
    schema: 'corosync-blackbox/1',
    file,
    damage,
    records: records
      .filter(({ source }) => source !== MEMBERSHIP_SCHEMA)
      .map(record => ({
        time: record.timeMs,
        level: levelOf(record),
        subsystem: taggedSubsystem(record.tag),
        source: record.source,
        line: record.line,
        message: record.message,
      })),
    membership: changes.map(record => ({ summary: membershipSentence(record), ...record })),
  }
}
