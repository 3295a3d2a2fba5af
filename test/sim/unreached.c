/*-------------------------------------------------------------------------
 *
 * unreached.c
 *		Functions that the coordinator names, and that no schedule calls.
 *
 * There are no certificates, no restart lowers a limit, and every wait of a coordinator ends with a whole turn.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>

#define UNREACHED(name) \
	extern void name(void); \
	void name(void) \
	{ \
		fprintf(stderr, "sim: %s() has no model\n", __func__); \
		abort(); \
	}

UNREACHED(ERR_clear_error)
UNREACHED(X509_check_private_key)
UNREACHED(X509_free)
UNREACHED(X509_get0_pubkey)
UNREACHED(X509_verify)
UNREACHED(qdb_authority_hash)
UNREACHED(qdb_certificate_from_pem)
UNREACHED(qdb_certificate_names)
UNREACHED(qdb_certificate_to_pem)
UNREACHED(qdb_channel_next_type)
UNREACHED(qdb_company_certificates)
UNREACHED(qdb_keys_error)
UNREACHED(qdb_load_certificate)
UNREACHED(qdb_load_key)
UNREACHED(qdb_last_key_was_encrypted)
UNREACHED(qdb_receive_problems)
UNREACHED(qdb_record_limits)
UNREACHED(qdb_sign_joiner)
UNREACHED(qdb_store_certificate)
UNREACHED(qdb_store_key)
UNREACHED(qdb_store_node)
UNREACHED(qdb_usage_fits_limits)
