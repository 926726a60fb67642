// Finds the host names to which a command connects. In: a command line. Out: names to look up.
//
// A wrong name can turn off the probes of a local monitor, or send a password to a name server. So a word without a
// dot counts only where a host is expected: `redis` is a host in `redis-cli -h redis`, but not in `pgrep redis`.

import type { ComponentCommand } from './model.js'

const HOST_NAME = /^(?=.{1,254}$)(?:[\w][\w-]{0,62}\.)*(?!\d+\.?$)\w[\w-]{0,62}\.?$/
const FILE_NAME = /\.(?:sh|py|pl|m?js|pid|sock|conf|cnf|json|ya?ml|log|service)$/
const LOOPBACK = /^(?:localhost|127\.[\d.]+|\[?::1\]?)$/
/** A URL, an address of socat, or a socket of bash. The group is the host, which follows any credentials. */
const URL_HOST =
  /^(?:[a-z][\w+.:-]*:\/\/(?:[^/]*@)?|(?:tcp|udp)[46]?(?:-connect)?:|\/dev\/(?:tcp|udp)\/)(\[.*?\]|[^/:?#@]+)(?::[\d$][^/]*)?(?:[/?#,]|$)/i
const HOST_PORT = /^(\[.*\]|[^/:]+):\d+(?:\/|$)/
const HOST_KEY = /^(?:-[hH]|[\w-]*(?:host(?:name)?|HOST)|--?(?:server|address|addr|connect|url))$/
const SECRET_KEY = /^-[apPw]$|pass|pwd|secret|token|auth|key|credential|community/i
/** The value is no host, unless it is a URL. */
const OTHER_KEY = /^-(?:[AdoU]|[a-zA-Z]*u)$|user|header|data|dbname|output|servername/i
/** These options make curl or check_http connect to another address than that of the name. */
const REDIRECTION = /^--(?:resolve|connect-to|unix-socket|IP-address)\b/
/** The arguments of these programs name things on this host. */
export const LOCAL_PROGRAM =
  /^(?:[ep]?grep|pidof|pkill|killall|systemctl|service|supervisorctl|virsh|test|\[+|echo|printf|jq|awk|sed|findmnt|mountpoint)$/
const CONTAINER_PROGRAM = /^(?:docker|podman|nerdctl)$/
/** These programs take a host without an option. */
const NETWORK_PROGRAM = /^(?:nc|ncat|netcat|f?ping6?|curl|wget|telnet)$/
const SHELL_PROGRAM = /^(?:(?:ba|da|a|k|z)?sh|su|runuser)$/
/** In an inline script of another language: a quoted URL, or a quoted host before a port. */
const QUOTED_TARGET = /\(['"](?:(\w+:\/\/[^'"]+)['"]|([\w.-]+)['"], *\d)/g
const SHELL_TOKEN = /(?:[^\s'"|&;()`<>]|'[^']*'|"[^"]*")+|[|&;()`\n]/g

export function hostNamesOf(command: ComponentCommand, variables: Readonly<Record<string, string>>): readonly string[] {
  const expand = (word: string): string =>
    word.replace(/\$\{?(\w+)\}?/g, (text, key) => (SECRET_KEY.test(key) ? text : (variables[key] ?? text)))
  const names = simpleCommands([command.path, ...command.arguments]).flatMap(words => {
    const hosts = hostsIn(words.map(expand))
    // Beside a loopback address, a name only selects a virtual host or a certificate.
    return hosts.some(host => LOOPBACK.test(host)) ? [] : hosts
  })
  return [...new Set(names.filter(name => HOST_NAME.test(name)).map(name => name.toLowerCase()))]
}

function isProgram(pattern: RegExp, word: string): boolean {
  return /^\/|^[^/]*$/.test(word) && pattern.test(word.slice(word.lastIndexOf('/') + 1))
}

/** The commands in the script of `sh -c`, or else the command itself. */
export function simpleCommands(words: readonly string[]): readonly (readonly string[])[] {
  const shell = words.findIndex(word => isProgram(SHELL_PROGRAM, word))
  const option = words.findIndex((word, i) => i > shell && /^-[a-z]*c$/.test(word))
  return shell < 0 || option < 0 ? [words] : commandsOfScript(words[option + 1] ?? '')
}

function commandsOfScript(script: string): readonly (readonly string[])[] {
  const commands: string[][] = [[]]
  // Unquote "$(...)", so that the command inside is split too.
  for (const token of script.replace(/"(\$\([^()]*\))"/g, '$1').match(SHELL_TOKEN) ?? []) {
    if (/^[|&;()`\n]$/.test(token)) commands.push([])
    else commands.at(-1)!.push(token.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'))
  }
  return commands.flatMap(simpleCommands)
}

function hostsIn(words: readonly string[]): readonly string[] {
  if (words.some(word => REDIRECTION.test(word))) return []
  const hosts: string[] = []
  let kind: ProgramKind | undefined
  for (const [i, word] of words.entries()) {
    const before = words[i - 1] ?? ''
    const option = /^-[^=]*$|^auth$/i.test(before) ? before : ''
    // A wrapper such as timeout or sudo may precede the program.
    const found = kind === undefined && !HOST_KEY.test(option) ? kindOf(word) : undefined
    if (found !== undefined) kind = found
    else hosts.push(...settingsOf(word, option).flatMap(([key, value]) => hostOf(key, value, kind) ?? []))
  }
  return hosts
}

type ProgramKind = 'local' | 'container' | 'network'

function kindOf(word: string): ProgramKind | undefined {
  if (isProgram(LOCAL_PROGRAM, word)) return 'local'
  if (isProgram(CONTAINER_PROGRAM, word)) return 'container'
  return isProgram(NETWORK_PROGRAM, word) ? 'network' : undefined
}

/** Splits `--host=db`, `-hdb` and `host=db port=5432`. Any other word is the value of the option before it. */
function settingsOf(word: string, option: string): readonly (readonly [key: string, value: string])[] {
  const quoted = Array.from(word.matchAll(QUOTED_TARGET), ([, url, host]) => ['host', url ?? host!] as const)
  if (quoted.length > 0) return quoted
  if (/^[\w-]+=/.test(word)) return Array.from(word.matchAll(/([\w-]+)=(\S*)/g), ([, key, value]) => [key!, value!])
  return /^-h(?!ost)./.test(word) ? [['-h', word.slice(2)]] : [[option, word]]
}

function hostOf(key: string, value: string, kind: ProgramKind | undefined): string | undefined {
  if (kind === 'local' && !value.startsWith('/dev/')) return undefined
  const inUrl = URL_HOST.exec(value)?.[1]
  if (inUrl !== undefined || SECRET_KEY.test(key) || OTHER_KEY.test(key)) return inUrl
  const withPort = HOST_PORT.exec(value)?.[1]
  if (HOST_KEY.test(key)) return withPort ?? value
  if (kind === 'container') return undefined
  if (withPort !== undefined) return withPort
  if (kind === 'network') return value.split('/')[0]
  // dig takes its server as @NAME.
  if (value.startsWith('@')) return value.slice(1)
  return LOOPBACK.test(value) || (value.includes('.') && !FILE_NAME.test(value)) ? value : undefined
}
