/*-------------------------------------------------------------------------
 *
 * peers.c
 *		Targets for what members say to each other, apart from Raft's messages, and
 *		for what operators set for all of them.
 *
 * These formats are strict: what a decoder takes, its encoder writes again,
 * byte for byte.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "core/bootstrap/bootstrap_message.h"
#include "core/config/cluster_config.h"
#include "core/router/feed.h"
#include "core/config/hba_text.h"
#include "core/wire/peer.h"
#include "core/router/route.h"
#include "core/compare/message.h"
#include "core/state/state.h"
#include "core/repair/page_message.h"
#include "core/unlogged/parcel.h"
#include "core/warm/hot_pages.h"
#include "core/wire/transfer.h"
#include "fuzz.h"
#include "wal/messages.h"

void
peers(const uint8_t *data, size_t size)
{
	ROUND_TRIP(peer_hello, QdbHello);
	ROUND_TRIP(goodbye, QdbGoodbye);
	ROUND_TRIP(removed, QdbRemoved);
}

void
heartbeats(const uint8_t *data, size_t size)
{
	QdbHeartbeat beat;

	ROUND_TRIP(heartbeat, QdbHeartbeat);
	(void) qdb_heartbeat_decode(data, (uint32_t) size, &beat);
	REQUIRE(beat.ncaught_up <= QDB_MAX_MEMBERS);
	REQUIRE(memchr(beat.state, 0, sizeof(beat.state)) && memchr(beat.why_not, 0, sizeof(beat.why_not)) &&
			memchr(beat.step, 0, sizeof(beat.step)));
}

void
notes(const uint8_t *data, size_t size)
{
	QdbBytes	error = {data, (uint32_t) size};

	if (size <= 64 * 1024)
		ROUND_TRIP(note, QdbNote);
	REQUIRE(strlen(qdb_error_field(error, 'C')) <= size);
}

/* An edit that changes only the header must keep every other entry. */
static void
check_config_text(const char *text)
{
	static QdbState state;
	static char edited[QDB_CONFIG_MAX_BYTES];
	const char *copy = edited;
	QdbConfigEntry entry;
	QdbConfigEntry again;

	if (!qdb_edit_config(&state, text, NULL, NULL, edited))
		return;
	REQUIRE(qdb_next_entry(&copy, &again) && strcmp(again.name, QDB_HEADER_ENTRY) == 0);
	while (qdb_next_entry(&text, &entry))
	{
		if (strcmp(entry.name, QDB_HEADER_ENTRY) == 0)
			continue;
		REQUIRE(qdb_next_entry(&copy, &again));
		REQUIRE(strcmp(entry.name, again.name) == 0 && entry.version == again.version && strcmp(entry.value, again.value) == 0);
		REQUIRE(!qdb_is_parameter_entry(&entry) || strpbrk(entry.name, " '=#\\\r") == NULL);
	}
	REQUIRE(*copy == '\0');
}

/* The buffers have the sizes that the callers allocate. */
static void
check_hba_text(const char *text)
{
	char	   *own = malloc(strlen(text) + 2);
	char	   *shared = malloc(strlen(text) + 2);

	REQUIRE(own != NULL && shared != NULL);
	if (qdb_split_hba(text, own, shared) == 0)
		REQUIRE(!qdb_has_host_rule(own) && qdb_has_host_rule(shared) == qdb_has_host_rule(text));
	free(own);
	free(shared);
}

void
configs(const uint8_t *data, size_t size)
{
	QdbConfigMessage message;
	char		names[QDB_REASON_SIZE];
	char	   *text;

	ROUND_TRIP(config_message, QdbConfigMessage);
	if (!qdb_config_message_decode(data, (uint32_t) size, &message))
		return;
	text = strndup(message.length > 0 ? (const char *) message.text : "", message.length);
	REQUIRE(text != NULL);
	check_config_text(text);
	check_hba_text(text);
	(void) qdb_config_differences(text, "work_mem\t-\t1\n", names, sizeof(names));
	free(text);
}

