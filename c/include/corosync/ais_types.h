/* The older name of saAis.h. */
#include "saAis.h"
