/*-------------------------------------------------------------------------
 *
 * join.c
 *		A copy of the cluster's data becomes a member: both sides.
 *
 * The joiner shows its token to any member, which has the leader commit
 * MEMBER_ADD and answers with the member id and the replicated state.  The
 * joiner stores a promise, an empty Raft folder and then its identity, and
 * goes through a crash cycle: what a member owns must hold in every process.
 *
 * If a member has the joiner's name, MEMBER_REPLACE is committed instead
 * (core/election/replace.h).  The joiner is kept waiting while an obstacle to that is
 * likely to end, so that one call is usually enough.
 *
 * The peer is "host:port" of its raft_port; the SQL side finds that out.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/ipc.h"

#include "base/api_token.h"
#include "base/bootstrap.h"
#include "base/former_slots.h"
#include "cluster/membership/membership.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"
#include "core/election/membership.h"
#include "core/state/input.h"
#include "core/wire/join.h"
#include "core/state/level.h"
#include "core/election/replace.h"

#define JOIN_US				(15 * 1000 * 1000)
#define FOLLOW_US			(3 * 1000 * 1000)	/* for this member's own log
												 * to come to what the joiner
												 * knows */
#define FOLLOW_RETRY_US		(50 * 1000)

/* For a member to be declared absent.  The last proposal must end within JOIN_US. */
#define PLACE_US			(QDB_ABSENT_US + 1000 * 1000)

/* The joiner's side. */
static QdbChannel *channel = NULL;
static bool sent = false;
static int	join_slot = -1;
static int64 deadline_us;
static int	join_caller;		/* its process ID */
static int64 joined_us = 0;		/* a crash cycle follows */
static QdbTokenText token_shown;
static EVP_PKEY *join_key = NULL;
static uint64 incarnation;
static bool replace;
static QdbJoinSlot upstream_slot;

bool
qdb_join_pending(void)
{
	return channel != NULL || joined_us != 0;
}

QdbChannel *
qdb_join_channel(void)
{
	return channel;
}

static void
end_join(int sqlstate, const char *why, const char *hint)
{
	if (channel != NULL)
		qdb_channel_close(channel);
	channel = NULL;
	if (sqlstate != 0)
		qdb_refuse_request(join_slot, sqlstate, why, hint);
	memset(&token_shown, 0, sizeof(token_shown));
	EVP_PKEY_free(join_key);
	join_key = NULL;
}

void
qdb_start_join(int slot, const QdbRequest *request)
{
	char		peer[QDB_REQUEST_TEXT];
	char	   *token;
	char	   *port;

	strlcpy(peer, request->args.join.peer_and_token, sizeof(peer));
	token = strchr(peer, ' ');
	if (token != NULL)
		*token++ = '\0';
	port = strrchr(peer, ':');
	if (port != NULL)
		*port++ = '\0';
	if (token == NULL || port == NULL || atoi(port) <= 0 || atoi(port) > 65535 ||
		!qdb_parse_token(token, &token_shown))
	{
		qdb_refuse_request(slot, ERRCODE_INVALID_PARAMETER_VALUE, "invalid peer address or join token",
						   "Specify the peer as host:port, and the token as returned by quantadb_join_token().");
		return;
	}
	if (channel != NULL || joined_us != 0 || qdb_shared->joining)
	{
		qdb_refuse_request(slot, ERRCODE_OBJECT_IN_USE, "quantadb_join() is already in progress", NULL);
		return;
	}
	if (!pg_strong_random(&incarnation, sizeof(incarnation)))
		incarnation = 0;
	incarnation = qdb_joining_incarnation(incarnation);

	/*
	 * The handshake proves that we have this key: no other request to sign is
	 * needed.
	 */
	join_key = qdb_new_key();
	channel = join_key != NULL ? qdb_channel_join(peer, atoi(port), join_key, token_shown.ca_hash) : NULL;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->clone.phase = QDB_CLONE_NONE;
	SpinLockRelease(&qdb_shared->mutex);
	sent = false;
	join_slot = slot;
	join_caller = request->pid;
	replace = request->args.join.replace;
	upstream_slot = request->args.join.upstream_slot;
	deadline_us = qdb_co.now_us + JOIN_US;
	if (channel == NULL)
		end_join(ERRCODE_CONNECTION_FAILURE, "could not open a connection to the peer", NULL);
}

