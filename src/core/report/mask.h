/*-------------------------------------------------------------------------
 *
 * mask.h
 *		Overwrite the secrets in a text that goes to the server log.
 *
 * No function changes the length of the text.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_MASK_H
#define QDB_CORE_MASK_H

#include <stdbool.h>

/* A quick test.  If it is false, qdb_mask_secrets() would change nothing. */
extern bool qdb_may_have_secrets(const char *text);

/* Masks tokens except for their IDs, and a call that sets the webhooks or their secret.  Returns true if it did. */
extern bool qdb_mask_secrets(char *text);

/* Does the statement set the webhooks or their secret?  The setting's name can be in parameters, which can be NULL. */
extern bool qdb_sets_webhooks(const char *statement, const char *parameters);

/* Masks the values in a list such as "$1 = 'a', $2 = 'b'". */
extern void qdb_mask_parameters(char *text);

/* Masks the part of a statement that a parser's message quotes. */
extern void qdb_mask_quotation(char *message);

#endif							/* QDB_CORE_MASK_H */
