#ifndef CKPT_ITERATION_H
#define CKPT_ITERATION_H

#include <stdint.h>

/* Frees the iterations that end with this handle of a session, a checkpoint or an iteration. */
void end_iterations(uint64_t handle);

#endif
