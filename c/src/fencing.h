/* Keeps a process that has lost a lock from changing checkpoints (docs/spec/sa-calls.md, section 8). The server does
 * that while it runs, but its successor knows nothing of the locks that ended with it. So the lock library keeps a
 * list of its locks, and the checkpoint library asks it before each change. */
#ifndef FENCING_H
#define FENCING_H

#include "connection.h"

/* Call these two with the state locked. */
void fencing_record(struct session *session, const struct value *event);
void fencing_forget(struct session *session);

/* Call this before the initialization of a service, whose call has its connection. */
void fencing_prepare(struct call *call, const char *name);
bool is_checkpoint_change(const char *name);
bool is_fenced(void);

/* Exported for the checkpoint library, not for programs. */
bool saLck_has_lost_locks(void);

#endif
