// Formats numbers for messages, such as `2 units`.

export function counted(count: number, one: string): string {
  return `${count} ${one}${count === 1 ? '' : 's'}`
}
