-- The views for users, and those that they are built on.

-- A policy cannot judge a row that is no longer in its table, or not yet.  So a role sees all such rows or none.
CREATE VIEW quantadb_mm.readable_tables AS
SELECT t.name FROM quantadb_mm.tables t JOIN pg_class c ON c.oid = t.relation
WHERE has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
	AND NOT row_security_active(c.oid);
COMMENT ON VIEW quantadb_mm.readable_tables IS 'the shared tables of which the current user can read every row';

-- The table has the names of writers; see 15_writers.sql.
-- The clock of a row that predates the sharing of its table is not a time.
CREATE VIEW @extschema@.quantadb_conflicts WITH (security_barrier) AS
SELECT table_name, key::jsonb AS key,
	pg_catalog.regexp_replace(lost_region, '#[0-9a-f]{8}$', '') AS lost_region,
	CASE WHEN lost_at > '2000-01-02 00:00+00' THEN lost_at END AS lost_at, lost_row,
	pg_catalog.regexp_replace(won_region, '#[0-9a-f]{8}$', '') AS won_region,
	CASE WHEN won_at > '2000-01-02 00:00+00' THEN won_at END AS won_at, won_row, detected_at
FROM quantadb_mm.conflicts
WHERE (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)
	OR table_name IN (SELECT name FROM quantadb_mm.readable_tables);
COMMENT ON VIEW @extschema@.quantadb_conflicts IS 'writes to shared tables that lost against a concurrent write';

-- This and peer_tables are views, so that a reader of quantadb_peers needs no further privilege.
CREATE VIEW quantadb_mm.table_problems AS
	SELECT r.name AS peer, t.name AS table_name, rank, problem FROM quantadb_mm.peers r CROSS JOIN quantadb_mm.tables t
		JOIN quantadb_mm.descriptions d ON d.table_id = t.id
		LEFT JOIN quantadb_mm.pairs p ON p.table_id = t.id AND p.peer = r.name
		LEFT JOIN quantadb_mm.exchanges e ON e.table_id = t.id AND e.peer = r.name
		LEFT JOIN quantadb_mm.homes h ON h.name = t.name,
		LATERAL (SELECT d.facts ->> 'name') c (shown),
	LATERAL (VALUES
		(1, CASE WHEN e.blocks_writes
			THEN format('table %s refuses writes until the peer''s copy has arrived', shown) END),
		(1, (SELECT format('table %s refuses writes until table %s is shared here too', shown, min(key))
			FROM jsonb_each_text(t.awaits) HAVING count(*) > 0)),
		(1, CASE WHEN h.region = (SELECT region FROM quantadb_mm.local) AND (h.place IS NULL OR h.copy_due)
			THEN format('table %s refuses writes, because its home can lack some; '
				'call quantadb_move_home() with force => true', shown) END),
		(1, CASE WHEN h.region NOT IN (SELECT name FROM quantadb_mm.peers UNION SELECT region FROM quantadb_mm.local)
			THEN format('the home of table %s, region "%s", is not a peer; '
				'call quantadb_move_home() with force => true', shown, h.region) END),
		(1, (SELECT format('table %s refuses some writes until the peer has ended a transaction; '
				'if it is lost, call quantadb_remove_peer()', shown)
			FROM quantadb_mm.fences f WHERE f.table_id = t.id AND f.peer = r.name AND set_at < now() - '30 s'::interval
			LIMIT 1)),
		(2, CASE WHEN p.found > 0 OR p.differing > 0
			THEN format('rows of shared table %s differ on the peer; call quantadb_resync_peer()', shown) END),
		(3, (SELECT format('shared table %s is unsafe: %s', shown, substr(k, 10))
			FROM jsonb_object_keys(d.facts) k WHERE k ~ '^obstacle ' LIMIT 1)),
		(4, (SELECT format('shared table %s references table %s, which is not shared, '
				'so the peer''s rows can be orphans', shown, k.confrelid::regclass)
			FROM pg_constraint k JOIN pg_class c ON c.oid = k.confrelid
			WHERE k.conrelid = t.relation AND c.relkind = 'r' AND c.oid NOT IN (SELECT relation FROM quantadb_mm.tables)
			LIMIT 1)),
		(5, (SELECT format('the %s of shared table %s is %s on the peer, and %s here', key, t.name,
			p.facts ->> key, value)
			FROM jsonb_each_text(d.facts) WHERE key ~ '^(name$|expression )' AND value <> p.facts ->> key LIMIT 1)),
		(6, format('shared table %s could not be compared: ', shown)
			|| CASE WHEN p.failure IS NULL OR t.name NOT IN (SELECT name FROM quantadb_mm.guarded_tables)
				THEN p.failure ELSE 'row security hides the error' END),
		(7, CASE WHEN e.peer IS NOT NULL THEN format('copies of table %s are being exchanged', shown) END)
	) problems (rank, problem) WHERE problem IS NOT NULL
	UNION ALL
	SELECT home, key, 2, format('a migration of schema "%s" has been open since %s, so only the peer can write its '
		'tables; end it there with quantadb_end_migration()', name, migration ->> 'time')
	FROM quantadb_mm.active_schemas WHERE migration IS NOT NULL
	UNION ALL
	SELECT region, name, CASE WHEN failure IS NULL THEN 7 ELSE 1 END,
		concat_ws(': ', format('%s is being fetched from the peer', name), failure)
	FROM quantadb_mm.due_copies
	UNION ALL
	SELECT peer, NULL, 6, coalesce('the schemas could not be compared: ' || failure,
		format('the peer differs in %s; see quantadb_compare_schemas()', differing[1]))
	FROM quantadb_mm.schema_checks WHERE differing <> '{}' OR failure IS NOT NULL;
