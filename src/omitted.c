/*-------------------------------------------------------------------------
 *
 * omitted.c
 *		What replaces a feature that "make WITHOUT=..." leaves out.
 *
 * These entries are weak symbols, so the linker takes a feature's own if there is one.  The settings remain, because
 * the members of a cluster share them.  scripts/omitted.sh writes the replacements of the SQL functions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/guc.h"

#include "cluster/part.h"
#include "core/shards/shard_check.h"
#include "multimaster/peers.h"
#include "sleep/sleep.h"

#define REPLACE(name)	__attribute__((weak)) const QdbFeature qdb_##name##_feature

/* Citus could lose part of a transaction in a failover.  A trial start comes here too. */
static void
refuse_citus(void)
{
	if (GetConfigOption(QDB_CITUS_VERSION, true, false) != NULL)
		ereport(FATAL,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot run with Citus: QuantaDB was built without \"shards\""),
				 errhint("Install a build that has this feature, or remove citus from shared_preload_libraries.")));
}

static void
warn_of_sleep_settings(void)
{
	if (qdb_is_router_member() && (qdb_sleep_after_ms != 0 || qdb_wake_command[0] != '\0'))
		ereport(WARNING,
				(errmsg("[cluster] cannot stop or wake the cluster: QuantaDB was built without \"sleep\""),
				 errhint("If the cluster is asleep, start its servers yourself.")));
}

static void
after_reload(bool files_are_valid)
{
	warn_of_sleep_settings();
}

/* This member cannot refuse logins during a stop, so the router member must not begin one. */
static void
object_to_sleep(QdbPeer *peer, const QdbFrame *frame)
{
	QdbSleepMessage message;
	uint8		buf[QDB_PEER_MAX_BYTES];
	uint32		length = sizeof(buf);

	if (!qdb_sleep_message_decode(frame->payload, frame->length, &message) || message.is_report)
		return;
	message.is_report = true;
	message.idleness = QDB_NOT_IDLE;
	strlcpy(message.why, "it was built without sleep", sizeof(message.why));
	if (qdb_sleep_message_encode(&message, buf, &length))
		(void) qdb_mesh_send(peer->member, QDB_FRAME_SLEEP, buf, length);
}

static const QdbCoordinatorPart sleep_part = {
	.after_raft_opens = warn_of_sleep_settings,
	.reloaded = after_reload,
	.frames = {[QDB_FRAME_SLEEP] = object_to_sleep},
};

/* The triggers of a shared table and the event triggers of its database call SQL functions, which refuse. */
REPLACE(multimaster) = {.define_settings = qdb_define_multimaster_settings};
REPLACE(shards) = {.define_settings = refuse_citus};
REPLACE(sleep) = {.define_settings = qdb_define_sleep_settings,.coordinator = &sleep_part};

/* base/epoch_record.c refuses its WAL, and the handler its tables. */
REPLACE(tableam) = {0};
