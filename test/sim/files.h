/* files.h - the system calls that files.c replaces (redirect.h) */
#ifndef QDB_SIM_FILES_H
#define QDB_SIM_FILES_H

#include <stdbool.h>
#include <sys/types.h>

extern int	sim_access(const char *path);
extern int	sim_open(const char *path);
extern ssize_t sim_read(void *buf, size_t size);
extern int	sim_close(int fd);
extern int	sim_unlink(const char *path);
extern int	sim_mkdir(const char *path);
extern int	sim_rename(const char *from, const char *to, bool exchange);

#endif							/* QDB_SIM_FILES_H */
