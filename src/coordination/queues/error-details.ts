// Describes why a job has failed. In: any thrown value. Out: a bounded text with names, messages, codes and stack
// frames. It reads no other property: those of an HTTP or database error often hold credentials.

/** Every replica stores the text with the job. */
export const ERROR_DETAILS_LENGTH_MAX = 4000
/** With these bounds, no long message or stack pushes the causes out of the text. */
const ERRORS_MAX = 8
const MEMBERS_MAX = 4
const MESSAGE_LENGTH_MAX = 280
const NAME_LENGTH_MAX = 50
const FRAMES_MAX = 5
const CAUSE_FRAMES_MAX = 2
const FRAME_LENGTH_MAX = 240

interface Described {
  readonly heading: string
  readonly frames: readonly string[]
}

/** Undefined if the value is no object, or has none of the properties of an error. */
export function errorDetailsOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || headingOf(error) === '') return undefined
  const errors = [...describe(error, '', new Set())]
  let room = errors.reduce((rest, { heading }) => rest - heading.length - 1, ERROR_DETAILS_LENGTH_MAX)
  const fits = (frame: string): boolean => {
    room -= frame.length + 1
    return room >= 0
  }
  const lines = errors.flatMap(({ heading, frames }) => [heading, ...frames.filter(fits)])
  return truncatedText(lines.join('\n'), ERROR_DETAILS_LENGTH_MAX)
}

export function truncatedText(text: string, length: number): string {
  // The cut may split a surrogate pair.
  return text.slice(0, length).replace(/\p{Surrogate}/gu, '\ufffd')
}

function* describe(error: unknown, relation: string, seen: Set<unknown>): Generator<Described> {
  if (error === undefined || error === null || seen.has(error) || seen.size === ERRORS_MAX) return
  seen.add(error)
  const errors = propertyOf(error, 'errors')
  const members: readonly unknown[] = Array.isArray(errors) ? errors : []
  const count = members.length > MEMBERS_MAX ? ` (${members.length} errors)` : ''
  const frames = framesOf(error).slice(0, relation === '' ? FRAMES_MAX : CAUSE_FRAMES_MAX)
  yield { heading: `${relation}${headingOf(error) || 'a value without a message'}${count}`, frames }
  for (const member of members.slice(0, MEMBERS_MAX)) yield* describe(member, 'includes: ', seen)
  yield* describe(propertyOf(error, 'cause'), 'caused by: ', seen)
}

function headingOf(error: unknown): string {
  if (typeof error !== 'object') return textOf(error, MESSAGE_LENGTH_MAX)
  const name = textOf(propertyOf(error, 'name'), NAME_LENGTH_MAX)
  const message = textOf(propertyOf(error, 'message'), MESSAGE_LENGTH_MAX)
  const code = textOf(propertyOf(error, 'code'), NAME_LENGTH_MAX)
  return `${[name, message].filter(Boolean).join(': ')}${code && ` (code ${code})`}`.trim()
}

function framesOf(error: unknown): string[] {
  // The stack starts with the message, which may quote the stack of another process.
  const stack = textOf(propertyOf(error, 'stack')).replace(`: ${textOf(propertyOf(error, 'message'))}`, '')
  return (stack.match(/^ +at .*/gm) ?? []).map(frame => frame.slice(0, FRAME_LENGTH_MAX))
}

function textOf(value: unknown, length?: number): string {
  return typeof value === 'string' || typeof value === 'number' ? String(value).slice(0, length) : ''
}

/** A getter that throws must not keep the job from failing. */
function propertyOf(error: unknown, name: string): unknown {
  try {
    return (error as Record<string, unknown>)[name]
  } catch {
    return undefined
  }
}
