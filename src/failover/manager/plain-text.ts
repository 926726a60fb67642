// Serializes models and states as JSON, with encodings for Map and Infinity, which JSON lacks. In: plain data. Out:
// text, and back.

const ENDLESS = { all: true }

export function writePlainText(data: object): string {
  return JSON.stringify(data, (_, value: unknown) => {
    if (value instanceof Map) return { map: [...value] }
    return value === Number.POSITIVE_INFINITY ? ENDLESS : value
  })
}

export function readPlainText(text: string): unknown {
  return JSON.parse(text, (_, value: { readonly map?: [unknown, unknown][]; readonly all?: true } | null) => {
    if (Array.isArray(value?.map)) return new Map(value.map)
    return value?.all === true ? Number.POSITIVE_INFINITY : value
  })
}

/** The data as a replica receives it, without undefined fields. Only this form compares equal to replicated data. */
export function asReplicated<Data extends object>(data: Data): Data {
  return readPlainText(writePlainText(data)) as Data
}
