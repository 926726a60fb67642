// The facts about the host that services need. The driver of a node provides them; simulations have none.

export interface HostReadings {
  /** Returns the wall-clock time, in ms since 1970. */
  timeOfDayMs(): number
  /** Returns the host's monotonic clock in ns, the same clock that local clients read. */
  monotonicNs(): bigint
  /** Returns the used share of memory plus swap, as a whole percentage; undefined if it is unknown. */
  memoryUsedPercent(): number | undefined
  /** Returns the 15-minute load average. */
  load15(): number
}
