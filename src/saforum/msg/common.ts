// Helpers shared by the calls of the message service: its sessions, argument checks and time conversion. Invalid
// arguments throw an SaError. Must not know: what a call is for.

import { SA_AIS_ERR_INVALID_PARAM, type SaAisErrorT, type SaNameT, type SaTimeT } from '../common/ais.js'
import { checkSaName, resultOf, SaError, SaService } from '../common/session.js'
import type { MsgBody } from './commands.js'
import type { MsgSession } from './session.js'
import type { SaMsgHandleT } from './types.js'

export const MSG_SERVICE = new SaService<MsgSession>({ releaseCode: 'B', majorVersion: 3, minorVersion: 1 })

const NANOSECONDS_PER_MICROSECOND = 1000n

export type SaResult<Out extends object = object> = Promise<{ rc: SaAisErrorT } & Partial<Out>>

export function checkSa(isRight: boolean, rc: SaAisErrorT = SA_AIS_ERR_INVALID_PARAM): void {
  if (!isRight) throw new SaError(rc)
}

export function isSaSize(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

export function saTimeOf(microseconds: number): SaTimeT {
  return BigInt(microseconds) * NANOSECONDS_PER_MICROSECOND
}

/** Implements a call that validates its names and submits a single command. */
export function orderOfMsg(msgHandle: SaMsgHandleT, names: readonly SaNameT[], body: MsgBody): SaResult {
  return resultOf(async () => {
    for (const name of names) checkSaName(name)
    await MSG_SERVICE.get(msgHandle).order(body)
    return {}
  })
}
