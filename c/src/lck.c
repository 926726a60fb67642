/* The callbacks of the lock service. */
#include "lck.h"

static void on_grant(struct call *call, any_callback function)
{
	((SaLckLockGrantCallbackT)function)(integer_argument(call, 0), integer_argument(call, 1),
					    integer_argument(call, 2));
}

static void on_waiter(struct call *call, any_callback function)
{
	((SaLckLockWaiterCallbackT)function)(integer_argument(call, 0), integer_argument(call, 1),
					     integer_argument(call, 2), integer_argument(call, 3));
}

const struct service lck_service = {
	LCK_NAMES,
	.callbacks = { { "saLckResourceOpenCallback", on_opened },
		       { "saLckLockGrantCallback", on_grant },
		       { "saLckLockWaiterCallback", on_waiter },
		       { "saLckResourceUnlockCallback", on_completed } },
};
