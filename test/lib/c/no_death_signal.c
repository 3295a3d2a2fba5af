/*
 * no_death_signal.c
 *		For LD_PRELOAD: no process gets a signal when its parent dies, as if that signal were late.
 */
#define _GNU_SOURCE
#include <linux/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int
prctl(int option, unsigned long a, unsigned long b, unsigned long c, unsigned long d)
{
	return option == PR_SET_PDEATHSIG ? 0 : (int) syscall(SYS_prctl, option, a, b, c, d);
}
