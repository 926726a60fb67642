/* The type of confdb's object handles, and its formats for printf. */
#ifndef HDB_H_DEFINED
#define HDB_H_DEFINED

/* Programs for corosync 1.x rely on its hdb.h to include these. */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

/* evs.h has the type too, and C99 allows only one definition. */
#ifndef HDB_HANDLE_DEFINED
typedef uint64_t hdb_handle_t;
#endif

#define HDB_D_FORMAT "%" PRIu64
#define HDB_X_FORMAT "%" PRIx64

#endif
