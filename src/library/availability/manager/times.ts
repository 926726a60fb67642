// How long the parts of the availability manager wait for each other.

/** An agent that is closed lets others take over, and then ends what still runs: after this time at the latest. */
export const AGENT_CLOSE_MS = 60_000
