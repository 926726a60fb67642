/* The SA Forum timer service, A.01.01. Link with -lSaTmr. */
#ifndef COROSYNC_SA_TMR_H
#define COROSYNC_SA_TMR_H

#include "saAis.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef SaUint64T SaTmrHandleT;
typedef SaUint64T SaTmrTimerIdT;

typedef enum {
	SA_TIME_ABSOLUTE = 1,
	SA_TIME_DURATION = 2
} SaTmrTimeTypeT;

/* A timer with a period of 0 expires once. */
typedef struct {
	SaTmrTimeTypeT type;
	SaTimeT initialExpirationTime;
	SaTimeT timerPeriodDuration;
} SaTmrTimerAttributesT;

typedef void (*SaTmrTimerExpiredCallbackT)(SaTmrTimerIdT timerId, const void *timerData, SaUint64T expirationCount);

typedef struct {
	SaTmrTimerExpiredCallbackT saTmrTimerExpiredCallback;
} SaTmrCallbacksT;

/* `callbacks` may be NULL. `version` receives the supported version. */
SaAisErrorT saTmrInitialize(SaTmrHandleT *tmrHandle, const SaTmrCallbacksT *callbacks, SaVersionT *version);
SaAisErrorT saTmrSelectionObjectGet(SaTmrHandleT tmrHandle, SaSelectionObjectT *selectionObject);
SaAisErrorT saTmrDispatch(SaTmrHandleT tmrHandle, SaDispatchFlagsT dispatchFlags);
SaAisErrorT saTmrFinalize(SaTmrHandleT tmrHandle);

SaAisErrorT saTmrTimerStart(SaTmrHandleT tmrHandle, const SaTmrTimerAttributesT *attributes, const void *timerData,
			    SaTmrTimerIdT *timerId, SaTimeT *callTime);
SaAisErrorT saTmrTimerReschedule(SaTmrHandleT tmrHandle, SaTmrTimerIdT timerId, const SaTmrTimerAttributesT *attributes,
				 SaTimeT *callTime);
SaAisErrorT saTmrTimerCancel(SaTmrHandleT tmrHandle, SaTmrTimerIdT timerId, void **timerData);
SaAisErrorT saTmrPeriodicTimerSkip(SaTmrHandleT tmrHandle, SaTmrTimerIdT timerId);
SaAisErrorT saTmrTimerRemainingTimeGet(SaTmrHandleT tmrHandle, SaTmrTimerIdT timerId, SaTimeT *remainingTime);
SaAisErrorT saTmrTimerAttributesGet(SaTmrHandleT tmrHandle, SaTmrTimerIdT timerId, SaTmrTimerAttributesT *attributes);
SaAisErrorT saTmrTimeGet(SaTmrHandleT tmrHandle, SaTimeT *currentTime);
SaAisErrorT saTmrClockTickGet(SaTmrHandleT tmrHandle, SaTimeT *clockTick);

#ifdef __cplusplus
}
#endif

#endif
