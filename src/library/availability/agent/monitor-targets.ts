// Tells whether a monitor asks another host, so that its success says nothing about this one. In: its arguments, its
// environment, and its text if it is a script. Out: true only if they name such a host.

import { readFileSync, statSync } from 'node:fs'
import { isIP } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import type { GuardedCommand } from './guard-messages.js'

/** A larger file is a program or data. */
const SCRIPT_BYTES_MAX = 65_536
const HOST_NAME = /(?::\/\/(?:[^\s/@]*@)?|\s-h\s+|\s--host\s+|host=)["']?([a-z][\w.-]*)(?![\w.-]*:\s)/gi
const ADDRESS = /\d+(?:\.\d+){3}|[\da-f]*:[\da-f]*:[\da-f:]*/gi
const LOOPBACK = /^(localhost\b|127\.|0\.0\.0\.0$|::1?$)/

export function namesOtherHost({ path, arguments: words, environment }: GuardedCommand): boolean {
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`)
  const text = [path, ...words, ...variables, ...[path, ...words].map(scriptText)].join(' ')
  const hosts = [
    ...Array.from(text.matchAll(HOST_NAME), match => match[1]!),
    ...(text.match(ADDRESS) ?? []).filter(isIP),
  ]
  const own = ownHosts()
  return hosts.some(host => !LOOPBACK.test(host) && !own.includes(host))
}

function ownHosts(): readonly string[] {
  try {
    return [hostname(), ...Object.values(networkInterfaces()).flatMap((list = []) => list.map(each => each.address))]
  } catch {
    // A sandbox may forbid netlink sockets.
    return [hostname()]
  }
}

/** The text without comments, or nothing if the path names no script. */
function scriptText(path: string): string {
  try {
    const stats = statSync(path)
    const text = stats.isFile() && stats.size > 0 && stats.size <= SCRIPT_BYTES_MAX ? readFileSync(path, 'latin1') : ''
    return text.startsWith('#!') ? text.replace(/(^|\s)#.*/g, '') : ''
  } catch {
    return ''
  }
}
