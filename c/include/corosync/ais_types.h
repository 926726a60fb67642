/* The older name of saAis.h. With -DSA_AMF_A01, it also has the types of AMF A.01.01, as it had then. */
#include "saAis.h"
#ifdef SA_AMF_A01
#include "ais_amf_a01.h"
#endif
