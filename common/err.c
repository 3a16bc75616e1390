/*
 * err.c - error codes in a person's words.  Owns nothing; changes no state.
 */
#include "common/err.h"

#include <errno.h>
#include <string.h>

const char *
po_strerror(int err)
{
	switch ((enum po_err)err) {
	case PO_OK:
		return "no error";
	case PO_ENOMEM:
		return "out of memory, or over a size limit";
	case PO_EINVAL:
		return "malformed";
	case PO_ERANGE:
		return "out of range";
	case PO_EIO:
		return "system call failed";
	case PO_EAGAIN:
		return "not ready yet";
	case PO_EOF:
		return "closed by the other side";
	case PO_ENOENT:
		return "not found";
	case PO_EEXIST:
		return "already exists";
	case PO_EPERM:
		return "not allowed now";
	case PO_EBUSY:
		return "locked by another process";
	case PO_EVERSION:
		return "version mismatch";
	case PO_ECORRUPT:
		return "corrupt compressed data";
	}
	return "unknown error";
}

const char *
po_strerrno(int err)
{
	return err == PO_EIO && errno != 0 ? strerror(errno) :
	    po_strerror(err);
}
