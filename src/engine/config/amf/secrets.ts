// Finds the passwords in a model, so that the output of its commands can be masked. A value counts as one by the name
// of its parameter, variable or option, or by its place in a URL. In: a model or a command. Out: values; masked text.

import { LOCAL_PROGRAM, simpleCommands } from './command-hosts.js'
import { type AmfModel, allComponents, type ComponentCommand } from './model.js'

export const MASK = '***'
/** A shorter value would mask ordinary text. */
const SECRET_LENGTH_MIN = 3
/** A long value is masked in parts, because the size of a regular expression is limited. */
const PART = /.{1,4096}/gs

const SECRET_NAME =
  /pass(?!ive)|pwd$|(?:^|[_-])(?:pw|pin)$|secret|token|credential|community|auth(?:orization)?$|(?:api|access|auth|private|[_-]|^)key$|hexadecimal.kg|cookie/i
/** The name of something that holds the secret, such as `password_script`. */
const PLACE_NAME = /(?:script|file|path|dir|command|cmd|timeout|prompt|stdin)$/i
/** The options of redis-cli, ipmitool, the LDAP tools and others. */
const SHORT_OPTION = /^-[apPw]$/
/** These programs have such options, but no passwords. */
const PLAIN_PROGRAM = /^(?:mkdir|cp|ls|ps|ss|netstat|lsof|fuser|kill|tail|flock|nc|ncat|ping|systemd-run|ip|mount|tee)$/
const PORTS_OR_PATH = /^(?:\d{1,5}|[\d.]+(?::[\d.]+)+(?:\/\w+)?|\/.*)$/
const NO_SECRET = /^(?:true|false|yes|off|none|\$\{?\w+\}?)$/i
/** The options of curl, and of the Samba tools. */
const USER_OPTION = /^(?:-[uU]|--(?:proxy-)?user)$/
const AFTER_USER = /^(?:-[uU]|--(?:proxy-)?user=)[^:%]*[:%](.*)/s
const IN_URL = /:\/\/[^\s:/@]*:([^\s/]+)@/g
/** As in a connection string, mount options, a query, JSON or an HTTP header. */
const IN_TEXT = /(?<![\w.-])([\w.-]+)["']?\s*[=:]\s*(?:(?:Bearer|Basic|Token) +)?(?:"([^"]*)"|'([^']*)'|([^\s,;&"']+))/g

type Named = readonly [name: string, value: string]

export interface CommandWithSecrets extends Omit<ComponentCommand, 'timeoutMs'> {
  /** Lines of NAME=VALUE, as for a fence agent. */
  readonly input?: string
}

const OF_MODEL = new WeakMap<AmfModel, readonly string[]>()

export function secretsOfModel(model: AmfModel): readonly string[] {
  const known = OF_MODEL.get(model)
  if (known !== undefined) return known
  const components = allComponents(model)
  const commands = [
    ...components.flatMap(({ commands, monitor }) => [...Object.values(commands), monitor]),
    ...model.applications.flatMap(({ groups }) => groups.map(({ standbyCheck }) => standbyCheck)),
    model.notify,
  ]
  const parts = model.applications.flatMap(({ instances }) => instances.flatMap(({ parts }) => parts))
  const named = [
    ...model.nodes.flatMap(({ fence }) => Object.entries(fence?.parameters ?? {})),
    ...components.flatMap(({ environment }) => Object.entries(environment)),
    ...parts.flatMap(({ attributes }) =>
      Object.entries(attributes).flatMap(([name, values]) => values.map((value): Named => [name, value])),
    ),
  ]
  const secrets = usable([...commands.flatMap(each => (each ? secretsOfCommand(each) : [])), ...named.flatMap(inNamed)])
  OF_MODEL.set(model, secrets)
  return secrets
}

export function secretsOfCommand({
  path,
  arguments: words,
  environment,
  input,
}: CommandWithSecrets): readonly string[] {
  // The words after the script of a shell are its arguments.
  const commands = new Set([[path, ...words], ...simpleCommands([path, ...words])])
  return usable([
    ...[...commands].flatMap(inWords),
    ...Object.entries(environment ?? {}).flatMap(inNamed),
    ...(input?.split('\n').flatMap(inWord) ?? []),
  ])
}

function inWords(words: readonly string[]): readonly string[] {
  const program = words[0]?.split('/').at(-1) ?? ''
  const hasShortOptions = !LOCAL_PROGRAM.test(program) && !PLAIN_PROGRAM.test(program)
  return words.flatMap((word, i) => {
    const option = words[i - 1] ?? ''
    const password = AFTER_USER.exec(USER_OPTION.test(option) ? `-u${word}` : word)?.[1]
    if (password !== undefined) return password
    if (/^(?:--?[\w-]{2,}|auth)$/i.test(option) && !word.startsWith('-') && isSecretName(option)) return word
    const short = SHORT_OPTION.test(option) && !word.startsWith('-') ? word : /^-[pP](.+)/.exec(word)?.[1]
    const isSecret =
      hasShortOptions && short !== undefined && (option === '-a' ? !short.startsWith('/') : !PORTS_OR_PATH.test(short))
    return [...(isSecret ? [short] : []), ...inWord(word)]
  })
}

function inWord(word: string): readonly string[] {
  const [, name, value] = /^([\w.-]+)=(.*)$/s.exec(word) ?? []
  return name === undefined ? inText(word) : [...inNamed([name, value!]), ...inText(word)]
}

/** The value of another name may be a list of options, or a URL. */
function inNamed([name, value]: Named): readonly string[] {
  if (isSecretName(name)) return [value]
  return [...inText(value), ...(/(?:^|\s)-/.test(value) ? inWords(value.split(/\s+/)) : [])]
}

function inText(text: string): readonly string[] {
  return [
    ...Array.from(text.matchAll(IN_URL), ([, password = '']) => [password, unescaped(password)]).flat(),
    ...Array.from(text.split(/[?]/).flatMap(part => [...part.matchAll(IN_TEXT)])).flatMap(([, name = '', ...values]) =>
      isSecretName(name) ? values.join('') : [],
    ),
  ]
}

function unescaped(text: string): string {
  return text.replace(/%([0-7][\da-f])/gi, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)))
}

function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name) && !PLACE_NAME.test(name) && !/^(?:OLD)?PWD$/.test(name)
}

function usable(values: readonly string[]): readonly string[] {
  const parts = values.flatMap(value => value.match(PART) ?? [])
  return [...new Set(parts)].filter(value => value.length >= SECRET_LENGTH_MIN && !NO_SECRET.test(value))
}

/** Matches every secret, the longest first. */
export function secretPattern(secrets: readonly string[]): RegExp {
  const escaped = secrets
    .toSorted((a, b) => b.length - a.length)
    .map(each => each.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
  return new RegExp(escaped.join('|') || '(?!)', 'g')
}

export function maskSecrets(text: string, secrets: readonly string[]): string {
  return text.replace(secretPattern(secrets), MASK)
}
