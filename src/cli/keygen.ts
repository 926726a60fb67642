// corosync-keygen: generates the key for packet encryption and authentication, which every node of a cluster needs. Its
// options, messages and exit codes match the C tool (spec: tools 2). ais-keygen is the same with openais' defaults.

import { closeSync, existsSync, mkdirSync, openSync, readSync } from 'node:fs'
import { errorText } from '../engine/config/errors.js'
import { getopt, wholeNumber } from './getopt.js'
import { FileReplacement } from './replace-file.js'
import { Failure, type Terminal, type Tool } from './tool.js'

const KEY_FILE = '/etc/corosync/authkey'
const AIS_DIRECTORY = '/etc/ais'
const AIS_KEY_FILE = `${AIS_DIRECTORY}/authkey`
const RANDOM_FILE = '/dev/urandom'
const BYTES_MIN = 128
const BYTES_MAX = 4096

/** The differences between the two programs. */
interface KeyGenerator {
  readonly program: string
  readonly title: string
  readonly product: string
  readonly keyFile: string
  readonly bytes: number
}

export const keygen: Tool = (args, terminal) =>
  generate(
    {
      program: 'corosync-keygen',
      title: 'Corosync Cluster Engine',
      product: 'corosync',
      keyFile: KEY_FILE,
      bytes: 256,
    },
    args,
    terminal,
  )

export const aisKeygen: Tool = (args, terminal) =>
  generate(
    { program: 'ais-keygen', title: 'OpenAIS', product: 'openais', keyFile: AIS_KEY_FILE, bytes: 128 },
    args,
    terminal,
  )

function usageOf({ program, keyFile }: KeyGenerator): string {
  return `Usage: ${program} [-k <keyfile>] [-s size] [-m <randomfile>] [-l] [-h]
     -k / --key-file=<filename> -  Write to the specified keyfile
            instead of the default ${keyFile}.
     -r / --random-file -  Random number source file. Default is 
            /dev/urandom. As an example /dev/random may be requested
            (that may require user input for entropy).
     -l / --less-secure - Not used, option is kept only
            for compatibility.
     -s / --size -  Length of key.
     -h / --help -  Print basic usage.
`
}

async function generate(generator: KeyGenerator, args: readonly string[], terminal: Terminal): Promise<number> {
  const long = { 'key-file': 'k', 'random-file': 'r', 'less-secure': 'l', size: 's', help: 'h' }
  const { program, title, product } = generator
  let { keyFile, bytes } = generator
  let randomFile = RANDOM_FILE
  for (const option of getopt(program, args, { short: 'k:r:s:lh', long }).options) {
    if (option.name === '?') {
      terminal.err(option.value)
      terminal.out('Error parsing command line options.')
      return 1
    }
    if (option.name === 'h') {
      terminal.out(usageOf(generator))
      return 0
    }
    if (option.name === 'k') keyFile = option.value
    if (option.name === 'r') randomFile = option.value
    if (option.name === 's') {
      const size = wholeNumber(option.value, BYTES_MIN, BYTES_MAX)
      if (size === undefined) {
        terminal.err(`${program}: Unsupported key size (supported <${BYTES_MIN},${BYTES_MAX}>)\n`)
        return 1
      }
      bytes = size
    }
  }
  try {
    terminal.out(`${title} Authentication key generator.`)
    terminal.out(`Gathering ${bytes * 8} bits for key from ${randomFile}.`)
    const key = gather(randomFile, bytes, terminal)
    const isAisDefault = keyFile === AIS_KEY_FILE && keyFile === generator.keyFile
    if (isAisDefault)
      attempt(2, `Could not create ${keyFile}`, () => mkdirSync(AIS_DIRECTORY, { recursive: true, mode: 0o755 }))
    write(keyFile, key, product, terminal)
    if (isAisDefault && existsSync(KEY_FILE)) {
      terminal.err(
        `${program}: the daemon prefers ${KEY_FILE}. To use the new key, remove that file or set totem.keyfile.`,
      )
    }
    return 0
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    terminal.err(`${program}: ${error.message}`)
    return error.status
  }
}

function gather(file: string, bytes: number, terminal: Terminal): Uint8Array {
  if (file === '/dev/random') terminal.out('Press keys on your keyboard to generate entropy.')
  const source = attempt(1, 'Failed to open random source', () => openSync(file, 'r'))
  try {
    const key = new Uint8Array(bytes)
    for (let read = 0; read < bytes; ) {
      const more = attempt(1, `Could not read ${file}`, () => readSync(source, key, read, bytes - read, null))
      if (more === 0) throw new Failure(`Unexpected end of ${file}`, 1)
      read += more
      if (read < bytes) {
        const left = (bytes - read) * 8
        terminal.out(`Press keys on your keyboard to generate entropy (${left} bits still needed).`)
      }
    }
    return key
  } finally {
    closeSync(source)
  }
}

/** Writes the key file, which only its owner can ever read. An existing key is kept until the new one is complete. */
function write(path: string, key: Uint8Array, product: string, terminal: Terminal): void {
  const file = attempt(2, `Could not create ${path}`, () => new FileReplacement(path, 0o600))
  try {
    terminal.out(`Writing ${product} key to ${path}.`)
    attempt(3, 'Failed to set key file permissions to 0400', () => file.setMode(0o400))
    attempt(4, `Could not write ${path}`, () => file.write(key))
  } finally {
    file.close()
  }
}

function attempt<T>(status: number, what: string, step: () => T): T {
  try {
    return step()
  } catch (error) {
    throw new Failure(`${what}: ${errorText(error)}`, status)
  }
}
