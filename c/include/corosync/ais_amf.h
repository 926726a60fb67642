/* The older name of saAmf.h. With -DSA_AMF_A01, it declares version A.01.01 instead. */
#ifdef SA_AMF_A01
#include "ais_amf_a01.h"
#else
#include "saAmf.h"
#endif
