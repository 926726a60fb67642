// Formats a span of time for messages and web pages.

/**
 * Such as `0.25 ms`, `20 ms`, `1.5 s`, `12 min`, `3.5 h` and `2 d`. Timeouts of a few minutes stay in seconds, as they
 * are configured. Web pages get the source text of this function, so it must refer to nothing outside itself.
 */
export function durationText(ms: number): string {
  const size = Math.abs(ms)
  const scaled = (unitMs: number, unit: string): string => `${Math.round((ms * 10) / unitMs) / 10} ${unit}`
  if (size >= 2 * 86_400_000) return scaled(86_400_000, 'd')
  if (size >= 2 * 3_600_000) return scaled(3_600_000, 'h')
  if (size >= 10 * 60_000) return scaled(60_000, 'min')
  if (Math.round(size) >= 1000) return scaled(1000, 's')
  return `${size < 10 ? Number(ms.toPrecision(2)) : Math.round(ms)} ms`
}
