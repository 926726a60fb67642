// The clock for the timestamps that outlive a process: those of pings and of recorded pauses.

/**
 * A time in ms that keeps growing across restarts of this process. On Deno and Bun, `hrtime` counts from the start of
 * the process, so the time of day is used there.
 */
export function hostClockMs(): number {
  const { deno, bun } = process.versions
  return (deno ?? bun) === undefined ? Number(process.hrtime.bigint()) / 1e6 : Date.now()
}
