/*-------------------------------------------------------------------------
 *
 * typed_command.h
 *		Give the values of a command their own names.
 *
 * All commands have the encoding of QdbCommand, so a newer command carries its
 * values in fields that were named for other purposes.  It lists them once, as
 * FIELD(name, field of QdbCommand).  From that list, QDB_TYPED_COMMAND defines
 * a struct with those names and two functions:
 *
 *		QdbCommand pack(const Struct *args);		other fields are zero
 *		Struct unpack(const QdbCommand *command);
 *
 * Each member has the type of the field that carries it, so nothing is cut off
 * before the apply function has validated it.  The lists are part of the
 * on-disk format.  time_us, and node and text for the journal, mean the same in
 * all commands and need not be listed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STATE_TYPED_COMMAND_H
#define QDB_CORE_STATE_TYPED_COMMAND_H

#include <string.h>

#include "core/state/state.h"

#define QDB_DECLARE_FIELD(name, carrier)	__typeof__(((QdbCommand *) 0)->carrier) name;
#define QDB_PACK_FIELD(name, carrier)		memcpy(&command.carrier, &args->name, sizeof(args->name));
#define QDB_UNPACK_FIELD(name, carrier)		memcpy(&args.name, &command->carrier, sizeof(args.name));

#define QDB_TYPED_COMMAND(Struct, command_type, FIELDS, pack, unpack) \
	typedef struct Struct Struct; \
	struct Struct { FIELDS(QDB_DECLARE_FIELD) }; \
	static inline QdbCommand \
	pack(const Struct *args) \
	{ \
		QdbCommand	command = {.type = command_type}; \
		FIELDS(QDB_PACK_FIELD) \
		return command; \
	} \
	static inline Struct \
	unpack(const QdbCommand *command) \
	{ \
		Struct		args; \
		FIELDS(QDB_UNPACK_FIELD) \
		return args; \
	} \
	extern int no_such_variable

#endif							/* QDB_CORE_STATE_TYPED_COMMAND_H */
