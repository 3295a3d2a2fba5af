/*-------------------------------------------------------------------------
 *
 * entries.h
 *		One entry of the packed settings, which settings.c describes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_STATE_ENTRIES_H
#define QDB_ROUTER_BACKEND_STATE_ENTRIES_H

#include "router/backend/state/state.h"

#include "utils/guc.h"

typedef struct QdbEntry
{
	const char *name;
	const char *value;
	GucContext	context;
	Oid			role;
	GucSource	source;
	Oid			named;			/* the role that the value names, if known */
} QdbEntry;

/* Returns NULL after the last entry. */
extern QdbEntry *qdb_take_entry(QdbBytes *packed);

/*
 * Is this a custom setting that exists but has no default?  An empty default would be passed to its
 * library when that is loaded.
 */
extern bool qdb_is_only_named(const QdbEntry *entry);

/* Creates the placeholder of a custom setting, if it has none. */
extern void qdb_name_setting(const char *name);

/* For an entry that the session has set. */
extern void qdb_apply_entry(const QdbEntry *entry);

#endif							/* QDB_ROUTER_BACKEND_STATE_ENTRIES_H */
