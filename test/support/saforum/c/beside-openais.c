/* A client that compiles against our libraries and those of openais. It runs until it is stopped.
 * "sa": opens a checkpoint and a channel, takes a lock, and prints the results.
 * "cpg COUNT": sends COUNT messages once the group has three members, and prints what it receives. */

#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include <saAis.h>

#ifdef OPENAIS_080
#include <openais/cpg.h>
#define CS_DISPATCH_ALL CPG_DISPATCH_ALL
#else
#include <corosync/cpg.h>
#endif
#include <saCkpt.h>
#include <saEvt.h>
#include <saLck.h>

#define TIMEOUT 20000000000LL
#define VERSION (&(SaVersionT){'B', 1, 1})

static int members, received;
static uint32_t order;
static char payload[30000];

/* The last parameter is an int in openais 0.80, and a size_t later. */
static void delivered(cpg_handle_t handle, void *group, uint32_t node, uint32_t pid, void *data, int length) {
  (void)handle, (void)group, (void)pid;
  if (length != sizeof payload || memcmp(data, payload, sizeof payload) != 0) abort();
  order = order * 31 + node;
  if (++received % 30 == 0) printf("received %d order %u\n", received, order);
}

static void changed(cpg_handle_t handle, void *group, void *list, int count) {
  (void)handle, (void)group, (void)list;
  printf("members %d\n", members = count);
}

static int use_group(int count) {
  cpg_callbacks_t callbacks = {.cpg_deliver_fn = (void *)delivered, .cpg_confchg_fn = (void *)changed};
  struct cpg_name name = {.length = 5, .value = "mixed"};
  struct iovec message = {payload, sizeof payload};
  struct pollfd input = {.events = POLLIN};
  cpg_handle_t handle;
  for (size_t i = 0; i < sizeof payload; i++) payload[i] = i % 127;
  while (cpg_initialize(&handle, &callbacks) != 1) usleep(50000);
  while (cpg_join(handle, &name) != 1) usleep(50000);
  cpg_fd_get(handle, &input.fd);
  for (;;) {
    if (members == 3 && count > 0 && cpg_mcast_joined(handle, CPG_TYPE_AGREED, &message, 1) == 1) count--;
    if (poll(&input, 1, 10) > 0 && cpg_dispatch(handle, CS_DISPATCH_ALL) != 1) return 1;
  }
}

static int use_services(void) {
  SaNameT name = {.length = 5, .value = "mixed"};
  SaCkptCheckpointCreationAttributesT attributes = {SA_CKPT_WR_ALL_REPLICAS, 100, TIMEOUT, 1, 100, 10};
  SaUint64T ckpt, evt, lck, opened, lock;
  SaLckLockStatusT status = 0;
  if (saCkptInitialize(&ckpt, &(SaCkptCallbacksT){0}, VERSION) != SA_AIS_OK) return 1;
  if (saEvtInitialize(&evt, &(SaEvtCallbacksT){0}, VERSION) != SA_AIS_OK) return 1;
  if (saLckInitialize(&lck, &(SaLckCallbacksT){0}, VERSION) != SA_AIS_OK) return 1;
  int flags = SA_CKPT_CHECKPOINT_CREATE | SA_CKPT_CHECKPOINT_WRITE;
  printf("ckpt=%d ", saCkptCheckpointOpen(ckpt, &name, &attributes, flags, TIMEOUT, &opened));
  printf("evt=%d ", saEvtChannelOpen(evt, &name, SA_EVT_CHANNEL_CREATE | SA_EVT_CHANNEL_PUBLISHER, TIMEOUT, &opened));
  SaAisErrorT rc = saLckResourceOpen(lck, &name, SA_LCK_RESOURCE_CREATE, TIMEOUT, &opened);
  if (rc == SA_AIS_OK) rc = saLckResourceLock(opened, &lock, SA_LCK_EX_LOCK_MODE, 0, 0, TIMEOUT, &status);
  printf("lck=%d granted=%d\n", rc, status == SA_LCK_LOCK_GRANTED);
  return pause();
}

int main(int argc, char **argv) {
  setvbuf(stdout, NULL, _IOLBF, 0);
  return argc > 2 ? use_group(atoi(argv[2])) : use_services();
}
