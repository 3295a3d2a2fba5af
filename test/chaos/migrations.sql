-- The schema of MigrationsLoad.pm, and the transactions of its clients.
--
-- Each write appends its number to column "history" of one row, so a row names all the writes that it has overwritten.
-- A restore would take back a ledger in a table.

CREATE SCHEMA app;

-- The key is 1 to 5 for the rows that are there from the beginning.
CREATE FUNCTION work(action text, w bigint, n int) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
	here text := public.quantadb_local_region();
	k int := 1 + n % 5;
	waits bool := EXISTS (SELECT FROM quantadb_mm.active_schemas WHERE migration IS NOT NULL AND home <> here)
		OR EXISTS (SELECT FROM quantadb_mm.homes WHERE copy_due)
		OR EXISTS (SELECT FROM quantadb_mm.exchanges WHERE blocks_writes);
BEGIN
	CASE action
	WHEN 'note' THEN INSERT INTO app.notes (region, history) VALUES (here, ARRAY[w]);
	WHEN 'edit' THEN UPDATE app.notes SET history = history || w
		WHERE id = (SELECT id FROM app.notes WHERE region = here ORDER BY md5(id::text || k) LIMIT 1);
	WHEN 'erase' THEN
		WITH gone AS (DELETE FROM app.notes
			WHERE id = (SELECT id FROM app.notes WHERE region = here ORDER BY md5(id::text || k) LIMIT 1)
			RETURNING history)
		INSERT INTO app.events (what, history) SELECT action, history || w FROM gone;
	WHEN 'draft' THEN UPDATE app.drafts SET history = history || w WHERE id = k;
	WHEN 'view' THEN
		UPDATE app.pages SET views = views + 1 WHERE id = k;
		INSERT INTO app.events (what, history) VALUES (action, ARRAY[w]);
	WHEN 'register' THEN INSERT INTO app.users (name, history) VALUES (w, ARRAY[w]);
	WHEN 'login' THEN UPDATE app.users SET history = history || w WHERE id = k;
	WHEN 'post' THEN INSERT INTO app.posts (author, history) VALUES (k, ARRAY[w]);
	WHEN 'order' THEN INSERT INTO app.orders (history) VALUES (ARRAY[w]);
	END CASE;
	RETURN FOUND;
EXCEPTION WHEN unique_violation OR foreign_key_violation THEN
	-- In a region that waits for a migration's end or for copies, a constraint can object before the refusal.
	RAISE USING ERRCODE = CASE WHEN waits THEN '55000' ELSE SQLSTATE END, MESSAGE = SQLERRM;
END
$$;

-- As with the tools for online migrations, these triggers keep a copy current.  They see only local writes.
CREATE FUNCTION copy_column() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	NEW.moved := NEW.history;
	RETURN NEW;
END
$$;

CREATE FUNCTION copy_row() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE format('DELETE FROM %s WHERE id = $1', tg_argv[0]) USING OLD.id;
	IF tg_op <> 'DELETE' THEN
		EXECUTE format('INSERT INTO %1$s SELECT * FROM jsonb_populate_record(NULL::%1$s, $1)', tg_argv[0])
		USING to_jsonb(NEW);
	END IF;
	RETURN NULL;
END
$$;
