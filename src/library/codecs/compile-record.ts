// Generates the encoder and decoder of a record as straight-line code. A loop that is shared by all records accesses
// their properties by computed name, which the JIT cannot specialize; that makes a map write about 20% slower. The
// generated source contains only the field names that layouts declare, never input.

import type { FieldCodec } from './codecs.js'

/** Returns undefined if the process forbids code generation (--disallow-code-generation-from-strings). */
export function compileRecord<Value>(
  names: readonly string[],
  codecs: readonly FieldCodec<unknown>[],
): Pick<FieldCodec<Value>, 'write' | 'read'> | undefined {
  const keys = names.map(name => JSON.stringify(name))
  const source = `return {
    write(fields, value) { ${keys.map((key, i) => `codec${i}.write(fields, value[${key}])`).join('; ')} },
    read(fields) { return { ${keys.map((key, i) => `${key}: codec${i}.read(fields)`).join(', ')} } },
  }`
  try {
    return new Function(...codecs.map((_, i) => `codec${i}`), source)(...codecs)
  } catch (error) {
    if (error instanceof EvalError) return undefined
    throw error
  }
}
