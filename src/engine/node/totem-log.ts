// Turns events of the single-ring state machine into log lines. Each line starts with the C engine's wording, because
// tools and people search for it, and adds any further facts as key=value (spec: totem 2.9, 4.2, 4.15).

import type { LogSink } from '../../base/log-types.js'
import type { Evidence } from '../../base/wire/generation.js'
import type { AddressesOf } from '../services/cmap/member-keys.js'
import { GATHER_REASONS, type TotemEvent } from '../totem/events.js'
import { ringText } from '../totem/types.js'

const EVIDENCE_TEXTS: Readonly<Record<Evidence, string>> = {
  exited: 'its host sent a death notice',
  refused: 'its host refuses packets',
  silent: 'its host does not answer',
  slow: 'it stalls the ring',
}

/** Retransmit lists, and each cause of rejected datagrams, are logged at most once in this interval. */
const LIMITED_INTERVAL_MS = 1000
/** A slightly lossy network pauses the fast path again and again. */
const FAST_PATH_LOG_MS = 60_000

const FORWARDING_TEXTS = {
  faster: 'Bulk data is forwarded along the ring, which is faster than direct sends.',
  notFaster: 'Bulk data is sent directly, because forwarding along the ring is not faster.',
  loss: 'Bulk data is sent directly, because packets were lost.',
} as const

export class TotemLog {
  readonly #log: LogSink
  readonly #addressesOf: AddressesOf | undefined
  /** For each cause, the time it was last logged and the number of occurrences suppressed since. */
  readonly #limited = new Map<string, { reported: number; suppressed: number }>()

  constructor(log: LogSink, addressesOf?: AddressesOf) {
    this.#addressesOf = addressesOf
    this.#log = log
  }

