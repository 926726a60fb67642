/* libcorosync_common, in the folder of the standard names. Bindings for corosync 2 and 3 load it before any other
 * library. The distribution's libraries may get this one too, so the codes are those of C corosync. */
#define cs_strerror name_of_code
#include <corosync/corotypes.h>
#undef cs_strerror

const char *cs_strerror(cs_error_t code)
{
	return name_of_code(code);
}

/* Converts a result of libqb: a count, or a negated value of errno. */
cs_error_t qb_to_cs_error(int result)
{
	static const struct {
		int error;
		cs_error_t code;
	} codes[] = {
		{ E2BIG, CS_ERR_TOO_BIG },
		{ EACCES, CS_ERR_ACCESS },
		{ EAGAIN, CS_ERR_TRY_AGAIN },
#ifdef EBADE
		{ EBADE, CS_ERR_FAILED_OPERATION },
#endif
		{ EBADF, CS_ERR_BAD_HANDLE },
		{ EBADMSG, CS_ERR_MESSAGE_ERROR },
		{ EBUSY, CS_ERR_BUSY },
		{ EEXIST, CS_ERR_EXIST },
		{ EINTR, CS_ERR_INTERRUPT },
		{ EINVAL, CS_ERR_INVALID_PARAM },
		{ EMSGSIZE, CS_ERR_TOO_BIG },
		{ ENOBUFS, CS_ERR_TRY_AGAIN },
		{ ENODEV, CS_ERR_NOT_EXIST },
		{ ENOENT, CS_ERR_NOT_EXIST },
		{ ENOMEM, CS_ERR_NO_MEMORY },
		{ ENOMSG, CS_ERR_TRY_AGAIN },
		{ ENOSPC, CS_ERR_NO_SPACE },
		{ ENOSYS, CS_ERR_NOT_SUPPORTED },
		{ ENOTSUP, CS_ERR_NOT_SUPPORTED },
		{ EOVERFLOW, CS_ERR_NAME_TOO_LONG },
#ifdef ETIME
		{ ETIME, CS_ERR_TIMEOUT },
#endif
		{ ETIMEDOUT, CS_ERR_TRY_AGAIN },
	};

	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
		if (result == -codes[i].error)
			return codes[i].code;
	return result >= 0 ? CS_OK : CS_ERR_LIBRARY;
}

/* Converts a result of libqb's handle database: 0, or a negated value of errno. */
cs_error_t hdb_error_to_cs(int result)
{
	switch (result) {
	case 0:
	case -EACCES:
	case -EBADF:
	case -ENOMEM:
		return qb_to_cs_error(result);
	case -EMFILE:
		return CS_ERR_NO_RESOURCES;
	default:
		return CS_ERR_LIBRARY;
	}
}
