export function reasonToSurvive(_: string): string | undefined {
  return undefined
}
