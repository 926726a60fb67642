// What all services of the SA Forum have in common, under the names of its C header saAis.h (spec: ais 1.1, 1.2).

/** The result code `rc` of every call: `SA_AIS_OK`, or one of the `SA_AIS_ERR_` constants. */
export type SaAisErrorT = number
/** A time in nanoseconds: either since the start of 1970, or a duration. */
export type SaTimeT = bigint
// Figures: SA_MAX_NAME_LENGTH
/** A name of up to 256 bytes in UTF-8. */
export type SaNameT = string
/** A number that matches an asynchronous call with its callback, or a callback with its response. */
export type SaInvocationT = bigint
/** A size in bytes. */
export type SaSizeT = number
/** An offset in bytes. */
export type SaOffsetT = number
/** The boolean type of the C API. */
export type SaBoolT = boolean
/** Which callbacks a dispatch call runs: one of the `SA_DISPATCH_` constants. */
export type SaDispatchFlagsT = 1 | 2 | 3

/** The version of a service's API. B.01.01 is `{ releaseCode: 'B', majorVersion: 1, minorVersion: 1 }`. */
export interface SaVersionT {
  readonly releaseCode: string
  readonly majorVersion: number
  readonly minorVersion: number
}

/** `false`, for code ported from C. */
export const SA_FALSE: SaBoolT = false
/** `true`, for code ported from C. */
export const SA_TRUE: SaBoolT = true

/** The call has succeeded. */
export const SA_AIS_OK = 1
/** The connection to the daemon or coordination server is lost. A dispatch also reports a lost lock this way. */
export const SA_AIS_ERR_LIBRARY = 2
/** The requested version of the service is not supported. */
export const SA_AIS_ERR_VERSION = 3
/** The call needs a callback that was not passed at initialization. */
export const SA_AIS_ERR_INIT = 4
/** The call has timed out. It may still have taken effect. */
export const SA_AIS_ERR_TIMEOUT = 5
/** The service is not available now, for example without a majority. Retry later. */
export const SA_AIS_ERR_TRY_AGAIN = 6
/** An argument is invalid, or the configuration does not allow this service. */
export const SA_AIS_ERR_INVALID_PARAM = 7
/** There is not enough memory for the call. */
export const SA_AIS_ERR_NO_MEMORY = 8
/** The handle is unknown, closed or no longer valid. */
export const SA_AIS_ERR_BAD_HANDLE = 9
/** The object is in use, such as a message queue that is already open. */
export const SA_AIS_ERR_BUSY = 10
/** The call is not permitted, for example by the flags with which the object was opened. */
export const SA_AIS_ERR_ACCESS = 11
/** The object does not exist. */
export const SA_AIS_ERR_NOT_EXIST = 12
/** A name is longer than `SA_MAX_NAME_LENGTH`. */
export const SA_AIS_ERR_NAME_TOO_LONG = 13
/** The object already exists. */
export const SA_AIS_ERR_EXIST = 14
/** A buffer or a checkpoint has too little room. */
export const SA_AIS_ERR_NO_SPACE = 15
/** The call was cancelled or interrupted. A change to a checkpoint may have been made. */
export const SA_AIS_ERR_INTERRUPT = 16
/** The name is unknown. */
export const SA_AIS_ERR_NAME_NOT_FOUND = 17
/** A limit is reached, such as that on stored data. */
export const SA_AIS_ERR_NO_RESOURCES = 18
/** The function is not supported here. */
export const SA_AIS_ERR_NOT_SUPPORTED = 19
/** The operation does not apply to this object, or not in its current state. */
export const SA_AIS_ERR_BAD_OPERATION = 20
/** The operation has failed. A component passes this code to report a failure. */
export const SA_AIS_ERR_FAILED_OPERATION = 21
/** A communication error has occurred. */
export const SA_AIS_ERR_MESSAGE_ERROR = 22
/** The destination queue has no room for the message. */
export const SA_AIS_ERR_QUEUE_FULL = 23
/** The destination has no queue that can receive the message. */
export const SA_AIS_ERR_QUEUE_NOT_AVAILABLE = 24
/** The flags are invalid. */
export const SA_AIS_ERR_BAD_FLAGS = 25
/** A value is larger than its limit. */
export const SA_AIS_ERR_TOO_BIG = 26
/** An iteration over the sections of a checkpoint has reached its end. */
export const SA_AIS_ERR_NO_SECTIONS = 27
/** The standard's code for an administrative operation that would change nothing. */
export const SA_AIS_ERR_NO_OP = 28
/** The standard's code for an administrative operation that waits for a repair. */
export const SA_AIS_ERR_REPAIR_PENDING = 29
/** A code of the standard's naming service, which is not implemented. */
export const SA_AIS_ERR_NO_BINDINGS = 30
/** The code of later versions of the standard for a node that is not a member. It is not used here. */
export const SA_AIS_ERR_UNAVAILABLE = 31
/** The code of openais for a failed security check. */
export const SA_AIS_ERR_SECURITY = 100

/** Stands for a time that is not known. */
export const SA_TIME_UNKNOWN: SaTimeT = -(2n ** 63n)
/** The earliest time: the start of 1970. */
export const SA_TIME_BEGIN: SaTimeT = 0n
/** The latest time. As a timeout or an expiration time, it means never. */
export const SA_TIME_END: SaTimeT = 2n ** 63n - 1n
/** The longest duration; the same value as `SA_TIME_END`. */
export const SA_TIME_MAX: SaTimeT = SA_TIME_END
/** One microsecond, in nanoseconds. */
export const SA_TIME_ONE_MICROSECOND: SaTimeT = 1000n
/** One millisecond, in nanoseconds. */
export const SA_TIME_ONE_MILLISECOND: SaTimeT = 1_000_000n
/** One second, in nanoseconds. */
export const SA_TIME_ONE_SECOND: SaTimeT = 1_000_000_000n
/** One minute, in nanoseconds. */
export const SA_TIME_ONE_MINUTE: SaTimeT = 60n * SA_TIME_ONE_SECOND
/** One hour, in nanoseconds. */
export const SA_TIME_ONE_HOUR: SaTimeT = 60n * SA_TIME_ONE_MINUTE
/** One day, in nanoseconds. */
export const SA_TIME_ONE_DAY: SaTimeT = 24n * SA_TIME_ONE_HOUR

/** Dispatch flag: run one queued callback, if there is any. */
export const SA_DISPATCH_ONE = 1
/** Dispatch flag: run all queued callbacks, and return. */
export const SA_DISPATCH_ALL = 2
/** Dispatch flag: run callbacks as they arrive, until the handle is finalized or fails. */
export const SA_DISPATCH_BLOCKING = 3

/** Tracking flag: report the current members once. */
export const SA_TRACK_CURRENT = 0x01
/** Tracking flag: report all members after each change. */
export const SA_TRACK_CHANGES = 0x02
/** Tracking flag: report only the members that have changed. */
export const SA_TRACK_CHANGES_ONLY = 0x04

/** The maximum length of a name, in bytes of UTF-8. */
export const SA_MAX_NAME_LENGTH = 256
/** A value that no handle has. */
export const SA_HANDLE_INVALID = 0n