void
reads(const uint8_t *data, size_t size)
{
	ROUND_TRIP(read_request, QdbRead);
	ROUND_TRIP(read_answer, QdbRead);
}

void
proposals(const uint8_t *data, size_t size)
{
	static QdbCommand command;
	QdbProposal proposal;

	ROUND_TRIP(proposal_result, QdbProposalResult);
	if (size > UINT32_MAX || !qdb_proposal_decode(data, (uint32_t) size, &proposal))
		return;
	REQUIRE(proposal.length > 0 && proposal.length <= QDB_COMMAND_MAX_BYTES);
	REQUIRE(proposal.command + proposal.length == data + size);
	(void) qdb_command_decode(proposal.command, proposal.length, &command);
	ROUND_TRIP(proposal, QdbProposal);
}

void
handshakes(const uint8_t *data, size_t size)
{
	ROUND_TRIP(hello, QdbStreamHello);
	ROUND_TRIP(welcome, QdbStreamWelcome);
	ROUND_TRIP(refusal, QdbStreamRefusal);
	ROUND_TRIP(files_hello, QdbFilesHello);
	ROUND_TRIP(files_welcome, QdbFilesWelcome);
	if (size <= 64 * 1024)
		ROUND_TRIP(history, QdbHistoryFile);
}

static void
make_state(QdbState *state)
{
	QdbCommand	command = {.type = QDB_CMD_INIT,.time_us = 1};

	strcpy(command.text, "test");
	strcpy(command.value, "11111111-2222-3333-4444-555555555555");
	strcpy(command.member.name, "n1");
	command.member.id = command.grant.holder = command.grant.epoch = 1;
	command.grant.timeline = 1;
	qdb_state_init(state);
	REQUIRE(qdb_state_apply(state, &command) == QDB_OK);
}

static void
walk_urls(const char *list, bool checked)
{
	char		url[QDB_VALUE_SIZE];
	int			n = 0;

	while (qdb_next_webhook(&list, url))
	{
		size_t		length;
		const char *host = qdb_url_host(url, &length);

		REQUIRE(host >= url && host + length <= url + strlen(url));
		REQUIRE(memchr(host, '@', length) == NULL || strchr(url, '@') < host);
		n++;
	}
	REQUIRE(!checked || (n <= QDB_MAX_WEBHOOKS && *list == '\0'));
}

/* The first byte chooses the setting; then its value, and what replaces that where a 0 parts them. */
void
settings(const uint8_t *data, size_t size)
{
	static const char *const known[] = {"webhooks", "webhook_secret", "lease_duration", "failover_timeout", "open_timeout",
	"min_failover_interval", "auto_failover", "durability", "max_lag_on_failover", "no_such"};
	static QdbState fresh;
	static QdbState state;
	static QdbState decoded;
	static uint8_t buf[QDB_STATE_MAX_BYTES];
	QdbCommand	command = {.type = QDB_CMD_SETTING,.time_us = 2};
	size_t		length = sizeof(buf);
	bool		changed = false;

	if (fresh.nmembers == 0)
		make_state(&fresh);
	if (size == 0)
		return;
	state = fresh;
	strcpy(command.node, known[data[0] % (sizeof(known) / sizeof(known[0]))]);
	data++, size--;
	for (int i = 0; i < 2 && size > 0; i++)
	{
		size_t		len = strnlen((const char *) data, size);

		memset(command.value, 0, sizeof(command.value));
		memcpy(command.value, data, len < sizeof(command.value) ? len : sizeof(command.value) - 1);
		walk_urls(command.value, false);	/* as if a snapshot had brought it */
		if (qdb_state_apply(&state, &command) == QDB_OK)
		{
			walk_urls(state.settings.webhooks, true);
			changed = true;
		}
		len = len < size ? len + 1 : len;
		data += len;
		size -= len;
	}
	if (!changed)
		return;

	/* Once an input: a whole state takes a hundred times what a setting does. */
	REQUIRE(qdb_state_encode(&state, buf, &length) && qdb_state_decode(buf, length, &decoded));
	REQUIRE(strcmp(decoded.settings.webhooks, state.settings.webhooks) == 0 &&
			strcmp(decoded.settings.webhook_secret, state.settings.webhook_secret) == 0 &&
			decoded.settings.max_lag_bytes == state.settings.max_lag_bytes &&
			decoded.settings.lease_ms == state.settings.lease_ms &&
			decoded.settings.failover_ms == state.settings.failover_ms &&
			decoded.settings.open_ms == state.settings.open_ms &&
			decoded.settings.min_failover_ms == state.settings.min_failover_ms &&
			decoded.settings.auto_failover == state.settings.auto_failover &&
			decoded.settings.async == state.settings.async);
}