  /** Logs one event. `guess` names the likely sender of a datagram with an unknown header. */
  write(now: number, event: TotemEvent, guess: () => string): void {
    const log = this.#log
    switch (event.kind) {
      case 'gatherEntered': {
        const { number, text } = GATHER_REASONS[event.reason]
        log('debug', 'TOTEM', `entering GATHER state from ${number}(${text}).`)
        break
      }
      case 'commitEntered':
        log('debug', 'TOTEM', `entering COMMIT state. ring=${ringText(event.ring)}`)
        break
      case 'recoveryEntered':
        log('debug', 'TOTEM', `entering RECOVERY state. ring=${ringText(event.ring)}`)
        if (event.window !== 0) log('debug', 'TOTEM', `All members offer a larger window. window=${event.window}`)
        break
      case 'forwarding':
        log('debug', 'TOTEM', FORWARDING_TEXTS[event.verdict])
        break
      case 'operationalEntered':
        log('debug', 'TOTEM', `entering OPERATIONAL state. ring=${ringText(event.ring)}`)
        break
      case 'tokenLost': {
        const { heartbeatMs, tokenTimeoutMs, consensusMs } = event
        const why = `${heartbeatMs === undefined ? 'token' : 'heartbeat'} timed out (${heartbeatMs ?? tokenTimeoutMs}ms)`
        log(
          'notice',
          'TOTEM',
          `A processor failed, forming new configuration: ${why}, waiting ${consensusMs}ms for consensus.`,
        )
        break
      }
      case 'tokenLate':
        log('notice', 'TOTEM', `Token has not been received in ${Math.round(event.lateMs)} ms `)
        break
      case 'failedToReceive':
        log('error', 'TOTEM', 'FAILED TO RECEIVE')
        break
      case 'retransmitList':
        this.#logLimited(
          now,
          event.kind,
          `Retransmit List: ${event.seqs.map(seq => `${seq.toString(16)} `).join('')}`,
          'notice',
        )
        break
      case 'fastPathPaused':
        this.#logLimited(
          now,
          event.kind,
          'A token was lost, so the fast path is off. It returns within seconds, unless more tokens are lost.',
          'notice',
          FAST_PATH_LOG_MS,
        )
        break
      case 'pauseDetected':
        log(
          'warning',
          'TOTEM',
          `Process pause detected for ${Math.round(event.gapMs)} ms, flushing membership messages. discarded=${event.discarded}`,
        )
        break
      case 'silentProcessors':
        log('debug', 'TOTEM', `No consensus in time, declared failed: ${event.nodeIds.join(' ')}`)
        break
      case 'failedByEvidence': {
        const why = EVIDENCE_TEXTS[event.evidence]
        const facts = `failed=${event.nodeIds.join()} reported_by=${event.by}${this.#addresses(event.nodeIds)}`
        log('notice', 'TOTEM', `A processor failed, forming new configuration: ${why}. ${facts}`)
        break
      }
      case 'deathNoticeAccepted':
        if (!event.isDeferred) break
        log(
          'notice',
          'TOTEM',
          `The daemon of node ${event.nodeId} has exited. It stays a member until the timeouts, because quorum depends on it.`,
        )
        break
      case 'deathNoticeRejected':
        this.#logLimited(now, event.kind, `Ignoring a death notice with a wrong secret. node=${event.nodeId}`)
        break
      case 'doubtsItself': {
        const why = event.cause === 'paused' ? 'This node was paused' : 'The socket of this node overflowed'
        log('notice', 'TOTEM', `${why}, so it waits longer for consensus. wait_ms=${event.waitMs}`)
        break
      }
      case 'yields':
        log(
          'warning',
          'TOTEM',
          `This node excludes itself from the ring, because it cannot receive from all other nodes. unheard=${event.nodeIds.join()}`,
        )
        break
      case 'membershipFormed': {
        const joined = event.joined.length > 0 ? ` joined: ${event.joined.join(' ')}` : ''
        const left = event.left.length > 0 ? ` left: ${event.left.join(' ')}` : ''
        const text = joined + left === '' ? '' : ` Members${joined}${left}`
        log(
          'notice',
          'TOTEM',
          `A new membership (${ringText(event.ring)}) was formed.${text}${this.#addresses([...event.joined, ...event.left])}`,
        )
        if (event.unannounced.length > 0) {
          log(
            'notice',
            'TOTEM',
            `Failed to receive the leave message. failed: ${event.unannounced.join(' ')}${this.#addresses(event.unannounced)}`,
          )
        }
        break
      }
      case 'headerRejected': {
        const text = {
          short: `Message received from ${event.from} is too short...  Ignoring ${event.length}.`,
          magic: `Message received from ${event.from} has bad magic number (probably sent by ${guess()}).. Ignoring`,
          version: `Message received from ${event.from} has unsupported version... Ignoring`,
          type: `Message received from ${event.from} has wrong type...  ignoring.`,
        }[event.reject]
        this.#logLimited(now, event.reject, text)
        break
      }
      case 'messageRejected':
        this.#logLimited(
          now,
          event.message,
          `Received ${event.message} message is too short...  ignoring. from=${event.from}`,
        )
        break
      case 'duplicateNodeId':
        this.#logLimited(
          now,
          event.kind,
          `Two nodes have the node id ${event.nodeId}. Stop one, and give it another id.`,
        )
        break
      case 'invariantBroken':
        log('error', 'TOTEM', `Internal error, please report it. invariant="${event.text}"`)
        break
      case 'unableToForm':
        log(
          'warning',
          'MAIN',
          'Totem is unable to form a cluster because of an operating system or network fault (reason: totem is continuously in gather state). The most common cause of this message is that the local firewall is configured improperly.',
        )
        break
    }
  }

  /**
   * Formats the addresses of nodes whose ids were generated from IPv4 addresses, because such ids are hard to
   * recognise.
   */
  #addresses(nodeIds: readonly number[]): string {
    const pairs = [...new Set(nodeIds)].flatMap(nodeId => {
      const address = this.#addressesOf?.(nodeId).find(text => isGeneratedFrom(nodeId, text))
      return address === undefined ? [] : `${nodeId}:${address}`
    })
    return pairs.length === 0 ? '' : ` addresses=${pairs.join()}`
  }

  #logLimited(
    now: number,
    cause: string,
    text: string,
    level: 'warning' | 'notice' = 'warning',
    intervalMs: number = LIMITED_INTERVAL_MS,
  ): void {
    const known = this.#limited.get(cause)
    if (known !== undefined && now - known.reported < intervalMs) {
      known.suppressed++
      return
    }
    const more = known !== undefined && known.suppressed > 0 ? ` suppressed=${known.suppressed}` : ''
    this.#limited.set(cause, { reported: now, suppressed: 0 })
    this.#log(level, 'TOTEM', text + more)
  }
}

/** Whether a node id was derived from this address, in either byte order, with or without `clear_node_high_bit`. */
function isGeneratedFrom(nodeId: number, address: string): boolean {
  const bytes = address.split('.').map(Number)
  const matches = (order: readonly number[]): boolean =>
    ((order.reduce((word, byte) => word * 256 + byte) ^ nodeId) & 0x7fffffff) === 0
  return bytes.length === 4 && (matches(bytes) || matches(bytes.toReversed()))
}
