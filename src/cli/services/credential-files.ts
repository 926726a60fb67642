// Adds servers to the credential files in the folder of `init`, because a client that starts knows no others. In: the
// folder, and the new servers. Out: replaced files, and a line for the user about each.

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { escapeControls } from '../../base/printable.js'
import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { decodeText } from '../../base/wire/decode-text.js'
import { CALLS_PORT } from '../../connection/call-protocol/network.js'
import { parseIp } from '../../engine/config/ip.js'
import { endpointText, parseEndpoint, type TcpEndpoint } from '../../node/access/options.js'
import { replaceFile } from '../replace-file.js'
import type { Terminal } from '../tool.js'

interface CredentialFile {
  readonly token?: unknown
  readonly servers?: unknown
  readonly learnServers?: unknown
}

/** Returns the files that could not be changed, with the reasons. */
export function addServers(folder: string, servers: readonly TcpEndpoint[], terminal: Terminal): readonly string[] {
  const failures: string[] = []
  const filesByAddition = new Map<string, readonly string[]>()
  const names = servers.length === 0 ? [] : readdirSync(folder).filter(name => name.endsWith('.json'))
  for (const path of names.sort().map(name => join(folder, name))) {
    try {
      const added = addToFile(path, servers)
      if (added === 'fixed') terminal.out(escapeControls(`${path} keeps its servers.`))
      else if (added !== undefined) {
        const addition = added.join(', ')
        filesByAddition.set(addition, [...(filesByAddition.get(addition) ?? []), path])
      }
    } catch (error) {
      // A syntax error would quote the token.
      failures.push(`${path}: ${error instanceof SyntaxError ? 'it is not JSON' : (error as Error).message}`)
    }
  }
  for (const [addition, files] of filesByAddition)
    terminal.out(escapeControls(`Added ${addition} to the servers in ${files.join(' and ')}.`))
  return failures
}

/** Returns the servers that were added, if any, or 'fixed' if the file's list must stay as it is. */
function addToFile(path: string, servers: readonly TcpEndpoint[]): readonly string[] | 'fixed' | undefined {
  if (!statSync(path).isFile()) return undefined
  const file: CredentialFile = JSON.parse(decodeText(readLimitedFileSync(path))) ?? {}
  const listed = typeof file.servers === 'string' ? file.servers.split(',') : file.servers
  if (typeof file.token !== 'string' || !Array.isArray(listed)) return undefined
  const known = listed.map(text => parseEndpoint(`${text}`.trim().replace(/^tls:\/\//i, '')))
  // Sockets and tcp:// are local, and a fixed list may name a load balancer.
  if (file.learnServers === false || listed.some((text, i) => known[i] === undefined || /\.sock$/.test(text)))
    return 'fixed'
  const added = [...new Set(servers.filter(server => !known.some(each => covers(each!, server))).map(endpointText))]
  if (added.length === 0) return undefined
  replaceFile(path, `${JSON.stringify({ ...file, servers: [...listed, ...added] }, undefined, 2)}\n`)
  return added
}

/** A host that is repeated without its port is not a new server. */
function covers(known: TcpEndpoint, server: TcpEndpoint): boolean {
  const hostOf = ({ host }: TcpEndpoint): string => parseIp(host)?.text ?? host.toLowerCase()
  return hostOf(known) === hostOf(server) && (known.port === server.port || server.port === CALLS_PORT)
}
