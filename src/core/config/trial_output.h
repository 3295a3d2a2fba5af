/*-------------------------------------------------------------------------
 *
 * trial_output.h
 *		Interpret what the server of a trial start (config/trial.h) has printed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_TRIAL_OUTPUT_H
#define QDB_CORE_CONFIG_TRIAL_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>

/* The last line if all steps have succeeded. */
#define QDB_TRIAL_PASSED	"quantadb: the trial has passed\n"

/*
 * Copies the message that explains a failure, without its severity.  That is
 * the first one, because the server logs the details of a bad file before its
 * general error.  Returns false if the output has none.
 */
extern bool qdb_find_trial_error(const char *output, char *why, size_t size);

/*
 * A proposal has failed its trial for the reason "with".  Is it to blame, if the
 * files fail for the reason "without" (NULL if they do not)?  A mistake that is
 * in the files already must block neither other changes nor its own repair.
 */
extern bool qdb_blames_proposal(const char *with, const char *without, bool is_reset);

#endif							/* QDB_CORE_CONFIG_TRIAL_OUTPUT_H */
