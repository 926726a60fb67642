#include "amf-environment.h"

#include <string.h>

#define SERVER_STARTUP_MS 60000

/* At boot, the daemon may start its components before the server listens. */
int amf_startup_ms(void)
{
	return trusted_getenv("SA_AMF_COMPONENT_NAME") != NULL ? SERVER_STARTUP_MS : 0;
}

/* The server acts for this process, so it needs the variables that the agent has set for it. */
void put_amf_environment(struct call *call)
{
	static const char *const names[] = { "SA_AMF_COMPONENT_NAME", "COROSYNC_AMF_SOCKET" };

	begin_object(call, "environment");
	for (size_t i = 0; i < COUNT_OF(names); i++) {
		const char *value = trusted_getenv(names[i]);

		if (value != NULL)
			put_bytes(call, names[i], value, strlen(value));
	}
	end_object(call);
}
