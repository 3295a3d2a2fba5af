-- Declared migrations, and ranges for all sequences.

ALTER TABLE quantadb_mm.schemas ADD migration jsonb, ADD strays uuid[] NOT NULL DEFAULT '{}';

CREATE TABLE quantadb_mm.emptied (relation regclass PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.emptied IS 'shared tables that refuse queries until their rows have been copied again';
SELECT pg_extension_config_dump('quantadb_mm.emptied', '');

CREATE TABLE quantadb_mm.excluded (relation regclass PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.excluded IS 'tables and sequences that the user has excluded from a shared schema';
SELECT pg_extension_config_dump('quantadb_mm.excluded', '');

CREATE TABLE quantadb_mm.ranges (
	sequence text,
	number int,						-- of the region
	place text,						-- its quantadb_mm.place()
	high numeric NOT NULL,
	PRIMARY KEY (sequence, number, place));
COMMENT ON TABLE quantadb_mm.ranges IS 'the last range that each region has announced for a sequence';

DROP FUNCTION
	quantadb_mm.advance_sequences,
	quantadb_mm.added_beside, quantadb_mm.begin_home, quantadb_mm.check_restrictions, quantadb_mm.check_validation,
	quantadb_mm.convert, quantadb_mm.end_stops, quantadb_mm.force_sequences, quantadb_mm.has_applied,
	quantadb_mm.has_arrivals, quantadb_mm.has_copied_columns, quantadb_mm.has_later_writes, quantadb_mm.home_hint,
	quantadb_mm.is_copied_row, quantadb_mm.is_unused, quantadb_mm.judge, quantadb_mm.last_in_columns,
	quantadb_mm.last_in_keys, quantadb_mm.late_keys, quantadb_mm.lock_for_drop, quantadb_mm.log_kind,
	quantadb_mm.may_retire, quantadb_mm.moving_sequences, quantadb_mm.new_column_hint, quantadb_mm.note_addition,
	quantadb_mm.note_new, quantadb_mm.note_positions, quantadb_mm.pass_position, quantadb_mm.postpone_range,
	quantadb_mm.prepare_column_name, quantadb_mm.prepare_command, quantadb_mm.prepare_detach,
	quantadb_mm.prepare_drop, quantadb_mm.prepare_name, quantadb_mm.preview_schema, quantadb_mm.read_positions,
	quantadb_mm.recent_additions, quantadb_mm.refuse_or_take, quantadb_mm.replay, quantadb_mm.report_late_writes,
	quantadb_mm.require_stop, quantadb_mm.restrictions, quantadb_mm.retire_columns, quantadb_mm.retire_table,
	quantadb_mm.return_taken_tables, quantadb_mm.save_late_writes, quantadb_mm.sequence_positions,
	quantadb_mm.set_aside, quantadb_mm.stop_for_drop, quantadb_mm.stop_other_writers, quantadb_mm.stop_tables,
	quantadb_mm.take, quantadb_mm.take_sequences, quantadb_mm.try_stop, quantadb_mm.versions_since,
	quantadb_mm.warn_of_late_values, quantadb_mm.with_owned_parents;

DROP TABLE quantadb_mm.additions, quantadb_mm.former_names, quantadb_mm.late_writes, quantadb_mm.home_positions;