COMMENT ON VIEW quantadb_mm.table_problems IS
	'problems of the tables that are shared with each peer, apart from held changes';

CREATE VIEW quantadb_mm.peer_tables AS
	SELECT r.name,
		CASE WHEN f.failure IS NOT NULL AND h.code = '55000' THEN		-- the changes wait for the DDL
			format('%s is being fetched from the peer: %s', f.key, f.failure)
			WHEN h.peer IS NULL THEN (SELECT problem FROM quantadb_mm.table_problems WHERE peer = r.name
			ORDER BY rank, table_name LIMIT 1)
			ELSE format('changes of %s are held after an error. %s',
				CASE WHEN h.subject LIKE 'schema %' THEN h.subject ELSE 'table ' || coalesce(present, h.subject) END,
				coalesce(h.hint, CASE WHEN h.code = '23503' AND EXISTS (SELECT FROM quantadb_mm.homes)
					THEN
						'A row waits for its parent, or a delete for its children. If that lasts, see the state of the home in every region.'
					ELSE 'Remove the cause, or call quantadb_discard_change().' END))
		END AS problem,
		(SELECT coalesce(sum(failures), 0)::bigint FROM quantadb_mm.holds WHERE peer = r.name) AS failures,
		(SELECT count(*) FROM quantadb_mm.held WHERE peer = r.name AND kind IN ('w', 'h', 'x', 'l')) AS held_changes,
		coalesce(present, h.subject) AS held_table, h.error AS held_error,
		(SELECT h.data FROM quantadb_mm.readable_tables WHERE name = h.subject) AS held_row,
		p.differing_rows, p.compared_at
	FROM (SELECT name FROM quantadb_mm.peers UNION SELECT peer FROM quantadb_mm.holds) r
		-- An error can quote a value.  That of a command can come from any table.
		LEFT JOIN LATERAL (
			SELECT peer, subject, code, data, CASE WHEN NOT hidden THEN hint END AS hint,
				CASE WHEN hidden AND error IS NOT NULL THEN 'row security hides the error' ELSE error END AS error
			FROM quantadb_mm.holds o, LATERAL (SELECT EXISTS (SELECT FROM quantadb_mm.guarded_tables
				WHERE name = subject OR subject LIKE 'schema %')) s (hidden)
			WHERE peer = r.name ORDER BY o.error IS NULL, since LIMIT 1) h ON true
		LEFT JOIN LATERAL (SELECT name, failure FROM quantadb_mm.due_copies
			WHERE region = r.name AND schema IS NOT NULL ORDER BY failure LIMIT 1) f (key, failure) ON true
		LEFT JOIN (SELECT name, (pg_identify_object('pg_class'::regclass, relation, 0)).identity COLLATE "default"
			FROM quantadb_mm.tables) n (shared, present) ON shared = h.subject,
		LATERAL (SELECT sum(greatest(found, differing))::bigint,
			CASE WHEN every(compared_at IS NOT NULL) THEN min(compared_at) END
			FROM quantadb_mm.pairs WHERE peer = r.name AND facts <> '{}'
				AND table_id IN (SELECT id FROM quantadb_mm.tables WHERE key <> '{}')) p (differing_rows, compared_at);
