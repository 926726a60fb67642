#include "lease.h"

/* A timer that is later than this shows that the process was paused, perhaps together with the server. */
#define STALL_MS 250
/* The time that the server then has to report. */
#define GRACE_MS 500
/* Keeps the sums from overflowing. */
#define TIME_MASK (INT64_MAX >> 8)

void lease_init(struct lease *lease, struct watch *watch)
{
	*lease = (struct lease){ .watch = watch, .offset_ms = INT64_MAX };
}

int64_t lease_end_in(struct lease *lease, const struct value *event)
{
	int64_t sent_ms = integer_of(field(event, "sentAtMs")) & TIME_MASK;
	int64_t valid_ms = integer_of(field(event, "validMs")) & TIME_MASK;
	int64_t offset_ms = monotonic_ms() - sent_ms;

	if (offset_ms < lease->offset_ms)
		lease->offset_ms = offset_ms;
	return valid_ms == 0 ? 0 : sent_ms + lease->offset_ms + valid_ms;
}

void lease_set(struct lease *lease, int64_t end_ms)
{
	lease->end_ms = end_ms;
	lease->is_in_grace = false;
	watch_set_deadline(lease->watch, end_ms);
}

bool lease_check_expired(struct lease *lease)
{
	int64_t now_ms = monotonic_ms();

	if (lease->end_ms == 0 || now_ms < lease->end_ms)
		return false;
	if (lease->is_in_grace || now_ms <= lease->end_ms + STALL_MS)
		return true;
	lease_set(lease, now_ms + GRACE_MS);
	lease->is_in_grace = true;
	return false;
}
