/*-------------------------------------------------------------------------
 *
 * libraries.c
 *		Load the shared libraries for HTTP.  The Makefile defines their sonames.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <dlfcn.h>

#include "core/state/state.h"
#include "net/libraries.h"

typedef struct Symbol
{
	const char *name;			/* NULL after the last */
	void	   *pointer;		/* receives its address */
} Symbol;

typedef struct Library
{
	const char *soname;
	const Symbol *symbols;
	bool		loaded;
	char		why[QDB_REASON_SIZE];	/* of the last failure */
} Library;

struct QdbCurl qdb_curl;
struct QdbMicrohttpd qdb_mhd;
struct QdbGnutls qdb_gnutls;

#define IN_CURL(prefix, name)	{#prefix #name, &qdb_curl.name},
#define IN_MHD(prefix, name)	{#prefix #name, &qdb_mhd.name},
#define IN_GNUTLS(prefix, name) {#prefix #name, &qdb_gnutls.name},

static Library curl = {QDB_SONAME_curl, (const Symbol[]) {QDB_CURL_SYMBOLS(IN_CURL) {NULL}}};
static Library microhttpd = {QDB_SONAME_microhttpd, (const Symbol[]) {QDB_MHD_SYMBOLS(IN_MHD) {NULL}}};
static Library gnutls = {QDB_SONAME_gnutls, (const Symbol[]) {QDB_GNUTLS_SYMBOLS(IN_GNUTLS) {NULL}}};

static bool
open_library(const Library *library)
{
	void	   *handle = dlopen(library->soname, RTLD_NOW | RTLD_LOCAL);

	if (handle == NULL)
		return false;
	for (const Symbol *symbol = library->symbols; symbol->name != NULL; symbol++)
	{
		void	   *address = dlsym(handle, symbol->name);

		if (address == NULL)
			return false;
		memcpy(symbol->pointer, &address, sizeof(address));
	}
	return true;
}

static const char *
load(Library *library, int elevel)
{
	char		why[QDB_REASON_SIZE];

	library->loaded = library->loaded || open_library(library);
	if (library->loaded)
		return NULL;
	snprintf(why, sizeof(why), "could not load library \"%s\": %s", library->soname, dlerror());
	if (elevel >= ERROR || strcmp(why, library->why) != 0)
		ereport(elevel,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s", why),
				 errhint("Install the library. If system libraries were upgraded since the server started, restart the server.")));
	return strcpy(library->why, why);
}

const char *
qdb_load_curl(int elevel)
{
	return load(&curl, elevel);
}

const char *
qdb_load_microhttpd(int elevel)
{
	const char *why = load(&gnutls, elevel);

	return why != NULL ? why : load(&microhttpd, elevel);
}