void
names(const uint8_t *data, size_t size)
{
	QdbCertName name = {.member = 0};
	char		again[QDB_CERT_URI_SIZE];

	if (!qdb_cert_uri_parse(data, size, &name))
		return;
	REQUIRE(name.member != 0 && name.cluster_id[0] != '\0');
	qdb_cert_uri_format(&name, again, sizeof(again));
	REQUIRE(strlen(again) == size && memcmp(again, data, size) == 0);
}

#define qdb_bootstrap_request_encode	qdb_encode_bootstrap_request
#define qdb_bootstrap_request_decode	qdb_decode_bootstrap_request
#define qdb_bootstrap_answer_encode		qdb_encode_bootstrap_answer
#define qdb_bootstrap_answer_decode		qdb_decode_bootstrap_answer

void
bootstrap(const uint8_t *data, size_t size)
{
	ROUND_TRIP(bootstrap_request, QdbBootstrapRequest);
	ROUND_TRIP(bootstrap_answer, QdbBootstrapAnswer);
}

void
comparisons(const uint8_t *data, size_t size)
{
	ROUND_TRIP(compare, QdbCompareMessage);
}

void
hot_pages(const uint8_t *data, size_t size)
{
	ROUND_TRIP(hot_pages, QdbHotPages);
}

void
parcels(const uint8_t *data, size_t size)
{
	QdbParcel	parcel;

	ROUND_TRIP(parcel_message, QdbParcelMessage);
	if (qdb_parcel_decode(data, size, &parcel, NULL))
	{
		QdbParcelFile *files = calloc(parcel.nfiles + 1, sizeof(QdbParcelFile));
		uint8_t    *again = malloc(size);

		if (!qdb_parcel_decode(data, size, &parcel, files) || !qdb_parcel_encode(&parcel, files, again) ||
			memcmp(data, again, size) != 0)
			abort();
		free(files);
		free(again);
	}
}

void
page_messages(const uint8_t *data, size_t size)
{
	ROUND_TRIP(page_message, QdbPageMessage);
}

