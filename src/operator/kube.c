/*-------------------------------------------------------------------------
 *
 * kube.c
 *		HTTP requests to the API server, and to the members.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define ACCOUNT			"/var/run/secrets/kubernetes.io/serviceaccount"
#define API_SECONDS		30L
#define MEMBER_MS		2000L
#define MAX_ANSWER		(32 * 1024 * 1024)
#define MAX_MEMBER_ANSWER	(1024 * 1024)
#define PAGE			25

#define AS_JSON			"Accept: application/json"
#define AS_METADATA		"Accept: application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"

typedef struct Answer
{
	char	   *text;
	size_t		length;
	size_t		limit;
} Answer;

/* The operator's role in packaging/helm/operator must match. */
static const struct
{
	const char *kind;
	const char *group;
	const char *plural;
	bool		in_release;
}			kinds[] = {
	{"ConfigMap", "api/v1", "configmaps", true},
	{"Secret", "api/v1", "secrets", true},
	{"Service", "api/v1", "services", true},
	{"ServiceAccount", "api/v1", "serviceaccounts", true},
	{"StatefulSet", "apis/apps/v1", "statefulsets", true},
	{"Deployment", "apis/apps/v1", "deployments", true},
	{"PodDisruptionBudget", "apis/policy/v1", "poddisruptionbudgets", true},
	{"NetworkPolicy", "apis/networking.k8s.io/v1", "networkpolicies", true},
	{"Role", "apis/rbac.authorization.k8s.io/v1", "roles", true},
	{"RoleBinding", "apis/rbac.authorization.k8s.io/v1", "rolebindings", true},
	{"PodMonitor", "apis/monitoring.coreos.com/v1", "podmonitors", true},
	{"PrometheusRule", "apis/monitoring.coreos.com/v1", "prometheusrules", true},
	{"Pod", "api/v1", "pods", false},
	{"PersistentVolumeClaim", "api/v1", "persistentvolumeclaims", false},
	{"Event", "api/v1", "events", false},
	{QDB_KIND, "apis/" QDB_API_VERSION, "quantadbs", false},
};

long		qdb_http_status;
static char *server;
static CURL *api;
static CURL *member;

static const char *
authority(const char *host, const char *port)
{
	return strchr(host, ':') != NULL ? qdb_format("[%s]:%s", host, port) : qdb_format("%s:%s", host, port);
}

bool
qdb_connect_kube(void)
{
	const char *host = getenv("KUBERNETES_SERVICE_HOST");
	const char *port = getenv("KUBERNETES_SERVICE_PORT");

	if (host == NULL || port == NULL)
		return qdb_fail("this program must run in a pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set");
	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
		return qdb_fail("could not initialize libcurl");
	server = qdb_allocated(strdup(authority(host, port)));
	api = qdb_allocated(curl_easy_init());
	member = qdb_allocated(curl_easy_init());
	return qdb_authorization() != NULL;
}

/* The kubelet replaces the token before it expires, so it is read for each request. */
const char *
qdb_authorization(void)
{
	const char *token = qdb_read_file(ACCOUNT "/token");

	return token != NULL ? qdb_format("Authorization: Bearer %.*s", (int) strcspn(token, "\r\n"), token) : NULL;
}

const char *
qdb_escape(const char *text)
{
	char	   *escaped = qdb_allocated(curl_easy_escape(api, text, 0));
	const char *result = qdb_format("%s", escaped);

	curl_free(escaped);
	return result;
}

const char *
qdb_release_kind(size_t i)
{
	return kinds[i].in_release ? kinds[i].kind : NULL;
}

const char *
qdb_path(const char *kind, const char *namespace, const char *name)
{
	for (size_t i = 0; i < lengthof(kinds); i++)
	{
		if (EQUAL(kinds[i].kind, kind))
			return qdb_format("/%s%s%s/%s%s%s", kinds[i].group,
							  namespace != NULL ? "/namespaces/" : "", namespace != NULL ? qdb_escape(namespace) : "",
							  kinds[i].plural, name != NULL ? "/" : "", name != NULL ? qdb_escape(name) : "");
	}
	return NULL;
}

