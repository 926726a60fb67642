// Empties the lists that are refilled on every turn of the loop. Assigning to `length` calls into V8's runtime and
// frees the storage, which the next `push` allocates again.

export function truncate(list: unknown[]): void {
  while (list.length > 0) list.pop()
}
