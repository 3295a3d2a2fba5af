/*-------------------------------------------------------------------------
 *
 * state.h
 *		Session state that PostgreSQL keeps private.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SESSION_STATE_H
#define QDB_SERVER_SESSION_STATE_H

#include "server/server.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

/* The "extra" data of the parameters role and session_authorization begins with the OID of the role. */
static inline Oid
qdb_role_of_extra(const void *extra)
{
	return extra != NULL ? *(const Oid *) extra : InvalidOid;
}

/* The role that RESET ROLE returns to, or InvalidOid if that is "none". */
extern Oid	qdb_default_role(void);

/* The names of the session's prepared statements. */
extern List *qdb_list_prepared_names(void);

extern bool qdb_has_sequence_values(void);

/* The OIDs of the sequences for which currval() has a value. */
extern List *qdb_list_drawn_sequences(void);

/* Could currval() have failed for this sequence, and would it fail again? */
extern bool qdb_may_have_missed_value(Oid sequence);

/* Acts as if nextval() had returned the value.  If the sequence is gone, discards all values and returns false. */
extern bool qdb_set_current_value(Oid sequence, int64 value);

/* Appends the current and cached values of all sequences. */
extern void qdb_pack_sequence_values(StringInfo packed);

/* Appends those of the earlier packed values whose sequences have no value now. */
extern void qdb_add_earlier_values(StringInfo packed, const uint8 *earlier, uint32 length);

/* Would nextval() use any of these packed values? */
extern bool qdb_has_cached_values(const uint8 *packed, uint32 length);

/*
 * These two must be called in a transaction, and lock sequences.  The first returns the sequence of lastval(),
 * and raises the same error if there is none.  The second keeps what nextval() has returned in this backend.
 */
extern Oid	qdb_last_sequence(void);
extern void qdb_unpack_sequence_values(const uint8 *packed, uint32 length, Oid last, bool keeps_cache);

#endif							/* QDB_SERVER_SESSION_STATE_H */
