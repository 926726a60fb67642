/* The callback of the timer service. The timers run in the server. */
#include "tmr.h"

static void on_expired(struct call *call, any_callback function)
{
	const void *data = (void *)(uintptr_t)integer_argument(call, 1);

	((SaTmrTimerExpiredCallbackT)function)(integer_argument(call, 0), data, integer_argument(call, 2));
}

const struct service tmr_service = { TMR_NAMES, .callbacks = { { "saTmrTimerExpiredCallback", on_expired } } };
