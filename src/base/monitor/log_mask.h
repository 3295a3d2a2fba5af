/*-------------------------------------------------------------------------
 *
 * log_mask.h
 *		Keep tokens and the webhooks' secret out of the server log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_LOG_MASK_H
#define QDB_BASE_LOG_MASK_H

/* In the postmaster. */
extern void qdb_install_log_mask(void);

#endif							/* QDB_BASE_LOG_MASK_H */
