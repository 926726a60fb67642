// The limit that replicas and the clients of a coordination server share.

/** The limit of pending commands per process and replica. A caller that awaits each command never reaches it. */
export const WAITING_COMMANDS_MAX = 16_384
