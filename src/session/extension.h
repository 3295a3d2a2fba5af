/* extension.h - the protection of the extension's names */
#ifndef QDB_SESSION_EXTENSION_H
#define QDB_SESSION_EXTENSION_H

#include "catalog/objectaccess.h"

/* For the object access hook.  Raises an error if another role would take the extension's names away. */
extern void qdb_guard_extension(ObjectAccessType access, Oid class_id, Oid object_id);

/* roles.c, for the same hook.  Raises an error if a role would gain the rights of the extensions' roles by its name. */
extern void qdb_guard_roles(ObjectAccessType access, Oid class_id, Oid object_id);

#endif							/* QDB_SESSION_EXTENSION_H */
