// The value of a counter: a safe integer as decimal text, which is also its JSON. In and out: numbers and bytes.

/** The length of -9007199254740991. */
export const COUNTER_BYTES_MAX = 17
const INTEGER = /^(0|-?[1-9]\d*)$/

/** Returns the counter's value, or undefined if the bytes are not a safe integer in decimal. */
export function decodeCounter(bytes: Uint8Array): number | undefined {
  if (bytes.length > COUNTER_BYTES_MAX) return undefined
  let text = ''
  for (let i = 0; i < bytes.length; i++) text += String.fromCharCode(bytes[i]!)
  const count = Number(text)
  return INTEGER.test(text) && Number.isSafeInteger(count) ? count : undefined
}

export function encodeCounter(count: number): Uint8Array {
  const text = String(count)
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}
