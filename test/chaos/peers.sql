-- The tables of the multi-master chaos run, and the function that writes to them; see PeersLoad.pm.
-- In each row, "w" identifies the write that produced it, and "replaced" the write before that one.

CREATE TABLE items (k int PRIMARY KEY, w bigint NOT NULL, replaced bigint, note text);
ALTER TABLE items ALTER note SET STORAGE EXTERNAL;
CREATE TABLE pages (k int PRIMARY KEY, w bigint NOT NULL, replaced bigint, note text, views bigint NOT NULL);
CREATE TABLE orders (region text, k int, w bigint NOT NULL, replaced bigint, note text, PRIMARY KEY (region, k));

-- Not shared.  It commits with the writes, so it settles each outcome that a client did not learn.
CREATE TABLE ledger (tbl text, k int, w bigint, action text, replaced bigint, digest text, amount int);

CREATE FUNCTION work(id bigint, action text, key int, n int) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	new_note text := (SELECT string_agg(md5(id || ' ' || i), '') FROM generate_series(1, n) i);
BEGIN
	CASE action
	WHEN 'insert' THEN
		INSERT INTO items VALUES (key, id, NULL, new_note);
		INSERT INTO ledger VALUES ('items', key, id, 'put', NULL, md5(new_note));
	WHEN 'upsert' THEN
		WITH r AS (INSERT INTO items VALUES (key, id, NULL, new_note)
			ON CONFLICT (k) DO UPDATE SET w = id, replaced = items.w, note = new_note RETURNING *)
		INSERT INTO ledger SELECT 'items', k, w, 'put', replaced, md5(note) FROM r;
	WHEN 'update' THEN
		WITH r AS (UPDATE items SET w = id, replaced = w, note = new_note WHERE k = key RETURNING *)
		INSERT INTO ledger SELECT 'items', k, w, 'put', replaced, md5(note) FROM r;
	WHEN 'touch' THEN			-- several rows, whose large values stay unchanged
		WITH r AS (UPDATE items SET w = id, replaced = w WHERE k BETWEEN key AND key + 1 RETURNING *)
		INSERT INTO ledger SELECT 'items', k, w, 'put', replaced, md5(note) FROM r;
	WHEN 'delete' THEN
		WITH r AS (DELETE FROM items WHERE k = key RETURNING *)
		INSERT INTO ledger SELECT 'items', k, id, 'delete', w FROM r;
	WHEN 'undo' THEN
		BEGIN
			UPDATE items SET w = id, replaced = w WHERE k = key;
			UPDATE pages SET views = views + 1000 WHERE k = key;
			RAISE SQLSTATE 'UNDO0';
		EXCEPTION WHEN SQLSTATE 'UNDO0' THEN
			NULL;
		END;
	WHEN 'count' THEN
		WITH r AS (UPDATE pages SET views = views + n WHERE k = key RETURNING *)
		INSERT INTO ledger SELECT 'pages', k, id, 'count', NULL, NULL, n FROM r;
	WHEN 'edit' THEN			-- the increment counts even if the rest of the write loses
		WITH r AS (UPDATE pages SET w = id, replaced = w, note = md5(id::text), views = views + n WHERE k = key RETURNING *)
		INSERT INTO ledger SELECT 'pages', k, w, 'put', replaced, md5(note), n FROM r;
	WHEN 'order' THEN
		WITH r AS (INSERT INTO orders VALUES (quantadb_local_region(), key, id, NULL, new_note)
			ON CONFLICT (region, k) DO UPDATE SET w = id, replaced = orders.w RETURNING *)
		INSERT INTO ledger SELECT 'orders', k, w, 'put', replaced, md5(note) FROM r;
	WHEN 'cancel' THEN
		WITH r AS (DELETE FROM orders WHERE region = quantadb_local_region() AND k = key RETURNING *)
		INSERT INTO ledger SELECT 'orders', k, id, 'delete', w FROM r;
	END CASE;
	IF NOT FOUND OR action = 'undo' THEN
		INSERT INTO ledger (w, action) VALUES (id, 'none');
	END IF;
END
$$;
