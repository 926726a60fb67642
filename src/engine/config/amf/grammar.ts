// Parses the syntax of amf.conf (spec: ais 9.2): objects with a class and a name, attributes, and blocks of lines. In:
// text. Out: a tree with line numbers. It does not interpret classes or keys.

export interface AmfObject {
  readonly class: string
  readonly name: string
  readonly line: number
  readonly attributes: readonly AmfAttribute[]
  readonly blocks: readonly AmfBlock[]
  readonly objects: readonly AmfObject[]
}

export interface AmfAttribute {
  readonly key: string
  readonly value: string
  readonly line: number
}

export interface AmfBlock {
  readonly key: string
  readonly lines: readonly { readonly text: string; readonly line: number }[]
  readonly line: number
}

export class AmfSyntaxError extends Error {
  readonly line: number
  readonly help: string

  constructor(line: number, message: string, help: string) {
    super(message)
    this.line = line
    this.help = help
  }
}

interface OpenObject extends AmfObject {
  readonly attributes: AmfAttribute[]
  readonly blocks: AmfBlock[]
  readonly objects: AmfObject[]
}

interface OpenBlock extends AmfBlock {
  readonly lines: { readonly text: string; readonly line: number }[]
}

/** Object classes whose body is a list of raw lines, like a block. */
const OF_LINES: readonly string[] = ['safCSIAttr']
/** Matches `class = name {`, so that a misspelt class parses as an object but a command ending in a brace does not. */
const NAMED_OPENING = /^\w+\s*=\s*[^\s'"]*\s*\{$/
const SHORT_CLASSES: readonly string[] = ['service', 'component', 'node']

/**
 * Returns a classless root object that contains the file's objects. Throws AmfSyntaxError at the first invalid line.
 */
export function parseAmf(text: string): AmfObject {
  const file: OpenObject = { class: '', name: '', line: 0, attributes: [], blocks: [], objects: [] }
  const open: OpenObject[] = [file]
  let block: OpenBlock | undefined
  for (const [index, raw] of text.split('\n').entries()) {
    const line = index + 1
    const content = raw.trim()
    if (content === '' || content.startsWith('#')) continue
    const inner = open.at(-1)!
    if (content === '}') {
      if (block !== undefined) block = undefined
      else if (open.length > 1) open.pop()
      else
        throw new AmfSyntaxError(
          line,
          'unexpected closing brace',
          'remove it, or look for an extra closing brace above',
        )
      continue
    }
    if (block !== undefined) {
      block.lines.push({ text: content, line })
      continue
    }
    const equals = content.indexOf('=')
    const key = (equals < 0 ? content : content.slice(0, equals)).replace(/\{$/, '').trimEnd()
    const value = equals < 0 ? undefined : content.slice(equals + 1).trim()
    const isClass =
      key.startsWith('saf') || SHORT_CLASSES.includes(key) || (!key.startsWith('saAmf') && NAMED_OPENING.test(content))
    const isOpening = content.endsWith('{') && (value === undefined || isClass)
    if (!isOpening) {
      if (value === undefined) {
        throw new AmfSyntaxError(
          line,
          `'${firstWord(content)}' is not an attribute`,
          'write KEY = VALUE, or CLASS = NAME {',
        )
      }
      inner.attributes.push({ key, value, line })
    } else if (value === undefined || OF_LINES.includes(key)) {
      block = { key: value === undefined ? key : `${key}=${nameOf(value)}`, lines: [], line }
      inner.blocks.push(block)
    } else {
      const object: OpenObject = { class: key, name: nameOf(value), line, attributes: [], blocks: [], objects: [] }
      inner.objects.push(object)
      open.push(object)
    }
  }
  const unclosed = block ?? (open.length > 1 ? open.at(-1) : undefined)
  if (unclosed === undefined) return file
  const name = 'class' in unclosed ? `${unclosed.class} = ${unclosed.name}` : unclosed.key
  throw new AmfSyntaxError(
    unclosed.line,
    `'${name}' has no closing brace`,
    'close it with a brace on a line of its own',
  )
}

function nameOf(value: string): string {
  return value.replace(/\{$/, '').trimEnd()
}

/** The part of a malformed line that an error may quote. The rest may have a password, as in `-pVALUE`. */
export function firstWord(text: string): string {
  return text.replace(/^(-\w)\S.*|\s.*/, '$1 ...')
}