static void
prepare(CURL *curl, const char *url)
{
	curl_easy_reset(curl);
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_USERAGENT, QDB_PROGRAM);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long) CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	curl_easy_setopt(curl, CURLOPT_CAINFO, NULL);
}

void
qdb_prepare_request(CURL *curl, const char *path)
{
	prepare(curl, qdb_format("https://%s%s", server, path));
	curl_easy_setopt(curl, CURLOPT_CAINFO, ACCOUNT "/ca.crt");
	curl_easy_setopt(curl, CURLOPT_TIMEOUT, API_SECONDS);
}

static size_t
receive(char *data, size_t size, size_t count, void *arg)
{
	Answer	   *answer = arg;

	if (answer->length + count > answer->limit)
		return 0;
	answer->text = qdb_allocated(realloc(answer->text, answer->length + count + 1));
	memcpy(answer->text + answer->length, data, count);
	answer->length += count;
	answer->text[answer->length] = '\0';
	return count;
}

/* The caller frees answer->text. */
static CURLcode
perform(CURL *curl, Answer *answer)
{
	CURLcode	code;

	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
	code = curl_easy_perform(curl);
	qdb_http_status = 0;
	if (code == CURLE_OK)
		curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &qdb_http_status);
	return code;
}

/* Returns a reference of the caller's own. */
static json_t *
call(const char *method, const char *path, const json_t *body, const char *accept)
{
	const char *authorization = qdb_authorization();
	const char *type = EQUAL(method, "PATCH") ? "application/merge-patch+json" : "application/json";
	struct curl_slist *headers;
	Answer		answer = {.limit = MAX_ANSWER};
	char	   *text;
	CURLcode	code;
	json_t	   *result;

	qdb_http_status = 0;
	if (authorization == NULL)
		return NULL;
	headers = qdb_allocated(curl_slist_append(NULL, authorization));
	qdb_allocated(curl_slist_append(headers, accept));
	qdb_allocated(curl_slist_append(headers, qdb_format("Content-Type: %s", type)));
	text = body != NULL ? qdb_allocated(json_dumps(body, JSON_COMPACT)) : NULL;
	qdb_prepare_request(api, path);
	curl_easy_setopt(api, CURLOPT_CUSTOMREQUEST, method);
	curl_easy_setopt(api, CURLOPT_HTTPHEADER, headers);
	if (text != NULL)
		curl_easy_setopt(api, CURLOPT_POSTFIELDS, text);
	code = perform(api, &answer);
	curl_slist_free_all(headers);
	free(text);
	result = answer.text != NULL ? json_loadb(answer.text, answer.length, JSON_ALLOW_NUL, NULL) : NULL;
	free(answer.text);
	if (result != NULL && qdb_http_status / 100 == 2)
		return result;
	qdb_interrupted |= code != CURLE_OK || qdb_http_status == 429 || qdb_http_status >= 500;
	if (code != CURLE_OK)
		qdb_fail("could not reach the API server: %s", curl_easy_strerror(code));
	else if (TEXT(result, "message")[0] != '\0')
		qdb_fail("%s", TEXT(result, "message"));
	else
		qdb_fail("could not use the answer to %s %s, which has status %ld", method, path, qdb_http_status);
	json_decref(result);
	return NULL;
}

json_t *
qdb_request(const char *method, const char *path, const json_t *body)
{
	return qdb_keep(call(method, path, body, AS_JSON));
}

char *
qdb_read_log(json_t *pod)
{
	const char *authorization = qdb_authorization();
	const char *path = qdb_path("Pod", TEXT(pod, "metadata", "namespace"), NAME(pod));
	struct curl_slist *headers;
	Answer		answer = {.limit = MAX_ANSWER};
	char	   *text = NULL;

	if (authorization == NULL)
		return NULL;
	headers = qdb_allocated(curl_slist_append(NULL, authorization));
	qdb_prepare_request(api, qdb_format("%s/log?container=" QDB_CONTAINER "&tailLines=40&limitBytes=65536", path));
	curl_easy_setopt(api, CURLOPT_HTTPHEADER, headers);

	/* The pod's node may be lost. */
	curl_easy_setopt(api, CURLOPT_TIMEOUT_MS, MEMBER_MS);
	if (perform(api, &answer) == CURLE_OK && qdb_http_status == 200)
		text = qdb_format("%s", answer.text != NULL ? answer.text : "");
	else
		qdb_fail("could not read the log of pod %s", NAME(pod));
	curl_slist_free_all(headers);
	free(answer.text);
	return text;
}

