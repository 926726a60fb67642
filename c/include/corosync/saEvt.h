/* The SA Forum event service, B.01.01 and B.03.01. Link with -lSaEvt. */
#ifndef COROSYNC_SA_EVT_H
#define COROSYNC_SA_EVT_H

#include "saAis.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef SaUint64T SaEvtHandleT;
typedef SaUint64T SaEvtChannelHandleT;
typedef SaUint64T SaEvtEventHandleT;
typedef SaUint32T SaEvtSubscriptionIdT;

typedef SaUint8T SaEvtChannelOpenFlagsT;
#define SA_EVT_CHANNEL_PUBLISHER 0x1
#define SA_EVT_CHANNEL_SUBSCRIBER 0x2
#define SA_EVT_CHANNEL_CREATE 0x4

typedef SaUint8T SaEvtEventPriorityT;
#define SA_EVT_HIGHEST_PRIORITY 0
#define SA_EVT_LOWEST_PRIORITY 3

typedef SaUint64T SaEvtEventIdT;
#define SA_EVT_EVENTID_NONE 0
/* The id and the pattern of the event that tells a slow subscriber of lost events. */
#define SA_EVT_EVENTID_LOST 1
#define SA_EVT_LOST_EVENT "SA_EVT_LOST_EVENT_PATTERN"

#define SA_EVT_DATA_MAX_LEN 65536

typedef enum {
	SA_EVT_MAX_NUM_CHANNELS_ID = 1,
	SA_EVT_MAX_EVT_SIZE_ID = 2,
	SA_EVT_MAX_PATTERN_SIZE_ID = 3,
	SA_EVT_MAX_NUM_PATTERNS_ID = 4,
	SA_EVT_MAX_RETENTION_DURATION_ID = 5
} SaEvtLimitIdT;

typedef enum {
	SA_EVT_PREFIX_FILTER = 1,
	SA_EVT_SUFFIX_FILTER = 2,
	SA_EVT_EXACT_FILTER = 3,
	SA_EVT_PASS_ALL_FILTER = 4
} SaEvtEventFilterTypeT;

typedef struct {
	SaSizeT allocatedSize;
	SaSizeT patternSize;
	SaUint8T *pattern;
} SaEvtEventPatternT;

typedef struct {
	SaSizeT allocatedNumber;
	SaSizeT patternsNumber;
	SaEvtEventPatternT *patterns;
} SaEvtEventPatternArrayT;

typedef struct {
	SaEvtEventFilterTypeT filterType;
	SaEvtEventPatternT filter;
} SaEvtEventFilterT;

typedef struct {
	SaSizeT filtersNumber;
	SaEvtEventFilterT *filters;
} SaEvtEventFilterArrayT;

typedef void (*SaEvtChannelOpenCallbackT)(SaInvocationT invocation, SaEvtChannelHandleT channelHandle,
					  SaAisErrorT error);
/* Release the event with saEvtEventFree. */
typedef void (*SaEvtEventDeliverCallbackT)(SaEvtSubscriptionIdT subscriptionId, SaEvtEventHandleT eventHandle,
					   SaSizeT eventDataSize);

typedef struct {
	SaEvtChannelOpenCallbackT saEvtChannelOpenCallback;
	SaEvtEventDeliverCallbackT saEvtEventDeliverCallback;
} SaEvtCallbacksT;

/* `callbacks` may be NULL. `version` receives the supported version. */
SaAisErrorT saEvtInitialize(SaEvtHandleT *evtHandle, const SaEvtCallbacksT *callbacks, SaVersionT *version);
SaAisErrorT saEvtSelectionObjectGet(SaEvtHandleT evtHandle, SaSelectionObjectT *selectionObject);
SaAisErrorT saEvtDispatch(SaEvtHandleT evtHandle, SaDispatchFlagsT dispatchFlags);
SaAisErrorT saEvtFinalize(SaEvtHandleT evtHandle);
/* Sets timeValue for the retention, and uint64Value for the other limits. */
SaAisErrorT saEvtLimitGet(SaEvtHandleT evtHandle, SaEvtLimitIdT limitId, SaLimitValueT *limitValue);

SaAisErrorT saEvtChannelOpen(SaEvtHandleT evtHandle, const SaNameT *name, SaEvtChannelOpenFlagsT flags, SaTimeT timeout,
			     SaEvtChannelHandleT *channelHandle);
SaAisErrorT saEvtChannelOpenAsync(SaEvtHandleT evtHandle, SaInvocationT invocation, const SaNameT *name,
				  SaEvtChannelOpenFlagsT flags);
SaAisErrorT saEvtChannelClose(SaEvtChannelHandleT channelHandle);
SaAisErrorT saEvtChannelUnlink(SaEvtHandleT evtHandle, const SaNameT *name);
SaAisErrorT saEvtEventSubscribe(SaEvtChannelHandleT channelHandle, const SaEvtEventFilterArrayT *filters,
				SaEvtSubscriptionIdT subscriptionId);
SaAisErrorT saEvtEventUnsubscribe(SaEvtChannelHandleT channelHandle, SaEvtSubscriptionIdT subscriptionId);
SaAisErrorT saEvtEventRetentionTimeClear(SaEvtChannelHandleT channelHandle, SaEvtEventIdT eventId);

SaAisErrorT saEvtEventAllocate(SaEvtChannelHandleT channelHandle, SaEvtEventHandleT *eventHandle);
SaAisErrorT saEvtEventFree(SaEvtEventHandleT eventHandle);
SaAisErrorT saEvtEventAttributesSet(SaEvtEventHandleT eventHandle, const SaEvtEventPatternArrayT *patternArray,
				    SaEvtEventPriorityT priority, SaTimeT retentionTime, const SaNameT *publisherName);
/* Any pointer may be NULL. If patternArray->patterns is, the library allocates it and each pattern. */
SaAisErrorT saEvtEventAttributesGet(SaEvtEventHandleT eventHandle, SaEvtEventPatternArrayT *patternArray,
				    SaEvtEventPriorityT *priority, SaTimeT *retentionTime, SaNameT *publisherName,
				    SaTimeT *publishTime, SaEvtEventIdT *eventId);
/* Releases that array and its patterns; call it before saEvtEventFree. Calling free for each of them works too. */
SaAisErrorT saEvtEventPatternFree(SaEvtEventHandleT eventHandle, SaEvtEventPatternT *patterns);
/* eventDataSize gives the size of the buffer, and receives that of the data. */
SaAisErrorT saEvtEventDataGet(SaEvtEventHandleT eventHandle, void *eventData, SaSizeT *eventDataSize);
SaAisErrorT saEvtEventPublish(SaEvtEventHandleT eventHandle, const void *eventData, SaSizeT eventDataSize,
			      SaEvtEventIdT *eventId);

#ifdef __cplusplus
}
#endif

#endif
