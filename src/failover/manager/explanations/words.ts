// Formats numbers for messages, such as `1.5 s`, `20 ms` and `2 units`.

export function seconds(ms: number): string {
  return ms < 100 ? `${ms} ms` : `${Math.round(ms / 100) / 10} s`
}

export function counted(count: number, one: string): string {
  return `${count} ${one}${count === 1 ? '' : 's'}`
}