static void
send_join(void)
{
	QdbJoin		join = {.command_format = QDB_COMMAND_FORMAT,.state_format = QDB_STATE_FORMAT};
	uint8		buf[QDB_JOIN_MAX];
	uint32		length = sizeof(buf);

	join.token_id = token_shown.id;
	memcpy(join.secret, token_shown.secret, sizeof(join.secret));
	join.in_recovery = RecoveryInProgress();
	join.replace = replace;
	join.slot = upstream_slot;

	/*
	 * Servers of one machine image all have the same: only a standby is a
	 * copy.
	 */
	join.system_identifier = join.in_recovery ? GetSystemIdentifier() : 0;
	join.member.incarnation = incarnation;
	strlcpy(join.member.name, qdb_node_name, sizeof(join.member.name));
	strlcpy(join.member.host, qdb_advertise_host, sizeof(join.member.host));
	join.member.sql_port = (uint16) PostPortNumber;
	join.member.raft_port = (uint16) qdb_raft_port;
	join.member.replication_port = (uint16) qdb_replication_port;
	join.member.http_port = (uint16) qdb_http_port;
	join.member.priority = qdb_priority;
	qdb_member_limits(join.limits);
	for (int i = 0; qdb_adopts_limits() && i < QDB_NLIMITS; i++)
		join.limits[i] = PG_INT32_MAX;
	sent = qdb_join_encode(&join, buf, &length) && qdb_channel_send(channel, QDB_FRAME_JOIN, buf, length);
}

static bool
store_certificates(const QdbJoinResult *result, char *why, size_t why_size)
{
	X509	   *cert;
	X509	   *ca;
	uint8		hash[QDB_KEY_HASH_SIZE];
	bool		ok;

	if (qdb_plaintext() || qdb_company_certificates())
		return true;
	cert = qdb_certificate_from_pem(result->cert, strlen(result->cert));
	ca = qdb_certificate_from_pem(result->ca, strlen(result->ca));
	/* The authority has to be the one that the token names. */
	ok = cert != NULL && ca != NULL && X509_check_private_key(cert, join_key) == 1 &&
		X509_verify(cert, X509_get0_pubkey(ca)) == 1 && qdb_hash_certificate(ca, hash) &&
		qdb_same_bytes(hash, token_shown.ca_hash, sizeof(hash));
	if (!ok)
		strlcpy(why, "the certificate received from the peer does not match the join token", why_size);
	else
	{
		(void) unlink(QDB_CA_KEY);	/* of another cluster, perhaps */
		ok = qdb_store_certificate(QDB_CA_CERT, ca) && qdb_store_node(join_key, cert);
		if (!ok)
			strlcpy(why, qdb_keys_error(), why_size);
	}
	X509_free(cert);
	X509_free(ca);
	return ok;
}

/* Who this node will be.  The system identifier is the cluster's. */
static void
make_identity(uint64 member, const QdbState *state)
{
	struct stat st;
	QdbIdentity *self = &qdb_co.self;
	const QdbMember *listed = qdb_member_by_id(state, member);

	memset(self, 0, sizeof(*self));
	strlcpy(self->cluster_id, state->cluster_id, sizeof(self->cluster_id));
	strlcpy(self->name, qdb_node_name, sizeof(self->name));
	self->member = member;
	self->system_identifier = state->system_identifier;
	self->incarnation = incarnation;
	self->boot = 1;
	self->witness = listed != NULL && listed->witness;
	self->router = listed != NULL && listed->router;
	if (stat(DataDir, &st) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not stat directory \"%s\": %m", DataDir)));
	self->inode = st.st_ino;
}

/* The data is the cluster's already: a crash cycle, and it is a member. */
static void
join_as_copy(void)
{
	qdb_identity_store(&qdb_co.self);
	joined_us = qdb_now_us();
}

