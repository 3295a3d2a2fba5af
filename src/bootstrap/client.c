/*-------------------------------------------------------------------------
 *
 * client.c
 *		Send bootstrap requests to the servers in quantadb.voters.
 *
 * Process: quantadb bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "common/hashfn.h"

#include "bootstrap/internal.h"
#include "net/transfers.h"

#define CONNECT_TIMEOUT_MS		2000L
#define ANSWER_TIMEOUT_MS		4000L
#define ADMIT_TIMEOUT_MS		8000L

/* A server that cannot join asks for a new token this often.  A token lives twice as long. */
#define TOKEN_PERIOD_US			(300 * INT64CONST(1000000))

typedef struct Exchange
{
	uint8		request[QDB_BOOTSTRAP_MESSAGE_MAX + QDB_MAC_SIZE];
	uint32		request_length; /* without the HMAC */
	char		buffer[QDB_BOOTSTRAP_MESSAGE_MAX + QDB_MAC_SIZE + 1];
	QdbResponse response;
	CURLcode	code;
	long		status;
} Exchange;

static void
prepare_request(const QdbSurvey *survey, int entry, QdbBootstrapRequest *request, Exchange *exchange)
{
	strlcpy(request->cluster_name, qdb_cluster_name, sizeof(request->cluster_name));
	request->sender = survey->self;
	request->receiver_start = survey->answers[entry].directory.start;
	request->receiver_clock_us = survey->answers[entry].clock_us;
	exchange->request_length = QDB_BOOTSTRAP_MESSAGE_MAX;
	if (!pg_strong_random(&request->nonce, sizeof(request->nonce)) ||
		!qdb_encode_bootstrap_request(request, exchange->request, &exchange->request_length))
		elog(ERROR, "could not prepare a bootstrap request");
	qdb_sign_bootstrap_message(survey->key, NULL, exchange->request, exchange->request_length);
}

/* Returns NULL if memory is short, which libcurl treats like any failed transfer. */
static CURL *
make_handle(const QdbAddress *address, long timeout_ms, Exchange *exchange)
{
	char		peer[QDB_ADDRESS_SIZE];
	CURL	   *curl;

	qdb_write_address(address->host, address->port, peer);
	curl = qdb_create_transfer(psprintf("http://%s/bootstrap", peer), "http", CONNECT_TIMEOUT_MS, timeout_ms);
	if (curl == NULL)
		return NULL;
	qdb_curl.easy_setopt(curl, CURLOPT_PROXY, "");
	qdb_curl.easy_setopt(curl, CURLOPT_POSTFIELDS, exchange->request);
	qdb_curl.easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long) (exchange->request_length + QDB_MAC_SIZE));
	qdb_receive_into(curl, &exchange->response, exchange->buffer, sizeof(exchange->buffer));
	return curl;
}

static void
run_exchanges(const QdbListed *entries, Exchange *exchanges, int n, long timeout_ms)
{
	CURL	   *handles[QDB_MAX_LISTED] = {NULL};
	CURLcode	codes[QDB_MAX_LISTED];

	for (int i = 0; i < n; i++)
		handles[i] = make_handle(&entries[i].address, timeout_ms, &exchanges[i]);
	qdb_perform_transfers(handles, n, codes);
	for (int i = 0; i < n; i++)
	{
		exchanges[i].code = codes[i];
		if (codes[i] == CURLE_OK)
			qdb_curl.easy_getinfo(handles[i], CURLINFO_RESPONSE_CODE, &exchanges[i].status);
		qdb_curl.easy_cleanup(handles[i]);
	}
}

/* The text is not authenticated, so it ends at the first character that is not plain ASCII. */
static const char *
find_error_text(const char *json, const char *key)
{
	const char *prefix = psprintf("\"%s\": \"", key);
	const char *start = strstr(json, prefix);
	size_t		length = 0;

	if (start == NULL)
		return NULL;
	start += strlen(prefix);
	while (start[length] >= ' ' && start[length] <= '~' && start[length] != '"' && start[length] != '\\')
		length++;
	return pnstrdup(start, length);
}

/* Returns NULL if the server answered with status 200. */
static const char *
describe_failure(const Exchange *exchange)
{
	const char *text;

	if (exchange->code != CURLE_OK)
		return qdb_curl.easy_strerror(exchange->code);
	if (exchange->status == 200)
		return NULL;
	text = find_error_text(exchange->response.data, "detail");
	if (text == NULL)
		text = find_error_text(exchange->response.data, "error");
	return text != NULL ? text : psprintf("HTTP status %ld", exchange->status);
}

/* Returns NULL if the answer is valid. */
static const char *
read_answer(const uint8 *key, const Exchange *exchange, QdbBootstrapAnswer *answer)
{
	const uint8 *response = (const uint8 *) exchange->response.data;
	const char *failure = describe_failure(exchange);

	if (failure != NULL)
		return failure;
	if (!qdb_verify_bootstrap_message(key, exchange->request + exchange->request_length, response, exchange->response.length) ||
		!qdb_decode_bootstrap_answer(response, exchange->response.length - QDB_MAC_SIZE, answer))
		return "the answer is not signed with the secret";
	if (strcmp(answer->cluster_name, qdb_cluster_name) != 0)
		return psprintf("its quantadb.cluster_name is \"%s\", not \"%s\"", answer->cluster_name, qdb_cluster_name);
	return answer->directory.kind == QDB_DIRECTORY_UNKNOWN ? "it is still starting" : NULL;
}

static void
ask_all(QdbSurvey *survey, QdbBootstrapRequest *request)
{
	int			n = (int) survey->voters.n;
	Exchange   *exchanges = palloc0(n * sizeof(Exchange));

	for (int i = 0; i < n; i++)
		prepare_request(survey, i, request, &exchanges[i]);
	run_exchanges(survey->voters.entries, exchanges, n, ANSWER_TIMEOUT_MS);
	for (int i = 0; i < n; i++)
	{
		survey->failures[i] = read_answer(survey->key, &exchanges[i], &survey->answers[i]);
		if (survey->failures[i] != NULL)
			memset(&survey->answers[i], 0, sizeof(survey->answers[i]));
		survey->directories[i] = survey->answers[i].directory;
	}
}

void
qdb_ask_descriptions(QdbSurvey *survey)
{
	QdbBootstrapRequest request = {.action = QDB_ASK_DESCRIBE};

	ask_all(survey, &request);
}

void
qdb_ask_promises(QdbSurvey *survey, const QdbRound *round)
{
	QdbBootstrapRequest request = {.action = QDB_ASK_PROMISE,.round = *round};

	ask_all(survey, &request);
}

void
qdb_ask_admission(const QdbSurvey *survey, int entry, QdbRole role, QdbTokenText *token)
{
	QdbBootstrapRequest request = {.action = QDB_ASK_ADMIT,.role = (uint8) role};
	Exchange   *exchange = palloc0(sizeof(Exchange));
	const char *failure;

	request.serial = hash_bytes_extended((const unsigned char *) qdb_node_name, (int) strlen(qdb_node_name),
										 qdb_unix_us() / TOKEN_PERIOD_US);
	prepare_request(survey, entry, &request, exchange);
	run_exchanges(&survey->voters.entries[entry], exchange, 1, ADMIT_TIMEOUT_MS);
	failure = describe_failure(exchange);
	if (failure != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("could not obtain a join token from %s: %s", survey->voters.entries[entry].address.host, failure)));
	qdb_derive_join_token(survey->key, &request, token);
	memcpy(token->ca_hash, survey->answers[entry].ca_hash, sizeof(token->ca_hash));
}
