// The keys of the status server, `system.status_*`. In: the settings. Out: its address and the paths of its
// credentials. Any client that connects can read the cluster's state, so an address beyond loopback needs credentials.

import type { SettingName } from '../../base/program-wording.js'
import { errorText } from './errors.js'
import { type IpAddress, isLoopback, parseIp } from './ip.js'
import type { LoadOptions } from './load.js'
import { PARSE_ERROR, type Settings } from './settings.js'

const PORT_MAX = 65535
const LISTEN = 'system.status_listen'
const TOKEN = 'system.status_token_file'
const CERT = 'system.status_cert_file'
const KEY = 'system.status_key_file'
const CLIENT_CA = 'system.status_client_ca_file'
const SHOW_NAMES = 'system.status_show_names'

export interface StatusListen {
  readonly address: string
  readonly port: number
  readonly showsNames?: boolean
  /** The file with the token that clients must present. */
  readonly tokenFile?: string
  /** PEM files for HTTPS. With `clientCaFile`, clients must present a certificate that it has signed. */
  readonly tls?: { readonly certFile: string; readonly keyFile: string; readonly clientCaFile?: string }
}

/** Parses IP:PORT or localhost:PORT. It resolves no name: a resolver must not decide whether a token is required. */
export function parseStatusAddress(text: string): { readonly address: IpAddress; readonly port: number } | undefined {
  const [, host = '', digits] = /^\[?([^\]]+)\]?:(\d+)$/.exec(text) ?? []
  const address = parseIp(host.toLowerCase() === 'localhost' ? '127.0.0.1' : host)
  const port = Number(digits)
  return address === undefined || port < 1 || port > PORT_MAX ? undefined : { address, port }
}

/** Undefined if there is no status server. */
export function readStatusListen(settings: Settings, options: Pick<LoadOptions, 'read'>): StatusListen | undefined {
  const text = settings.given(LISTEN)
  if (!text) {
    for (const key of [TOKEN, CERT, KEY, CLIENT_CA, SHOW_NAMES]) {
      if (settings.given(key)) settings.warn(`${key} has no effect without ${LISTEN}`, key)
    }
    return undefined
  }
  const invalid = `${PARSE_ERROR}Invalid ${LISTEN} value ${text}`
  const parsed = parseStatusAddress(text)
  if (parsed === undefined) {
    const prefix = /\/\d+(?=\]?(:\d+)?$)/.exec(text)?.[0]
    const advice = 'use an IP address and a port, for example 127.0.0.1:9644 or [::1]:9644'
    return settings.fail(
      LISTEN,
      invalid,
      prefix === undefined ? advice : `remove the prefix length "${prefix}"; ${advice}`,
    )
  }
  const { address, port } = parsed
  const tokenFile = readPath(settings, TOKEN, options)
  const tls = readTls(settings, options)
  if (!isLoopback(address)) {
    if (tokenFile === undefined && tls?.clientCaFile === undefined) {
      settings.fail(LISTEN, invalid, `use a loopback address, or require credentials with ${TOKEN} or ${CLIENT_CA}`)
    }
    const advice = `set ${settings.wording.nameOf(CERT)} and ${settings.wording.nameOf(KEY)}`
    if (tls === undefined)
      settings.warn(`The token of the status server crosses the network unencrypted: ${advice}`, TOKEN)
  }
  return {
    address: address.text,
    port,
    ...(settings.given(SHOW_NAMES) === 'yes' ? { showsNames: true } : {}),
    ...(tokenFile === undefined ? {} : { tokenFile }),
    ...(tls === undefined ? {} : { tls }),
  }
}

function readTls(settings: Settings, options: Pick<LoadOptions, 'read'>): StatusListen['tls'] {
  const [certFile, keyFile, clientCaFile] = ([CERT, KEY, CLIENT_CA] as const).map(key =>
    readPath(settings, key, options),
  )
  if (certFile !== undefined && keyFile !== undefined)
    return { certFile, keyFile, ...(clientCaFile === undefined ? {} : { clientCaFile }) }
  const given = [CERT, KEY, CLIENT_CA].find(key => settings.given(key))
  if (given === undefined) return undefined
  const missing = [CERT, KEY].filter(key => !settings.given(key)).join(' and ')
  return settings.fail(
    given,
    `${PARSE_ERROR}${given} needs ${missing}`,
    "HTTPS needs the server's certificate and its private key",
  )
}

/** An unreadable file is only a warning, because monitoring must not keep a node out of its cluster. */
function readPath(settings: Settings, key: SettingName, { read }: Pick<LoadOptions, 'read'>): string | undefined {
  const path = settings.given(key)
  if (!path) return undefined
  if (!path.startsWith('/')) settings.fail(key, `${PARSE_ERROR}Invalid ${key} value ${path}`, 'use an absolute path')
  try {
    read(path)
  } catch (error) {
    const problem = `Cannot read ${settings.wording.nameOf(key)} ${path}: ${errorText(error)}`
    settings.warn(`${problem}. The status server does not start without it`, key)
  }
  return path
}
