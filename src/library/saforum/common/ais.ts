// What all services of the SA Forum have in common, under the names of its C header saAis.h (spec: ais 1.1, 1.2).

export type SaAisErrorT = number
/** A time in nanoseconds: either since the start of 1970, or a duration. */
export type SaTimeT = bigint
/** A name of up to 256 bytes in UTF-8. */
export type SaNameT = string
export type SaInvocationT = bigint
export type SaSizeT = number
export type SaOffsetT = number
export type SaBoolT = boolean
export type SaDispatchFlagsT = 1 | 2 | 3

export interface SaVersionT {
  readonly releaseCode: string
  readonly majorVersion: number
  readonly minorVersion: number
}

export const SA_FALSE: SaBoolT = false
export const SA_TRUE: SaBoolT = true

export const SA_AIS_OK = 1
export const SA_AIS_ERR_LIBRARY = 2
export const SA_AIS_ERR_VERSION = 3
export const SA_AIS_ERR_INIT = 4
export const SA_AIS_ERR_TIMEOUT = 5
export const SA_AIS_ERR_TRY_AGAIN = 6
export const SA_AIS_ERR_INVALID_PARAM = 7
export const SA_AIS_ERR_NO_MEMORY = 8
export const SA_AIS_ERR_BAD_HANDLE = 9
export const SA_AIS_ERR_BUSY = 10
export const SA_AIS_ERR_ACCESS = 11
export const SA_AIS_ERR_NOT_EXIST = 12
export const SA_AIS_ERR_NAME_TOO_LONG = 13
export const SA_AIS_ERR_EXIST = 14
export const SA_AIS_ERR_NO_SPACE = 15
export const SA_AIS_ERR_INTERRUPT = 16
export const SA_AIS_ERR_NAME_NOT_FOUND = 17
export const SA_AIS_ERR_NO_RESOURCES = 18
export const SA_AIS_ERR_NOT_SUPPORTED = 19
export const SA_AIS_ERR_BAD_OPERATION = 20
export const SA_AIS_ERR_FAILED_OPERATION = 21
export const SA_AIS_ERR_MESSAGE_ERROR = 22
export const SA_AIS_ERR_QUEUE_FULL = 23
export const SA_AIS_ERR_QUEUE_NOT_AVAILABLE = 24
export const SA_AIS_ERR_BAD_FLAGS = 25
export const SA_AIS_ERR_TOO_BIG = 26
export const SA_AIS_ERR_NO_SECTIONS = 27
export const SA_AIS_ERR_NO_OP = 28
export const SA_AIS_ERR_REPAIR_PENDING = 29
export const SA_AIS_ERR_NO_BINDINGS = 30
export const SA_AIS_ERR_UNAVAILABLE = 31
export const SA_AIS_ERR_SECURITY = 100

export const SA_TIME_UNKNOWN: SaTimeT = -(2n ** 63n)
export const SA_TIME_BEGIN: SaTimeT = 0n
export const SA_TIME_END: SaTimeT = 2n ** 63n - 1n
export const SA_TIME_MAX: SaTimeT = SA_TIME_END
export const SA_TIME_ONE_MICROSECOND: SaTimeT = 1000n
export const SA_TIME_ONE_MILLISECOND: SaTimeT = 1_000_000n
export const SA_TIME_ONE_SECOND: SaTimeT = 1_000_000_000n
export const SA_TIME_ONE_MINUTE: SaTimeT = 60n * SA_TIME_ONE_SECOND
export const SA_TIME_ONE_HOUR: SaTimeT = 60n * SA_TIME_ONE_MINUTE
export const SA_TIME_ONE_DAY: SaTimeT = 24n * SA_TIME_ONE_HOUR

export const SA_DISPATCH_ONE = 1
export const SA_DISPATCH_ALL = 2
export const SA_DISPATCH_BLOCKING = 3

export const SA_TRACK_CURRENT = 0x01
export const SA_TRACK_CHANGES = 0x02
export const SA_TRACK_CHANGES_ONLY = 0x04

export const SA_MAX_NAME_LENGTH = 256
export const SA_HANDLE_INVALID = 0n
