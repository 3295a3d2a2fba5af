/*-------------------------------------------------------------------------
 *
 * command_rights.c
 *		Give a replicated command the rights that it had in its home.
 *
 * A policy, a function or the command itself can refer to the session user, which in a
 * worker is a superuser.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/json.h"

#include "multimaster/rights.h"

/* Add to the fields of a JSON object. */
void
qdb_describe_rights(StringInfo object)
{
	appendStringInfo(object, ", \"superuser\": %s, \"bypassrls\": %s, \"session_user\": ",
					 superuser() ? "true" : "false", has_bypassrls_privilege(GetUserId()) ? "true" : "false");
	escape_json(object, GetUserNameFromId(GetSessionUserId(), false));
}

/* Entries of release 0.4.0 lack these fields. */
static const JsonbValue *
optional_field(JsonbContainer *entry, const char *name, enum jbvType type)
{
	const JsonbValue *value = getKeyJsonValueFromContainer(entry, name, strlen(name), NULL);

	return value != NULL && value->type == type ? value : NULL;
}

static void
check_attribute(JsonbContainer *entry, const char *attribute, bool here)
{
	const JsonbValue *there = optional_field(entry, attribute, jbvBool);

	if (here && there != NULL && !there->val.boolean)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("role \"%s\" has the attribute \"%s\" here, but not in the region that ran the command",
						GetUserNameFromId(GetUserId(), false), attribute)));
}

/* This reads no catalog, so it can run while an error is being handled. */
void
qdb_set_session_user(const QdbSessionUser *session)
{
	Oid			user;
	int			context;

	GetUserIdAndSecContext(&user, &context);
	SetUserIdAndSecContext(user, 0);
	SetSessionAuthorization(session->login, session->login_is_superuser);
	SetCurrentRoleId(session->role, session->role_is_superuser);
	SetUserIdAndSecContext(user, context);
}

/*
 * The caller has become the command's role.  It must pass the result to qdb_set_session_user(),
 * even after an error.  If the login does not exist here, that role takes its place.
 */
QdbSessionUser
qdb_adopt_rights(JsonbContainer *entry)
{
	const JsonbValue *name = optional_field(entry, "session_user", jbvString);
	Oid			login = name != NULL ? get_role_oid(pnstrdup(name->val.string.val, name->val.string.len), true) : 0;
	QdbSessionUser ours = {
		GetSessionUserId(), superuser_arg(GetSessionUserId()), GetCurrentRoleId(), superuser_arg(GetOuterUserId())
	};

	check_attribute(entry, "superuser", superuser());
	check_attribute(entry, "bypassrls", has_bypassrls_privilege(GetUserId()));

	/*
	 * Another role's code can have left a temporary type here, which would
	 * hide one that the command names.
	 */
	if (MyBackendType == B_BG_WORKER)
		ResetTempTableNamespace();
	if (!OidIsValid(login))
		login = GetUserId();
	qdb_set_session_user(&(QdbSessionUser) {login, superuser_arg(login), GetUserId(), superuser()});
	return ours;
}
