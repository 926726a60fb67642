// Every exit status of the daemon and its meaning (spec: config 15.2).

export const ExitCode = {
  NORMAL: 0,
  /** An invalid command-line option, or a path that is too long. */
  USAGE: 1,
  /** The sockets of the ring cannot be opened. */
  SOCKETS: 1,
  /** The background process cannot be started. */
  FORK: 4,
  LOGGING: 7,
  CONFIGURATION: 8,
  /** The executive or the main thread failed. */
  FATAL: 15,
  /** The file given to --record cannot be opened. */
  RECORDING: 15,
  STATE_DIRECTORY: 16,
  LOCK_FILE: 17,
  ALREADY_RUNNING: 18,
  /** A service cannot start. */
  SERVICE: 20,
  /** The ring sequence number cannot be read or written. */
  RING_ID_FILE: 21,
  KILLED_BY_NODE: 255,
} as const