/*
 * A router member needs no data.  It becomes a member before the request is
 * answered, or its guest process would conclude that the join has failed.
 */
static void
join_as_router(void)
{
	join_as_copy();
	qdb_become_member();
}

/*
 * The promise before the identity: a member that boots has one.  Where the data is
 * another one's, it is cloned first (clone.c).
 */
static void
store_membership(const QdbJoinResult *result, const QdbState *state)
{
	uint64		member = result->member;
	char		why[QDB_REASON_SIZE] = "";
	const QdbMember *self = qdb_member_by_id(state, member);
	bool		copy = RecoveryInProgress() && state->system_identifier == GetSystemIdentifier() &&
	self != NULL && !self->witness;

	if (qdb_shared->removed && !copy)
	{
		end_join(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "this server was removed from another cluster and still has that cluster's data",
				 "Stop the server, empty its directory \"quantadb\", then start the server and join again.");
		return;
	}
	make_identity(member, state);
	if (!qdb_make_raft_directory(why, sizeof(why)) ||
		!store_certificates(result, why, sizeof(why)) ||
		!qdb_raft_prepare(QDB_RAFT_DIR, member, why, sizeof(why)) ||
		!qdb_promise_store(state->epoch_open ? 0 : state->epoch) ||
		(!copy && !qdb_co.self.router && !qdb_begin_joining(why, sizeof(why))))
	{
		end_join(ERRCODE_IO_ERROR, why[0] != '\0' ? why : "could not write the current election epoch to disk",
				 "Remove the new member with quantadb_remove() before you try again.");
		return;
	}
	qdb_keys_changed();
	if (copy)
		join_as_copy();
	else if (qdb_co.self.router)
		join_as_router();
	ereport(LOG, (errmsg("[cluster] joined cluster %s as member %llu", qdb_co.self.cluster_id,
						 (unsigned long long) member)));
	qdb_answer_request(join_slot, member, result->why);
	end_join(0, NULL, NULL);
}

static const char *
refusal_hint(QdbRefusalCode code)
{
	if (code == QDB_REFUSED_LOW_LIMIT)
		return "Increase the parameter on this server, and restart it.";
	if (code == QDB_REFUSED_CLUSTER_FULL)
		return psprintf("A cluster can have at most %d members, including witnesses and router members. Remove one with quantadb_remove().",
						QDB_MAX_MEMBERS);
	/* With quantadb.voters, the server makes its own tokens. */
	if (code == QDB_REFUSED_BAD_TOKEN && qdb_listed_voters()->n == 0)
		return "A join token can be used only once, and only until it expires. Create a new one with quantadb_join_token().";
	return NULL;
}

/* The channel has only OpenSSL's words for a failed handshake. */
static const char *
connection_hint(const char *error)
{
	if (strstr(error, "certificate") == NULL && strstr(error, "unknown ca") == NULL)
		return NULL;
	return "Check that the clocks of both servers agree, and check the server log of the member that was contacted.";
}

static void
take_result(const QdbFrame *frame)
{
	static QdbJoinResult result;
	QdbState   *state;

	if (!qdb_join_result_decode(frame->payload, frame->length, &result))
		end_join(ERRCODE_PROTOCOL_VIOLATION, "received a malformed response from the peer", NULL);
	else if (result.member == 0)
		end_join(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
				 result.why[0] != '\0' ? result.why : "received a malformed response from the peer",
				 refusal_hint(qdb_refusal_code(result.code, result.why)));
	else
	{
		state = palloc(sizeof(QdbState));
		if (!qdb_state_decode(result.state, result.state_length, state))
			end_join(ERRCODE_PROTOCOL_VIOLATION, "received a malformed response from the peer", NULL);
		else
			store_membership(&result, state);
	}
}

