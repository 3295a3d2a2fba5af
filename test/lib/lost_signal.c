/*
 * lost_signal.c
 *		For LD_PRELOAD: the postmaster does not hear from startup that sessions may come (postgres.md 85).
 */
#include "postgres.h"

#include <dlfcn.h>
#include <signal.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/pmsignal.h"

/* Programs that start the server have neither. */
#pragma weak MyBackendType
#pragma weak CheckPostmasterSignal

PGDLLEXPORT int
kill(pid_t pid, int signo)
{
	static const char lost[] = "the signal is lost\n";

	if (&MyBackendType != NULL && MyBackendType == B_STARTUP && CheckPostmasterSignal(PMSIGNAL_BEGIN_HOT_STANDBY))
		(void) !write(STDERR_FILENO, lost, sizeof(lost) - 1);
	return ((int (*) (pid_t, int)) dlsym(RTLD_NEXT, "kill")) (pid, signo);
}