/* Reads in pages, and drops the bulky parts that are not needed, so that many objects take little memory. */
static json_t *
list(const char *kind, const char *namespace, const char *selector, bool only_metadata)
{
	json_t	   *all = qdb_build("[]");
	const char *position = "";

	do
	{
		const char *path = qdb_format("%s?limit=%d&labelSelector=%s&continue=%s",
									  qdb_path(kind, namespace, NULL), PAGE, qdb_escape(selector), position);
		json_t	   *page = call("GET", path, NULL, only_metadata ? AS_METADATA : AS_JSON);

		if (page == NULL)
			return NULL;
		EACH(item, AT(page, "items"))
		{
			if (!only_metadata)
				json_object_del(AT(item, "metadata"), "managedFields");
			json_object_del(AT(item, "metadata", "annotations"), "kubectl.kubernetes.io/last-applied-configuration");
			json_array_append(all, item);
		}
		position = qdb_escape(TEXT(page, "metadata", "continue"));
		json_decref(page);
	} while (position[0] != '\0');
	return all;
}

json_t *
qdb_list(const char *kind, const char *namespace, const char *selector)
{
	return list(kind, namespace, selector, false);
}

json_t *
qdb_list_metadata(const char *kind, const char *namespace, const char *selector)
{
	return list(kind, namespace, selector, true);
}

static const char *
path_of(const char *kind, json_t *object)
{
	return qdb_path(kind, TEXT(object, "metadata", "namespace"), NAME(object));
}

bool
qdb_patch(const char *kind, json_t *object, const json_t *patch)
{
	return qdb_request("PATCH", path_of(kind, object), patch) != NULL;
}

/* A newer object with the same name is not deleted. */
bool
qdb_delete(const char *kind, json_t *object, const char *propagation)
{
	json_t	   *options = qdb_build("{ss s{ss}}", "propagationPolicy", propagation,
									"preconditions", "uid", TEXT(object, "metadata", "uid"));

	return qdb_request("DELETE", path_of(kind, object), options) != NULL || qdb_http_status == 404;
}

json_t *
qdb_owner(const QdbVisit *visit)
{
	return qdb_build("[{ss ss ss ss sb}]", "apiVersion", QDB_API_VERSION, "kind", QDB_KIND, "name", visit->name,
					 "uid", TEXT(visit->resource, "metadata", "uid"), "controller", true);
}

/* Only the members know their CA, so the certificate is not verified.  The token, which may be empty, only reads. */
const char *
qdb_ask_member(const char *address, const char *route, const char *token)
{
	Answer		answer = {.limit = MAX_MEMBER_ANSWER};
	const char *text = NULL;
	CURLcode	code;

	prepare(member, qdb_format("https://%s%s", authority(address, "8432"), route));
	curl_easy_setopt(member, CURLOPT_SSL_VERIFYPEER, 0L);
	curl_easy_setopt(member, CURLOPT_SSL_VERIFYHOST, 0L);
	curl_easy_setopt(member, CURLOPT_FORBID_REUSE, 1L);
	curl_easy_setopt(member, CURLOPT_TIMEOUT_MS, MEMBER_MS);
	if (token[0] != '\0')
	{
		curl_easy_setopt(member, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
		curl_easy_setopt(member, CURLOPT_XOAUTH2_BEARER, token);
	}
	code = perform(member, &answer);
	if (code != CURLE_OK)
		qdb_fail("could not reach %s: %s", address, curl_easy_strerror(code));
	else
		text = qdb_format("%s", answer.text != NULL ? answer.text : "");
	free(answer.text);
	return text;
}