void
qdb_join_turn(void)
{
	QdbFrame	frame;

	if (joined_us != 0 && qdb_caller_has_answer(join_caller, joined_us))
	{
		qdb_become_member();
		qdb_effects.demote("joined");
		proc_exit(1);
	}
	if (channel == NULL)
		return;
	qdb_channel_drive(channel);
	if (qdb_channel_state(channel) == QDB_CHANNEL_UP && !sent)
		send_join();
	if (qdb_channel_receive(channel, &frame))
	{
		if (frame.type == QDB_FRAME_JOIN_RESULT)
			take_result(&frame);
		else
			end_join(ERRCODE_PROTOCOL_VIOLATION, "received an unexpected message type from the peer", NULL);
	}
	else if (qdb_channel_state(channel) == QDB_CHANNEL_FAILED)
	{
		char		why[QDB_REASON_SIZE];

		snprintf(why, sizeof(why), "the connection to the peer failed: %s", qdb_channel_error(channel));
		end_join(ERRCODE_CONNECTION_FAILURE, why, connection_hint(qdb_channel_error(channel)));
	}
	else if (qdb_co.now_us > deadline_us)
		end_join(ERRCODE_CONNECTION_FAILURE, "timed out waiting for a response from the peer", NULL);
}

/* ---- the member's side ---- */

/*
 * The joiner's certificate, for the key that it showed in the handshake, and
 * the authority's.  Only once MEMBER_ADD is applied: the token is used up then.
 */
static bool
issue_certificates(QdbJoinResult *result, const QdbStranger *stranger)
{
	const QdbPeerCert *peer = qdb_channel_peer(stranger->channel);
	const QdbMember *member = qdb_member_by_id(qdb_co.state, result->member);
	X509	   *ca;
	bool		ok;

	if (member == NULL || peer == NULL || qdb_company_certificates())
		return true;
	ca = qdb_load_certificate(QDB_CA_CERT);
	ok = memcmp(peer->key_hash, member->key_hash, QDB_KEY_HASH_SIZE) == 0 && ca != NULL &&
		qdb_sign_joiner(member, X509_get0_pubkey(peer->cert), result->cert, sizeof(result->cert)) > 0 &&
		qdb_certificate_to_pem(ca, result->ca, sizeof(result->ca)) > 0;
	if (!ok)
		ereport(LOG, (errmsg("[cluster] could not issue a certificate: %s", qdb_keys_error())));
	X509_free(ca);
	return ok;
}

static void
answer_joiner(QdbStranger *stranger, uint64 member, QdbRefusalCode code, const char *why)
{
	QdbJoinResult *result = palloc0(sizeof(QdbJoinResult));
	uint32		size = QDB_STATE_MAX_BYTES + sizeof(QdbJoinResult);
	uint8	   *state = palloc(QDB_STATE_MAX_BYTES);
	uint8	   *buf = palloc(size);

	stranger->vouched = false;
	result->member = member;
	result->code = code;
	strlcpy(result->why, why, sizeof(result->why));
	result->state = state;
	result->state_length = QDB_STATE_MAX_BYTES;
	if (!issue_certificates(result, stranger))
	{
		qdb_channel_close(stranger->channel);
		stranger->channel = NULL;
	}
	else
	{
		if (member == 0)
			result->state_length = 0;
		if ((member == 0 || qdb_state_encode(qdb_co.state, state, &result->state_length)) &&
			qdb_join_result_encode(result, buf, &size))
			(void) qdb_channel_send(stranger->channel, QDB_FRAME_JOIN_RESULT, buf, size);
	}
	pfree(buf);
	pfree(state);
	pfree(result);
}

/* True when the joiner is a member in this node's own state, and was answered. */
static bool
answer_added(QdbStranger *stranger)
{
	/* The incarnation is random: who names it is the one that was added. */
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		if (qdb_co.state->members[i].incarnation != stranger->incarnation)
			continue;
		stranger->added = false;
		qdb_expect_joiner(qdb_co.state->members[i].id);
		answer_joiner(stranger, qdb_co.state->members[i].id, QDB_REFUSED_NO_CODE,
					  qdb_note_former_slot(qdb_co.state->members[i].id, &stranger->slot) ? stranger->slot.name : "");
		return true;
	}
	return false;
}

