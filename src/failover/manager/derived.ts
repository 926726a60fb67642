// Caches what follows from the immutable fields of an object. Each decision looks up several keys for each service
// instance, and a key that was just concatenated has to be copied and hashed first.

/** `derive` must read only fields that never change, so that a replica with an empty cache computes the same. */
export function derived<Source extends object, Value>(derive: (source: Source) => Value): (source: Source) => Value {
  const values = new WeakMap<Source, Value>()
  return source => values.get(source) ?? values.set(source, derive(source)).get(source)!
}
