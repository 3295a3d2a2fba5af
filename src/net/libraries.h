/*-------------------------------------------------------------------------
 *
 * libraries.h
 *		The shared libraries for HTTP, which a process loads when it needs them.
 *
 * quantadb.so is not linked with them, so that the postmaster and the backends do not map them and their many
 * dependencies.  They are loaded by the sonames that they had in the build.  A second module of QuantaDB would not
 * do: after a package upgrade, a running postmaster's new processes would load it from another release.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_LIBRARIES_H
#define QDB_NET_LIBRARIES_H

#include <curl/curl.h>
#include <gnutls/gnutls.h>
#include <microhttpd.h>

#define QDB_CURL_SYMBOLS(S) \
	S(curl_, easy_cleanup) S(curl_, easy_getinfo) S(curl_, easy_init) S(curl_, easy_setopt) S(curl_, easy_strerror) \
	S(curl_, global_init) S(curl_, slist_append) S(curl_, slist_free_all) \
	S(curl_, multi_add_handle) S(curl_, multi_cleanup) S(curl_, multi_info_read) S(curl_, multi_init) \
	S(curl_, multi_perform) S(curl_, multi_poll) S(curl_, multi_remove_handle)

#define QDB_MHD_SYMBOLS(S) \
	S(MHD_, start_daemon) S(MHD_, stop_daemon) S(MHD_, run) S(MHD_, get_daemon_info) S(MHD_, get_timeout) \
	S(MHD_, add_connection) S(MHD_, suspend_connection) S(MHD_, resume_connection) S(MHD_, get_connection_info) \
	S(MHD_, get_connection_values) S(MHD_, lookup_connection_value) S(MHD_, http_unescape) S(MHD_, set_panic_func) \
	S(MHD_, create_response_from_buffer) S(MHD_, add_response_header) S(MHD_, queue_response) S(MHD_, destroy_response)

/* gnutls_free is a variable that points to a function. */
#define QDB_GNUTLS_SYMBOLS(S) \
	S(gnutls_, certificate_get_peers) S(gnutls_, certificate_verify_peers2) S(gnutls_, free) S(gnutls_, memset) \
	S(gnutls_, session_ticket_enable_server) S(gnutls_, session_ticket_key_generate)

#define QDB_SYMBOL_POINTER(prefix, name)	__typeof__(prefix##name) *name;

/* After the library is loaded, qdb_curl.easy_init is curl_easy_init(), and so on. */
extern struct QdbCurl
{
	QDB_CURL_SYMBOLS(QDB_SYMBOL_POINTER)
}			qdb_curl;

extern struct QdbMicrohttpd
{
	QDB_MHD_SYMBOLS(QDB_SYMBOL_POINTER)
}			qdb_mhd;

extern struct QdbGnutls
{
	QDB_GNUTLS_SYMBOLS(QDB_SYMBOL_POINTER)
}			qdb_gnutls;

/* These return NULL, or why they failed.  Below ERROR, the same failure is reported only once. */
extern const char *qdb_load_curl(int elevel);
extern const char *qdb_load_microhttpd(int elevel); /* and GnuTLS */

#endif							/* QDB_NET_LIBRARIES_H */