/* For decoders that skip the fields of later versions: the encoder writes what comes before them. */
#define SAME_PREFIX(what, type) \
	do { \
		static type value; \
		static uint8_t again[QDB_FEED_MAX_BYTES]; \
		uint32_t	n = sizeof(again); \
		if (qdb_##what##_decode(data, (uint32_t) size, &value)) \
		{ \
			REQUIRE(qdb_##what##_encode(&value, again, &n)); \
			REQUIRE(n <= size && memcmp(again, data, n) == 0); \
		} \
	} while (0)

void
feeds(const uint8_t *data, size_t size)
{
	SAME_PREFIX(feed_request, QdbFeedRequest);
	SAME_PREFIX(feed_position, QdbFeedPosition);
	SAME_PREFIX(feed_hold, QdbFeedHold);
	SAME_PREFIX(feed_floor, QdbReadFloor);
	SAME_PREFIX(feed_marks, QdbFeedMarks);
	SAME_PREFIX(feed_dismissal, QdbDismissal);
	SAME_PREFIX(feed_report, QdbFeedReport);
	SAME_PREFIX(feed_view, QdbFeedView);
}

#ifdef REPLAY

static void
write_mesh_seeds(const char *dir, uint8_t *command, size_t length)
{
	static uint8_t buf[QDB_COMMAND_MAX_BYTES + 16];
	QdbHello hello = {.member = 2,.name = "n2",.incarnation = 77,.boot = 3,.system_identifier = 42,
	.host = "192.0.2.2",.raft_port = 7432};
	QdbGoodbye	goodbye = {.incarnation = 77,.boot = 3,.reason = 2};
	QdbRemoved	removed = {.member = 2,.incarnation = 77};
	QdbHeartbeat beat = {.flags = QDB_BEAT_ABLE | QDB_BEAT_LEASE_REQUEST,.wal_end = 0x3000000,.state = "primary",
		.primary_age_us = QDB_BEAT_NEVER,.promised = 4,.lease_epoch = 4,.lease_sent = 1234567,
	.limits = {100, 8, 10, 0, 64},.ncaught_up = 2,.caught_up = {3, 4}};
	QdbHeartbeat clone = {.state = "standby",.why_not = "it is being cloned",.step = "clone",.done = 1024,.total = 4096};
	QdbRead		read = {.ticket = 9,.epoch = 4,.ok = true,.lsn = 0x3000148};
	QdbProposal proposal = {.id = 5,.command = command,.length = (uint32_t) length};
	QdbProposalResult result = {.id = 5,.status = 0,.result = QDB_OK,.applied = 12};

	strcpy(hello.cluster_id, "11111111-2222-3333-4444-555555555555");
	SEED("peers", "hello", peer_hello, &hello);
	SEED("peers", "goodbye", goodbye, &goodbye);
	SEED("peers", "removed", removed, &removed);
	SEED("heartbeats", "primary", heartbeat, &beat);
	SEED("heartbeats", "clone", heartbeat, &clone);
	SEED("reads", "request", read_request, &read);
	SEED("reads", "answer", read_answer, &read);
	SEED("proposals", "proposal", proposal, &proposal);
	SEED("proposals", "result", proposal_result, &result);
}

static void
write_stream_seeds(const char *dir)
{
	static uint8_t buf[1024];
	QdbStreamHello hello = {.version = QDB_STREAM_VERSION,.member = 2,.incarnation = 77,.epoch = 4,.replay_timeline = 3};
	QdbStreamWelcome welcome = {.system_identifier = 42,.epoch = 4,.timeline = 3,.flush = 0x3000000,.connection = 1};
	QdbStreamRefusal refusal = {.retry = true,.text = "not the primary"};
	QdbFilesHello files = {.version = QDB_TRANSFER_VERSION,.purpose = QDB_FILES_CLONE,.member = 2,.epoch = 4};
	QdbFilesWelcome fit = {.system_identifier = 42,.block_size = 8192,.wal_segment_size = 1 << 24};
	QdbHistoryFile	history = {.name = "00000003.history",.content = (const uint8_t *) "1\t0/3000000\tx\n",
	.length = 14,.file_size = 14};
	static const uint8_t messages[] = {3, 0, 0, 0, 'w', 1, 2, 1, 0, 0, 0, 'k'};

	SEED("handshakes", "hello", hello, &hello);
	SEED("handshakes", "welcome", welcome, &welcome);
	SEED("handshakes", "refusal", refusal, &refusal);
	SEED("handshakes", "files_hello", files_hello, &files);
	SEED("handshakes", "files_welcome", files_welcome, &fit);
	SEED("handshakes", "history", history, &history);
	seed(dir, "streams", "messages", messages, sizeof(messages));
}

static void
write_bootstrap_seeds(const char *dir)
{
	static uint8_t buf[QDB_BOOTSTRAP_MESSAGE_MAX];
	QdbDirectory copy = {.kind = QDB_DIRECTORY_COPY,.policy = QDB_FOUND_COPY,.start = 7,.list = 99,
		.address = {.host = "db1",.port = 8432},.promised = {2, 5},.timeline = 3,.end_lsn = 0x3000000,
	.cluster_id = "11111111-2222-3333-4444-555555555555"};
	QdbBootstrapRequest request = {.action = QDB_ASK_PROMISE,.nonce = 1,.cluster_name = "shop",.sender = copy,.round = {3, 6}};
	QdbBootstrapAnswer answer = {.cluster_name = "shop",.directory = copy,.clock_us = 1234567};

	SEED("bootstrap", "request", bootstrap_request, &request);
	SEED("bootstrap", "answer", bootstrap_answer, &answer);
}

static void
write_feed_seeds(const char *dir)
{
	static uint8_t buf[QDB_FEED_MAX_BYTES];
	static QdbFeedView view;
	QdbFeedRequest request = {.member = 2,.incarnation = 77,.name = "n2"};
	QdbFeedPosition position = {.epoch = 4,.position = 0x3000000};
	QdbFeedHold hold = {.watching = true,.wanted = 5,.granted = 5,.active_us = 9,.client = "10.0.0.7"};

	make_state(&view.state);
	SEED("feeds", "request", feed_request, &request);
	SEED("feeds", "position", feed_position, &position);
	SEED("feeds", "hold", feed_hold, &hold);
	SEED("feeds", "view", feed_view, &view);
}

static void
write_note_seeds(const char *dir)
{
	static uint8_t buf[1024];
	const QdbBytes relations = {(const uint8_t *) "abcdefgh", 8};
	QdbNote		progress = {.kind = QDB_NOTE_PROGRESS,.progress = {{3, 0x3000000}, relations}};
	QdbNote		stand_in = {.kind = QDB_NOTE_STAND_IN,.stand_in = {.purpose = QDB_STAND_IN_CHECK,.status = 'T'}};
	QdbNote		recall = {.kind = QDB_NOTE_RECALL,.recall = {QDB_RECALL_PASSED, QDB_CHECKS_ALL, {3, 0x3000148}, true}};

	progress.progress.query = (QdbBytes) {(const uint8_t *) "TABLE t", 7};
	stand_in.stand_in.is_running = true;
	stand_in.stand_in.running_us = 50000;
	stand_in.stand_in.progress = progress.progress;
	stand_in.stand_in.reading = (QdbReading) {{3, 0x3000000}, true, 1234567, QDB_ACCESS_READ_WRITE, true, relations};
	SEED("notes", "progress", note, &progress);
	SEED("notes", "stand_in", note, &stand_in);
	SEED("notes", "recall", note, &recall);
	stand_in.stand_in.reading.locals = (QdbBytes) {(const uint8_t *) "role\0app", 9};
	SEED("notes", "stand_in_with_locals", note, &stand_in);

	QdbNote		vacancy = {.kind = QDB_NOTE_VACANCY,.vacancy = {0x1234, 80, 60000, false, true}};
	QdbNote		change = {.kind = QDB_NOTE_SWITCH,.change = {.kind = QDB_SWITCH_SESSION,.lease = 7,.run = 1,.job = 2}};

	change.change.host = (QdbBytes) {(const uint8_t *) "127.0.0.1", 10};
	change.change.port = (QdbBytes) {(const uint8_t *) "50000", 6};
	change.change.application_name = (QdbBytes) {(const uint8_t *) "psql", 5};
	change.change.settings = relations;
	SEED("notes", "vacancy", note, &vacancy);
	SEED("notes", "switch", note, &change);
}

static void
write_comparison_seeds(const char *dir)
{
	static uint8_t buf[QDB_COMPARE_BYTES];
	static const QdbCompareMessage request = {.task = QDB_COMPARE_READ,.nitems = 1};

	SEED("comparisons", "request", compare, &request);
}

static void
write_hot_page_seeds(const char *dir)
{
	static uint8_t buf[QDB_HOT_PAGES_BYTES];
	static const QdbHotPages request = {.first = 512};
	static const QdbHotPages answer = {true, 512, 1024, 2, {{{1663, 5, 16384, 0}, 7}, {{1664, 0, 1262, 2}, 0}}};

	SEED("hot_pages", "request", hot_pages, &request);
	SEED("hot_pages", "answer", hot_pages, &answer);
}

static bool
qdb_one_file_parcel_encode(const QdbParcel *parcel, uint8_t *buf, uint32_t *len)
{
	*len = (uint32_t) qdb_parcel_manifest_size(1);
	return qdb_parcel_encode(parcel, &(QdbParcelFile) {{1663, 5, 16384}, 8192, 7}, buf);
}

static void
write_parcel_seeds(const char *dir)
{
	static uint8_t buf[QDB_PARCEL_MESSAGE_BYTES];
	static const QdbParcelMessage failure = {QDB_PARCEL_FAILED, 3, 9, "no space"};
	static const QdbParcel parcel = {9, 11, 13, 2, 4096, 1000, true, true, 1};

	SEED("parcels", "failure", parcel_message, &failure);
	SEED("parcels", "manifest", one_file_parcel, &parcel);
}

static void
write_page_message_seeds(const char *dir)
{
	static uint8_t buf[QDB_PAGE_MESSAGE_BYTES];
	static const QdbPageMessage request = {QDB_PAGE_REQUEST, 1, {{1663, 5, 16384, 0}, 7}, 2, 4096};

	SEED("page_messages", "request", page_message, &request);
}

static void
write_config_seeds(const char *dir)
{
	static uint8_t buf[QDB_CONFIG_MESSAGE_BYTES];
	static const char *const texts[][2] = {
		{"empty", ""},
		{"proposal", "@\t3\t11111111-2222-3333-4444-555555555555\nwork_mem\t1\t32MB\napp.note\t2\tit's\n#\t3\thost all all all reject\n"},
		{"rules", "local all all peer\r\n" QDB_HBA_MARKER "# note\nhost all all all \\\r\n md5"},
		{"description", "#restart\t-\tshared_buffers\nwork_mem\tR\t4096\n"}};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
	{
		QdbConfigMessage message = {.kind = QDB_CONFIG_CHECK,.version = {.number = 3,.digest = {1}},
		.text = (const uint8_t *) texts[i][1],.length = strlen(texts[i][1])};

		SEED("configs", texts[i][0], config_message, &message);
	}
}

static void
write_text_seeds(const char *dir)
{
	static const char *const texts[][2] = {
		{"hooks", "\x01https://u:p@h.example:8443/a?b#c, http://[2001:db8::1]/x"},
		{"secret", "\x02s3cret"},
		{"duration", "\x03" "1500 ms"},
		{"switch", "\x07" "off"},
		{"size", "\x09" "10MB"}};
	QdbCertName name = {.member = 3,.incarnation = 77,.rotation = 2};
	char		uri[QDB_CERT_URI_SIZE];
	char		text[128];

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
	{
		size_t		len = strlen(texts[i][1]);

		/* Zero cannot stand in a literal: the choice is one less. */
		memcpy(text, texts[i][1], len);
		text[0]--;
		seed(dir, "settings", texts[i][0], text, len);
	}
	strcpy(name.cluster_id, "11111111-2222-3333-4444-555555555555");
	qdb_cert_uri_format(&name, uri, sizeof(uri));
	seed(dir, "names", "member", uri, strlen(uri));
}

void
write_peer_seeds(const char *dir)
{
	uint8_t		command_bytes[QDB_COMMAND_MAX_BYTES];
	size_t		length = sizeof(command_bytes);
	QdbCommand	command = {.type = QDB_CMD_ROTATE_KEYS,.time_us = 1};

	REQUIRE(qdb_command_encode(&command, command_bytes, &length));
	write_mesh_seeds(dir, command_bytes, length);
	write_stream_seeds(dir);
	write_bootstrap_seeds(dir);
	write_feed_seeds(dir);
	write_note_seeds(dir);
	write_comparison_seeds(dir);
	write_hot_page_seeds(dir);
	write_parcel_seeds(dir);
	write_page_message_seeds(dir);
	write_config_seeds(dir);
	write_text_seeds(dir);
}
#endif
