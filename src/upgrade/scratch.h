/*-------------------------------------------------------------------------
 *
 * scratch.h
 *		Guard the recovery of the scratch copy that a major upgrade works on.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_UPGRADE_SCRATCH_H
#define QDB_UPGRADE_SCRATCH_H

extern void qdb_guard_scratch_recovery(void);

#endif							/* QDB_UPGRADE_SCRATCH_H */