COMMENT ON VIEW quantadb_mm.peer_tables IS 'the columns of quantadb_peers that concern tables';

-- A peer that has been removed stays in the view while changes of it are held.
CREATE VIEW @extschema@.quantadb_peers AS
SELECT name, CASE WHEN t.held_table IS NOT NULL AND coalesce(p.state, 'streaming') = 'streaming' THEN 'holding'
	ELSE p.state END AS state,
	send_lag_bytes, receive_lag_bytes, lag_ms, last_received, wal_kept_bytes, apply_errors + t.failures AS apply_errors,
	slot, subscription,
	CASE WHEN p.state <> 'streaming' THEN p.why_not WHEN t.held_table IS NOT NULL THEN t.problem
		ELSE coalesce(p.why_not, t.problem) END AS why_not,
	coalesce(t.held_changes, 0) AS held_changes, t.held_table, t.held_error, t.held_row, t.differing_rows, t.compared_at
FROM quantadb_mm.get_peers() p FULL JOIN quantadb_mm.peer_tables t USING (name) ORDER BY name;
COMMENT ON VIEW @extschema@.quantadb_peers IS 'one row per other region; asks each of them, for up to 5 seconds';
COMMENT ON COLUMN @extschema@.quantadb_peers.name IS 'name of the peer''s region';
COMMENT ON COLUMN @extschema@.quantadb_peers.state IS
	'streaming, holding, disconnected, unreachable, disabled, incomplete, needs resync or standby';
COMMENT ON COLUMN @extschema@.quantadb_peers.send_lag_bytes IS 'WAL of this region that the peer has not confirmed';
COMMENT ON COLUMN @extschema@.quantadb_peers.receive_lag_bytes IS 'WAL of the peer that this region has not confirmed';
COMMENT ON COLUMN @extschema@.quantadb_peers.lag_ms IS
	'time that the peer took to apply a recent commit of this region';
COMMENT ON COLUMN @extschema@.quantadb_peers.last_received IS
	'when the apply worker last received a message from the peer';
COMMENT ON COLUMN @extschema@.quantadb_peers.wal_kept_bytes IS 'WAL that this region retains for the peer';
COMMENT ON COLUMN @extschema@.quantadb_peers.apply_errors IS
	'errors of the apply worker on this node, and failed attempts to apply changes that are held';
COMMENT ON COLUMN @extschema@.quantadb_peers.slot IS 'replication slot in this region from which the peer reads';
COMMENT ON COLUMN @extschema@.quantadb_peers.subscription IS 'subscription in this region that reads from the peer';
COMMENT ON COLUMN @extschema@.quantadb_peers.why_not IS 'the most urgent problem with this peer; null if there is none';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_changes IS 'changes of the peer that are held';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_table IS
	'table of the held change that fails; the oldest if there are several';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_error IS 'error of that change, unless row security hides it';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_row IS 'row of that change, if the current user can read the table';
COMMENT ON COLUMN @extschema@.quantadb_peers.differing_rows IS
	'rows of this region that the peer was found to lack, or to have with other values';
COMMENT ON COLUMN @extschema@.quantadb_peers.compared_at IS
	'every shared table has been compared with the peer at this time or later';

CREATE VIEW @extschema@.quantadb_shared_tables AS
SELECT name AS table_name, relation, kind, key, region_column, counters, delete_wins, h.region AS home
FROM quantadb_mm.tables LEFT JOIN quantadb_mm.homes h USING (name);
COMMENT ON VIEW @extschema@.quantadb_shared_tables IS 'tables that are replicated among the regions';

CREATE VIEW @extschema@.quantadb_shared_schemas AS
SELECT name AS schema_name, home, ddl, CASE WHEN only_home THEN 'home' END AS kind, position AS commands,
	(migration ->> 'time')::timestamptz AS migrating_since
FROM quantadb_mm.active_schemas;
COMMENT ON VIEW @extschema@.quantadb_shared_schemas IS 'schemas whose new tables are shared as they are created';
