/* Prints what libcorosync_common makes of each result of libqb. */
#include <stdio.h>

const char *cs_strerror(int code);
int qb_to_cs_error(int result);
int hdb_error_to_cs(int result);

int main(void)
{
	for (int result = -140; result < 3; result++) {
		int code = qb_to_cs_error(result);

		printf("%d: %d %d %s\n", result, code, hdb_error_to_cs(result), result < 0 ? cs_strerror(code) : "");
	}
	return 0;
}
