// Measures publishing from one client to several subscribers, including itself, as fast as they accept. In: a system's
// publish and subscribe functions, and a duration. Out: messages per second.

import { clockMs } from './readings.js'

/** The publisher waits for the client library to accept every Nth message. */
const ACCEPTED_EVERY = 64
/** The first byte of a message says whether it is the last one. */
const Mark = { MORE: 0, LAST: 1 } as const
/** How long a subscriber waits for the last message. */
const LAST_MESSAGE_MS = 20_000

export interface Subscriber {
  /** Resolves once the subscription is active. */
  subscribe(heard: (message: Uint8Array) => void): Promise<unknown>
  /** Resolves when the client library has accepted the message. */
  publish(message: Uint8Array): Promise<unknown>
}

export interface Publishing {
  readonly bytes: number
  /** The maximum number of messages that the sender has published but not yet received itself. */
  readonly inFlight: number
  readonly seconds: number
}

let isSubscribed = false
let heard = { count: 0, firstMs: 0, lastMs: 0, isOver: false }
/** Called after each message. */
let wake = (): void => {}

function hear(message: Uint8Array): void {
  heard.lastMs = clockMs()
  if (heard.count++ === 0) heard.firstMs = heard.lastMs
  if (message[0] === Mark.LAST) heard.isOver = true
  wake()
}

/** Waits until the condition holds, checking it after each message. */
async function untilHeard(isEnough: () => boolean): Promise<void> {
  while (!isEnough()) {
    await new Promise<void>(resolve => {
      wake = resolve
    })
  }
}

/** Publishes for the given time and resolves with messages sent per second. The caller must also be a subscriber. */
export async function publish(client: Subscriber, { bytes, inFlight, seconds }: Publishing): Promise<number> {
  const began = clockMs()
  let sent = 0
  const send = (mark: number) => {
    const message = new Uint8Array(bytes).fill(0x61)
    message[0] = mark
    sent++
    return client.publish(message)
  }
  while (clockMs() < began + seconds * 1000) {
    await untilHeard(() => sent - heard.count < inFlight)
    const accepted = send(Mark.MORE)
    if (sent % ACCEPTED_EVERY === 0) await accepted
  }
  await send(Mark.LAST)
  return (sent / (clockMs() - began)) * 1000
}

/** Counts messages from `begin` to `end`, which waits for the last one and resolves with messages per second. */
export async function subscribe(client: Subscriber, step: 'begin' | 'end'): Promise<number> {
  if (step === 'begin') {
    heard = { count: 0, firstMs: 0, lastMs: 0, isOver: false }
    if (!isSubscribed) await client.subscribe(hear)
    isSubscribed = true
    return 0
  }
  const late = setTimeout(() => {
    throw new Error('the last message did not come')
  }, LAST_MESSAGE_MS)
  await untilHeard(() => heard.isOver)
  clearTimeout(late)
  return ((heard.count - 1) / (heard.lastMs - heard.firstMs)) * 1000
}
