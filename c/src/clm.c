/* The cluster membership service: callbacks, and the functions with buffers. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "clm.h"

/* openais gave addresses as text, but programs for other implementations expect them in network byte order. */
static bool wants_binary_addresses(void)
{
	const char *format = trusted_getenv("COROSYNC_CLM_ADDRESS_FORMAT");

	return format != NULL && strcmp(format, "binary") == 0;
}

static void make_binary(SaClmNodeAddressT *address)
{
	bool is_ipv6 = address->family == SA_CLM_AF_INET6;
	char text[sizeof(address->value) + 1] = "";

	memcpy(text, address->value, address->length);
	*address = (SaClmNodeAddressT){ .family = address->family };
	if (inet_pton(is_ipv6 ? AF_INET6 : AF_INET, text, address->value) == 1)
		address->length = is_ipv6 ? sizeof(struct in6_addr) : sizeof(struct in_addr);
}

void get_SaClmNodeAddressT(const struct value *value, SaClmNodeAddressT *address)
{
	address->family = integer_of(field(value, "family"));
	address->length = copy_padded(field(value, "value"), address->value, sizeof(address->value));
	if (wants_binary_addresses())
		make_binary(address);
}

DEFINE_GET_NOTIFICATIONS(SaClmClusterNotificationBufferT, SaClmClusterNotificationT)

static bool get_view(struct call *call, const struct value *value, SaClmClusterNotificationBufferT *buffer)
{
	if (!get_notifications(call, value, buffer))
		return false;
	buffer->viewNumber = integer_of(field(value, "viewNumber"));
	return true;
}

SaAisErrorT saClmClusterTrack(SaClmHandleT clmHandle, SaUint8T trackFlags, SaClmClusterNotificationBufferT *buffer)
{
	struct call call;

	call_begin(&call, __func__);
	put_handle(&call, "clmHandle", clmHandle);
	put_number(&call, "trackFlags", trackFlags);
	if (buffer != NULL && (trackFlags & SA_TRACK_CURRENT))
		put_capacity(&call, buffer->notification, &buffer->numberOfItems);
	call_run(&call);
	get_view(&call, call_result(&call, "notificationBuffer"), buffer);
	return call_end(&call);
}

static void on_node(struct call *call, any_callback function)
{
	SaClmClusterNodeT node;

	get_SaClmClusterNodeT(argument(call, 1), &node);
	((SaClmClusterNodeGetCallbackT)function)(integer_argument(call, 0), &node, integer_argument(call, 2));
}

static void on_track(struct call *call, any_callback function)
{
	SaClmClusterNotificationBufferT buffer = { 0 };

	if (get_view(call, argument(call, 0), &buffer))
		((SaClmClusterTrackCallbackT)function)(&buffer, integer_argument(call, 1), integer_argument(call, 2));
	free(buffer.notification);
}

const struct service clm_service = {
	CLM_NAMES,
	.callbacks = { { "saClmClusterNodeGetCallback", on_node }, { "saClmClusterTrackCallback", on_track } },
};
