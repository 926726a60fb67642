/* Keeps a process that has lost a lock or its active role from changing checkpoints (spec/sa-calls.md, sections 8
 * and 12). The server does that while it runs, but its successor knows nothing of what ended with it. So the checkpoint
 * library asks the lock and AMF libraries before each change. */
#ifndef FENCING_H
#define FENCING_H

#include "connection.h"

/* Call these two with the state locked. */
void fencing_record(struct session *session, const struct value *event);
void fencing_forget(struct session *session);

/* Call this with the result of a dispatch, before its callback runs. */
void fencing_record_callback(struct session *session, struct call *call);

/* Call this before the initialization of a service, whose call has its connection. */
void fencing_prepare(struct call *call, const char *name);
bool is_checkpoint_change(const char *name);
bool is_fenced(void);

/* Exported for the checkpoint library, not for programs. */
bool saLck_has_lost_locks(void);
bool saAmf_has_lost_role(void);

#endif
