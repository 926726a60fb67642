/* What both versions of the availability management framework take from the environment of a component. */
#ifndef AMF_ENVIRONMENT_H
#define AMF_ENVIRONMENT_H

#include "call.h"

int amf_startup_ms(void);
void put_amf_environment(struct call *call);

#endif
