/*-------------------------------------------------------------------------
 *
 * voter_list.c
 *		Parse and compare lists of voters.
 *
 *-------------------------------------------------------------------------
 */
#include "core/bootstrap/voter_list.h"

#include <stdio.h>
#include <string.h>

#define WITNESS_SUFFIX		"/witness"
#define ENTRY_SIZE			(QDB_ADDRESS_SIZE + 32)

/* Remove the suffix from the entry, and return whether it was there. */
static bool
strip_witness_suffix(char *entry)
{
	size_t		length = strlen(entry);
	size_t		suffix = strlen(WITNESS_SUFFIX);

	if (length <= suffix || !qdb_same_word(entry + length - suffix, WITNESS_SUFFIX))
		return false;
	entry[length - suffix] = '\0';
	return true;
}

static bool
add_entry(char *entry, uint16_t default_port, QdbVoters *voters, char *why)
{
	QdbAddress	address;
	QdbListed  *listed;
	char		reason[QDB_REASON_SIZE];
	bool		witness = strip_witness_suffix(entry);

	if (!qdb_read_address(entry, default_port, &address, reason))
	{
		snprintf(why, QDB_REASON_SIZE, "\"%.60s\": %.180s", entry, reason);
		return false;
	}
	if (qdb_find_listed(voters, address.host, address.port) >= 0)
	{
		snprintf(why, QDB_REASON_SIZE, "\"%.160s\" is listed twice.", entry);
		return false;
	}
	if (voters->n == QDB_MAX_LISTED)
	{
		snprintf(why, QDB_REASON_SIZE, "At most %d voters can be listed.", QDB_MAX_LISTED);
		return false;
	}
	listed = &voters->entries[voters->n++];
	for (size_t i = 0; address.host[i] != '\0'; i++)
	{
		char		c = address.host[i];

		listed->address.host[i] = c >= 'A' && c <= 'Z' ? (char) (c - 'A' + 'a') : c;
	}
	listed->address.port = address.port;
	listed->witness = witness;
	return true;
}

bool
qdb_read_voters(const char *text, uint16_t default_port, QdbVoters *voters, char *why)
{
	uint32_t	witnesses = 0;

	memset(voters, 0, sizeof(*voters));
	while (*text != '\0')
	{
		char		typed[ENTRY_SIZE];
		char		entry[ENTRY_SIZE];
		size_t		length = strcspn(text, ",");

		if (length >= sizeof(typed))
		{
			snprintf(why, QDB_REASON_SIZE, "An entry is too long.");
			return false;
		}
		memcpy(typed, text, length);
		typed[length] = '\0';
		text += length + (text[length] == ',');
		if (qdb_read_word(typed, entry, sizeof(entry)) && entry[0] != '\0' &&
			!add_entry(entry, default_port, voters, why))
			return false;
	}
	for (uint32_t i = 0; i < voters->n; i++)
		witnesses += voters->entries[i].witness;
	if (witnesses > 0 && 2 * witnesses >= voters->n)
	{
		snprintf(why, QDB_REASON_SIZE, "Fewer than half of the voters can be witnesses.");
		return false;
	}
	return true;
}

int
qdb_find_listed(const QdbVoters *voters, const char *host, uint16_t http_port)
{
	for (uint32_t i = 0; i < voters->n; i++)
	{
		const QdbAddress *address = &voters->entries[i].address;

		if (address->port == http_port && qdb_same_word(address->host, host))
			return (int) i;
	}
	return -1;
}

/* FNV-1a. */
static uint64_t
hash_entry(const QdbListed *listed)
{
	char		text[ENTRY_SIZE];
	uint64_t	hash = UINT64_C(0xcbf29ce484222325);

	snprintf(text, sizeof(text), "%s %u %d", listed->address.host, listed->address.port, listed->witness);
	for (const char *p = text; *p != '\0'; p++)
		hash = (hash ^ (uint8_t) *p) * UINT64_C(0x100000001b3);
	return hash ^ (hash >> 29);
}

uint64_t
qdb_voters_digest(const QdbVoters *voters)
{
	uint64_t	digest = 0;

	for (uint32_t i = 0; i < voters->n; i++)
		digest += hash_entry(&voters->entries[i]) * UINT64_C(0x9e3779b97f4a7c15);
	return voters->n == 0 ? 0 : digest | 1;
}
