/* The SA Forum lock service, B.03.01. Link with -lSaLck. */
#ifndef COROSYNC_SA_LCK_H
#define COROSYNC_SA_LCK_H

#include "saAis.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef SaUint64T SaLckHandleT;
typedef SaUint64T SaLckResourceHandleT;
typedef SaUint64T SaLckLockIdT;
/* Passed to the holders that block a request. With 0, they are not notified. */
typedef SaUint64T SaLckWaiterSignalT;

typedef SaUint32T SaLckResourceOpenFlagsT;
#define SA_LCK_RESOURCE_CREATE 0x1

typedef SaUint32T SaLckLockFlagsT;
#define SA_LCK_LOCK_NO_QUEUE 0x1
#define SA_LCK_LOCK_ORPHAN 0x2

typedef SaUint32T SaLckOptionsT;
#define SA_LCK_OPT_ORPHAN_LOCKS 0x1
#define SA_LCK_OPT_DEADLOCK_DETECTION 0x2

/* Shared (protected read), or exclusive. */
typedef enum {
	SA_LCK_PR_LOCK_MODE = 1,
	SA_LCK_EX_LOCK_MODE = 2
} SaLckLockModeT;

typedef enum {
	SA_LCK_LOCK_GRANTED = 1,
	SA_LCK_LOCK_DEADLOCK = 2,
	SA_LCK_LOCK_NOT_QUEUED = 3,
	SA_LCK_LOCK_ORPHANED = 4,
	SA_LCK_LOCK_NO_MORE = 5,
	SA_LCK_LOCK_DUPLICATE_EX = 6
} SaLckLockStatusT;

typedef enum {
	SA_LCK_MAX_NUM_LOCKS_ID = 1
} SaLckLimitIdT;

typedef void (*SaLckResourceOpenCallbackT)(SaInvocationT invocation, SaLckResourceHandleT resourceHandle,
					   SaAisErrorT error);
typedef void (*SaLckLockGrantCallbackT)(SaInvocationT invocation, SaLckLockStatusT lockStatus, SaAisErrorT error);
typedef void (*SaLckLockWaiterCallbackT)(SaLckWaiterSignalT waiterSignal, SaLckLockIdT lockId, SaLckLockModeT modeHeld,
					 SaLckLockModeT modeRequested);
typedef void (*SaLckResourceUnlockCallbackT)(SaInvocationT invocation, SaAisErrorT error);
/* The spelling of openais. */
typedef SaLckLockGrantCallbackT SaLckLockGrantcallbackT;

typedef struct {
	SaLckResourceOpenCallbackT saLckResourceOpenCallback;
	SaLckLockGrantCallbackT saLckLockGrantCallback;
	SaLckLockWaiterCallbackT saLckLockWaiterCallback;
	SaLckResourceUnlockCallbackT saLckResourceUnlockCallback;
} SaLckCallbacksT;

/* `callbacks` may be NULL. `version` receives the supported version. */
SaAisErrorT saLckInitialize(SaLckHandleT *lckHandle, const SaLckCallbacksT *callbacks, SaVersionT *version);
SaAisErrorT saLckSelectionObjectGet(SaLckHandleT lckHandle, SaSelectionObjectT *selectionObject);
SaAisErrorT saLckDispatch(SaLckHandleT lckHandle, SaDispatchFlagsT dispatchFlags);
SaAisErrorT saLckFinalize(SaLckHandleT lckHandle);

SaAisErrorT saLckOptionCheck(SaLckHandleT lckHandle, SaLckOptionsT *options);
SaAisErrorT saLckLimitGet(SaLckHandleT lckHandle, SaLckLimitIdT limitId, SaLimitValueT *limitValue);

SaAisErrorT saLckResourceOpen(SaLckHandleT lckHandle, const SaNameT *name, SaLckResourceOpenFlagsT flags,
			      SaTimeT timeout, SaLckResourceHandleT *resourceHandle);
SaAisErrorT saLckResourceOpenAsync(SaLckHandleT lckHandle, SaInvocationT invocation, const SaNameT *name,
				   SaLckResourceOpenFlagsT flags);
SaAisErrorT saLckResourceClose(SaLckResourceHandleT resourceHandle);

/* The lock is held only if the result is SA_AIS_OK and the status is SA_LCK_LOCK_GRANTED. */
SaAisErrorT saLckResourceLock(SaLckResourceHandleT resourceHandle, SaLckLockIdT *lockId, SaLckLockModeT lockMode,
			      SaLckLockFlagsT lockFlags, SaLckWaiterSignalT waiterSignal, SaTimeT timeout,
			      SaLckLockStatusT *lockStatus);
SaAisErrorT saLckResourceLockAsync(SaLckResourceHandleT resourceHandle, SaInvocationT invocation, SaLckLockIdT *lockId,
				   SaLckLockModeT lockMode, SaLckLockFlagsT lockFlags, SaLckWaiterSignalT waiterSignal);
SaAisErrorT saLckResourceUnlock(SaLckLockIdT lockId, SaTimeT timeout);
SaAisErrorT saLckResourceUnlockAsync(SaInvocationT invocation, SaLckLockIdT lockId);
/* Releases the orphan locks of processes that have died. */
SaAisErrorT saLckLockPurge(SaLckResourceHandleT resourceHandle);

#ifdef __cplusplus
}
#endif

#endif
