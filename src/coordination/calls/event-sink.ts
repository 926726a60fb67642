// Where watches, subscriptions and followers of a leader deliver their events: to an EventStream of the application, or
// to a stream that a client of the coordination server reads.

export interface EventSink<Event> {
  /** `bytes` is the size of the event's values. */
  push(event: Event, bytes?: number): void
  /** Counts an event that the source keeps until `beginWith`. The sink stops if there are too many. */
  reserve?(event: object): void
  /** Sets events that precede all others. They are produced on demand from `source`. */
  beginWith(events: Iterable<Event>, source: readonly object[]): void
  end(error: Error | undefined): void
  stop(): Promise<void>
}

/** `what` names the source in errors. The sink calls `onStop` when it wants no more events. */
export type CreateSink<Sink> = (what: string, onStop: () => Promise<void>) => Sink

/** Resolves when a read may scan the state. A coordination server serves other clients between two scans of one. */
export interface ScanTurn {
  (): Promise<void> | undefined
  /** Runs the scan once the scans of other clients allow it. */
  readonly run?: <Result>(scan: () => Promise<Result>) => Promise<Result>
}