/* For how long after the JOIN is a command that was refused with this result proposed again? */
static int64
patience_us(const QdbCommand *command, QdbResult result)
{
	if (command->type == QDB_CMD_MEMBER_REPLACE && qdb_replacement_may_follow(result))
		return PLACE_US;
	/* The Raft leader may remove an absent member to make room. */
	if (result == QDB_TOO_MANY && qdb_listed_voters()->n > 0)
		return PLACE_US;

	/*
	 * This member's log is behind the one that issued the token, or another
	 * joiner was first.
	 */
	return result == QDB_BAD_TOKEN || result == QDB_STALE ? FOLLOW_US : 0;
}

static bool
passes(QdbStranger *stranger, QdbResult result)
{
	if (qdb_co.now_us >= stranger->asked_us + patience_us(&stranger->command, result))
		return false;
	stranger->retry_us = qdb_co.now_us + FOLLOW_RETRY_US;
	return true;
}

static void
refuse_joiner(QdbStranger *stranger, QdbResult result)
{
	const QdbMember *old = qdb_member_by_id(qdb_co.state, qdb_replaced_member(&stranger->command));
	char		why[QDB_REASON_SIZE];

	if (old != NULL && result != QDB_BAD_TOKEN)
		qdb_explain_replacement(qdb_co.state, old, result, why);
	else
		strlcpy(why, qdb_result_text(result), sizeof(why));
	answer_joiner(stranger, 0, result == QDB_TOO_MANY ? QDB_REFUSED_CLUSTER_FULL :
				  result == QDB_BAD_TOKEN ? QDB_REFUSED_BAD_TOKEN : QDB_REFUSED_NO_CODE, why);
}

static void
add_done(uint64 number, uint64 serial, bool known, QdbResult result)
{
	QdbStranger *stranger = qdb_mesh_stranger((int) number, serial);

	if (stranger == NULL || answer_added(stranger))
		return;
	/* The leader has it; our own log follows in a moment. */
	if (known && (result == QDB_OK || result == QDB_UNCHANGED))
		stranger->added = true;
	else if (known && !passes(stranger, result))
		refuse_joiner(stranger, result);
	else if (!known)
		answer_joiner(stranger, 0, QDB_REFUSED_NO_CODE,
					  qdb_majority_is_reachable() ? "timed out waiting for the Raft leader" : QDB_NO_MAJORITY_FOR_JOIN);
}

/*
 * Choose between MEMBER_ADD and MEMBER_REPLACE.  Returns NULL, or why the
 * joiner cannot have its name.
 */
static const char *
claim_name(QdbStranger *stranger)
{
	static char why[QDB_REASON_SIZE];
	QdbCommand *command = &stranger->command;
	const QdbMember *same = qdb_member_typed(qdb_co.state, command->member.name);
	const QdbPeer *peer = same != NULL ? qdb_mesh_peer(same->id) : NULL;

	qdb_set_replaced_member(command, same != NULL ? same->id : 0);
	if (same == NULL)
		return NULL;
	if (!stranger->replace && !qdb_same_address(same, &command->member))
		snprintf(why, sizeof(why), "a member named \"%s\" already exists at another address; if it is permanently lost, %s",
				 same->name, qdb_listed_voters()->n > 0 ? "remove it with quantadb_remove(); otherwise set another quantadb.node_name" :
				 "call quantadb_join() with discard_local_data and replace => true");
	else if (same->id == qdb_co.self.member || (peer != NULL && peer->heard_us > stranger->asked_us))
		snprintf(why, sizeof(why), "a member named \"%s\" already exists and is running; "
				 "stop it, or set another quantadb.node_name", same->name);
	else
		return NULL;
	return why;
}

