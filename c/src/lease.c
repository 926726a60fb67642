#include "lease.h"

#include <sys/timerfd.h>

#include "transport.h"

/* A timer that is later than this shows that the process was paused, perhaps together with the server. */
#define STALL_MS 250
/* The time that the server then has to report. */
#define GRACE_MS 500
/* Keeps the sums from overflowing. */
#define TIME_MASK (INT64_MAX >> 8)

bool lease_open(struct lease *lease)
{
	*lease = (struct lease){ .fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC), .offset_ms = INT64_MAX };
	return lease->fd >= 0;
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
	struct itimerspec time = { .it_value = { .tv_sec = end_ms / 1000, .tv_nsec = end_ms % 1000 * 1000000 } };

	lease->end_ms = end_ms;
	lease->is_in_grace = false;
	timerfd_settime(lease->fd, TFD_TIMER_ABSTIME, &time, NULL);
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
