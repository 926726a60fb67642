/* The older name of saAmf.h. */
#include "saAmf.h"