/* Reads a JOIN into the command; NULL when well-formed and acceptable. */
static const char *
judge_join(const QdbFrame *frame, QdbStranger *stranger)
{
	QdbCommand *command = &stranger->command;
	QdbJoin		join;
	bool		whole = qdb_join_decode(frame->payload, frame->length, &join);
	const char *too_old = qdb_why_too_old(qdb_co.state, qdb_joining_level(join.member.incarnation));

	if (join.command_format != QDB_COMMAND_FORMAT || join.state_format != QDB_STATE_FORMAT)
		return "the quantadb version of the joining server is not compatible with the cluster";
	command->token.id = join.token_id;
	command->member = join.member;
	if (!whole || !qdb_hash_secret(join.secret, command->token.secret_hash))
		return "malformed join request";
	if (too_old != NULL)
		return too_old;
	if (join.system_identifier == GetSystemIdentifier() && !join.in_recovery)
		return "the joining server is a copy of the cluster's data that was started without standby.signal; "
			"create that file and restart the server, or join a newly initialized server";
	stranger->replace = join.replace;
	stranger->slot = join.slot;
	memcpy(stranger->limits, join.limits, sizeof(stranger->limits));
	return claim_name(stranger);
}

/* A witness or router member replays no transactions.  Only the token shows that the joiner is one. */
static bool
limits_suffice(const QdbStranger *stranger, const QdbToken *token, char *why)
{
	int32		wanted[QDB_NLIMITS];

	qdb_wanted_limits(wanted);
	return token->role == QDB_ROLE_WITNESS || token->role == QDB_ROLE_ROUTER ||
		qdb_limits_suffice(stranger->limits, wanted, why);
}

/* Commits the command, or waits until this member's log has come so far. */
static void
try_join(QdbStranger *stranger)
{
	QdbCommand *command = &stranger->command;
	const QdbToken *token = qdb_find_token(qdb_co.state, &command->token, qdb_unix_us());
	char		too_low[QDB_REASON_SIZE];
	QdbRefusalCode code = QDB_REFUSED_NO_CODE;
	const char *why = NULL;

	stranger->retry_us = 0;

	/*
	 * Before anything is written to the Raft log: strangers must not make it
	 * grow.
	 */
	if (token == NULL)
	{
		if (passes(stranger, QDB_BAD_TOKEN))
			return;
		code = QDB_REFUSED_BAD_TOKEN;
		why = qdb_result_text(QDB_BAD_TOKEN);
	}
	else if (qdb_is_router_member())
		why = "the contacted member is a router member; join through a voter";
	else if (!qdb_can_sign())
		why = "the contacted member cannot issue certificates; join through a voter";
	else if (!limits_suffice(stranger, token, too_low))
	{
		code = QDB_REFUSED_LOW_LIMIT;
		why = too_low;
	}
	else
		why = claim_name(stranger);
	if (why != NULL)
	{
		answer_joiner(stranger, 0, code, why);
		return;
	}
	command->member.id = qdb_co.state->next_member_id;
	command->membership = qdb_co.state->membership;
	command->time_us = qdb_unix_us();
	stranger->vouched = true;
	if (!qdb_propose(command, add_done, qdb_mesh_stranger_number(stranger), stranger->serial))
		answer_joiner(stranger, 0, QDB_REFUSED_NO_CODE, "too many cluster commands are in progress");
}

void
qdb_receive_join(QdbStranger *stranger, const QdbFrame *frame)
{
	const QdbPeerCert *peer = qdb_channel_peer(stranger->channel);
	QdbCommand *command = &stranger->command;
	const char *why;

	memset(command, 0, sizeof(*command));
	stranger->joining = true;
	stranger->asked_us = qdb_co.now_us;
	why = judge_join(frame, stranger);
	if (why != NULL)
	{
		answer_joiner(stranger, 0, QDB_REFUSED_NO_CODE, why);
		return;
	}
	if (peer != NULL && !qdb_company_certificates())
		memcpy(command->member.key_hash, peer->key_hash, sizeof(peer->key_hash));
	stranger->incarnation = command->member.incarnation;
	strlcpy(command->node, command->member.name, sizeof(command->node));
	try_join(stranger);
}

void
qdb_stranger_turn(QdbStranger *stranger)
{
	if (stranger->added)
		(void) answer_added(stranger);
	else if (stranger->retry_us != 0 && qdb_co.now_us >= stranger->retry_us)
		try_join(stranger);
}
