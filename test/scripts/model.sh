#!/bin/sh
# Checks the models in test/model with spin: the protocol itself must have no
# violation, each mutation must have one.  Usage: model.sh [quick|full]
# quick leaves out the exhaustive runs, and tries only the first mutation of each model.
set -u
top=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
mode=${1:-full}
failed=0

# Most searches take less time than the optimization of their program would.
optimize=-O0

# run NAME EXPECTED FLAGS: EXPECTED is "holds" or "violated"
run()
{
	if [ "$mode" = quick ] && [ "$2" = violated ]; then
		[ "${mutated:-}" != "$model" ] || return 0
		mutated=$model
	fi
	cd "$work" || exit 1
	# shellcheck disable=SC2086
	spin -a $3 "$top/test/model/$model.pml" >spin.out 2>&1 &&
		gcc -w $optimize -DSAFETY -DCOLLAPSE -DMEMLIM=8000 -DVECTORSZ=2048 -o pan pan.c ||
		{ cat spin.out; echo "not ok - model $1: cannot be built"; failed=1; return; }
	./pan -m300000 >pan.out 2>&1
	got=unknown
	grep -q 'errors: 0$' pan.out && ! grep -qE 'max search depth|out of memory|memory limit' pan.out && got=holds
	grep -q 'assertion violated' pan.out && got=violated
	states=$(sed -n 's/^ *\([0-9.e+]*\) states, stored.*/\1/p' pan.out)
	if [ "$got" = "$2" ]; then
		echo "ok - model $1: $got ($states states)"
	else
		echo "not ok - model $1: expected $2, got $got ($states states)"
		failed=1
	fi
}

# A run of about a million states or more.
exhaustive()
{
	[ "$mode" = full ] || return 0
	optimize=-O2
	run "$@"
	optimize=-O0
}

model=founding
run "founding" holds ""
run "founding_from_data" holds "-DDATA"
exhaustive "founding_with_a_twin_and_a_lost_disk" holds "-DTWIN -DLOST"
run "founding_after_the_loss_of_all_disks" holds "-DALL_LOST"
run "founding_without_a_permission" violated "-DALL_LOST -DNO_PERMISSION"
run "a_majority_of_promises" violated "-DMAJORITY_PROMISES"
run "a_member_promises" violated "-DNO_MEMBER_VETO"
run "data_is_overwritten" violated "-DDATA -DNO_DATA_VETO"
run "founding_without_rounds" violated "-DNO_ROUNDS"
run "writes_while_forming" violated "-DTWIN -DNO_FORMING"
run "writes_once_a_majority_votes" violated "-DTWIN -DLOST -DMAJORITY_VOTES"

model=region_swap
run "region_swap" holds "-DLISTED"
exhaustive "region_swap_with_a_commit" holds "-DCOMMIT -DSTOPS=1"
run "a_swap_does_not_wait_for_raft" violated "-DNO_RAFT_WAIT"
run "the_old_region_loses_its_majority_early" violated "-DNO_OLD_MAJORITY"
run "a_swap_takes_a_vote_that_is_needed" violated "-DNO_LIVE_MAJORITY"
run "a_swap_is_never_undone" violated "-DNO_UNDO"
exhaustive "learners_vote_during_a_swap" violated "-DLEARNERS_VOTE"
run "the_list_undoes_a_swap" violated "-DLISTED -DLIST_APPLIES"
model=succession
run "succession" holds ""
run "a_majority_of_the_region_answers" violated "-DMAJORITY_ANSWERS"
run "a_candidate_answers" violated "-DCANDIDATES_ANSWER"
run "answers_to_an_earlier_survey" violated "-DOLD_ANSWERS"
run "a_founder_with_less_wal" violated "-DANY_WAL"
run "a_crash_undoes_a_recovery" violated "-DNO_RECORD"
run "a_notice_for_another_cluster" violated "-DANY_CLUSTER"
run "a_notice_of_a_removed_member" violated "-DANY_ISSUER"
run "a_notice_without_the_key" violated "-DANY_KEY"
run "a_volatile_notice" violated "-DVOLATILE_NOTICE"

model=operations
exhaustive "configuration" holds ""
run "a_promotion_before_the_configuration" violated "-DEARLY_PROMOTION"
run "a_minority_stores_the_configuration" violated "-DMINORITY_STORES"
run "rolling_restart" holds "-DRESTART"
run "two_members_have_the_turn" violated "-DRESTART -DSHARED_TURN"
run "a_turn_ends_before_the_restart" violated "-DRESTART -DEARLY_DONE"
run "a_cancellation_frees_the_turn" violated "-DRESTART -DCANCEL_FREES_TURN"

model=migration
run "migration" holds ""
run "a_cluster_before_the_list_of_standbys" violated "-DLATE_LIST"
run "a_volatile_list_of_standbys" violated "-DVOLATILE_LIST"
run "a_witness_replaces_the_standby" violated "-DWITNESS_COUNTS"
run "the_wait_ends_after_the_count" violated "-DSEPARATE_COUNT"
run "a_standby_leaves_without_a_list" violated "-DUNCHECKED_LEAVE"
run "the_primary_leaves_before_the_setting" violated "-DLATE_SETTING"

model=unlogged
run "unlogged" holds "-DTIMELINES=3"
exhaustive "unlogged_through_four_timelines" holds ""
run "a_parcel_without_the_last_check" violated "-DNO_CHECK"
run "a_draft_counts_as_sealed" violated "-DDRAFT_COUNTS"
run "a_parcel_of_an_earlier_primary" violated "-DANY_TIMELINE"
run "a_parcel_without_all_wal" violated "-DANY_FORK"
run "a_parcel_after_a_forced_return" violated "-DNEVER_OBSOLETE"
run "a_parcel_with_an_unlogged_xid" violated "-DNO_XID_RECORD"
run "a_crash_keeps_the_files" violated "-DCRASH_PARKS"

model=copies
run "a_learner_has_the_second_copy" holds ""
run "a_witness_has_the_second_copy" holds "-DWITNESS"
run "a_witness_removes_needed_wal" violated "-DWITNESS -DEARLY_REMOVAL"
run "a_witness_forgets_what_is_needed" violated "-DWITNESS -DUNKNOWN_HAS_ALL"
run "a_witness_with_a_gap_counts" violated "-DWITNESS -DANY_WITNESS"
run "a_witness_counts_without_a_limit" violated "-DWITNESS -DNO_LIMIT"
run "a_restart_ends_the_wait_for_a_learner" violated "-DVOLATILE_WAIT"
run "a_withdrawn_vote_ends_that_wait" violated "-DEARLY_END"

model=shards
exhaustive "shards" holds ""
exhaustive "a_deposed_caller_rolls_back" violated "-DOLD_ROLLBACKS"
run "a_deposed_caller_prepares" violated "-DOLD_PREPARES"
run "a_worker_forgets_the_epoch" violated "-DVOLATILE_EPOCH"
run "no_wait_for_older_commands" violated "-DNO_WAIT"
run "a_check_before_the_lock" violated "-DCHECK_BEFORE_LOCK"
run "a_list_records_no_epoch" violated "-DSILENT_LIST"
run "a_replica_lists" violated "-DREPLICA_LISTS"
run "a_deposed_worker_lists" violated "-DDEPOSED_LISTS"
run "a_commit_before_its_quorum" violated "-DEARLY_COMMIT"

model=shard_move
run "shard_move" holds ""
run "a_move_does_not_wait_on_the_source" violated "-DNO_SOURCE_WAIT"
run "a_move_ignores_prepared_transactions" violated "-DPREPARED_IGNORED"
run "a_move_copies_an_earlier_snapshot" violated "-DEARLY_SNAPSHOT"

model=sleep
run "sleep" holds ""
run "requests_pass_during_a_stop" violated "-DNO_HOLD"
run "logins_after_the_seal" violated "-DNO_SEAL"
run "a_report_from_before_the_seal" violated "-DOLD_REPORT"
run "a_stop_before_its_record" violated "-DLATE_RECORD"
run "a_failed_stop_is_forgotten" violated "-DFAILURE_IS_AWAKE"
run "a_primary_that_is_about_to_stop" violated "-DOLD_PRIMARY_SERVES"
run "the_record_outlives_the_wake" violated "-DKEPT_RECORD"
run "any_stopped_cluster_is_woken" violated "-DWAKE_WHEN_DOWN"
run "an_empty_wake_command_keeps_the_record" violated "-DNO_OPT_OUT"

model=replay
run "replay" holds ""
run "a_replay_after_a_rival" violated "-DLATE_REPLAY"
run "a_replay_checks_the_gate_before_it_locks" violated "-DEARLY_CHECK"
run "a_replay_skips_a_primary" violated "-DANY_EPOCH"
run "a_replay_of_an_aborted_transaction" violated "-DABORT_IGNORED"
run "a_primary_unlocks_as_it_steps_down" violated "-DEARLY_UNLOCK"
run "a_replay_compares_only_responses" violated "-DNO_DIGEST"
run "a_replay_reuses_a_lost_id" violated "-DNO_ADVANCE"

model=auto
blocks="-DBLOCKS -DSESSIONS=1 -DREPLICAS=1"
run "auto" holds ""
exhaustive "auto_with_two_commits" holds "-DWRITES=2"
exhaustive "auto_with_two_routers" holds "-DROUTERS=2 -DSTATE"
exhaustive "auto_with_a_failover" holds "-DFAILOVER"
exhaustive "auto_with_blocks" holds "-DBLOCKS"
exhaustive "auto_with_two_locks" holds "$blocks -DWRITES=2"
exhaustive "auto_with_blocks_and_a_failover" holds "-DBLOCKS -DSESSIONS=1 -DFAILOVER"
run "the_primary_hides_what_a_replica_has_shown" violated "-DNO_WAIT"
run "a_cancelled_wait_counts" violated "-DCANCELLED_WAIT"
run "a_wait_on_a_lost_link_counts" violated "-DLOST_WAIT"
run "rows_before_the_whole_response" violated "-DSTREAMED"
run "a_replica_runs_anything" violated "-DSTATE -DNO_LIST"
run "a_replica_keeps_old_settings" violated "-DSTATE -DOLD_SETTINGS"
run "a_replica_ignores_the_routers_position" violated "-DNO_FLOOR"
run "a_position_without_unconfirmed_commits" violated "-DQUORUM_ONLY"
run "a_position_without_unpublished_commits" violated "-DNO_STAND_IN"
run "a_position_without_the_sessions_lock" violated "$blocks -DNO_LOCK_POSITION"
run "a_strict_read_does_not_ask" violated "-DROUTERS=2 -DNO_QUESTION"
run "a_strict_read_is_not_confirmed" violated "-DSESSIONS=1 -DFAILOVER -DNO_CONFIRMATION"
run "a_read_does_not_raise_the_position" violated "-DSESSIONS=1 -DNO_RAISE"
run "a_strict_read_does_not_raise_the_position" violated "-DNO_STRICT_RAISE"
run "a_session_survives_its_discarded_read" violated "-DSESSIONS=1 -DFAILOVER -DNO_HISTORY"
run "a_read_before_the_next_primarys_check" violated "-DFAILOVER -DNO_PRIMARY"
run "a_read_on_a_discarded_timeline" violated "-DSESSIONS=1 -DWRITES=2 -DFAILOVER -DANY_TIMELINE"
run "a_read_on_an_unknown_timeline" violated "-DSESSIONS=1 -DFAILOVER -DLATER_TIMELINE"
run "a_handover_without_locks" violated "$blocks -DNO_RELOCK"
run "a_handover_ignores_the_log" violated "$blocks -DNO_LOCK_LOG"
run "a_handover_ignores_the_lock_in_replay" violated "$blocks -DLATER_LOCKS"
exhaustive "a_handover_trusts_a_short_log" violated "$blocks -DWRITES=2 -DSHORT_LOG"
exhaustive "the_log_of_locks_is_out_of_order" violated "$blocks -DWRITES=2 -DUNORDERED_LOG"
run "a_declined_response_moves_the_block" violated "$blocks -DDECLINED_POSITION"
run "a_handover_to_the_next_primary" violated "$blocks -DFAILOVER -DANY_PRIMARY"

model=stand_in
run "stand_in" holds ""
run "a_command_does_not_recall" violated "-DNO_RECALL"
run "a_drain_does_not_recall" violated "-DNO_DRAIN_RECALL"
run "an_answer_without_the_block" violated "-DEMPTY_ANSWER"
run "a_stand_in_misses_an_ending_lock" violated "-DNO_WAIT"
run "a_recalled_router_does_not_ask" violated "-DNO_CHECK"
run "a_block_ends_before_its_stand_in" violated "-DUNCHECKED_END"
run "a_check_ignores_the_log" violated "-DNO_LOG"
run "a_block_begins_in_a_drain" violated "-DCHECK_IN_DRAIN"
run "a_recall_ends_before_its_command" violated "-DEARLY_GRANT"
run "a_recall_ends_without_a_position" violated "-DNO_POSITION"
run "a_backend_is_exposed_too_late" violated "-DLATE_EXPOSURE"

model=pool
run "pool" holds ""
run "jobs_are_taken_from_an_open_run" violated "-DNO_CLOSE"
run "a_backend_continues_a_closed_run" violated "-DBLIND_ANSWER"
run "a_job_joins_a_closed_run" violated "-DBLIND_SUBMIT"
run "a_finished_run_stays_open" violated "-DSTAYS_OPEN"
run "an_answer_before_its_response" violated "-DLATE_CELL"
run "a_damaged_word_is_trusted" violated "-DNO_WORD_CHECK"
run "a_damaged_cell_is_trusted" violated "-DNO_CELL_CHECK"

model=home
run "home" holds ""
exhaustive "home_with_two_events" holds "-DEVENTS=2"
exhaustive "home_without_a_barrier" holds "-DEVENTS=2 -DWRITES=1 -DNO_BARRIER"
run "the_old_home_keeps_writing" violated "-DNO_STOP"
run "a_handover_before_the_writers" violated "-DNO_WRITER_WAIT"
run "a_home_without_its_copy" violated "-DEVENTS=2 -DSTALE_TARGET"
run "a_later_term_is_applied" violated "-DNO_BARRIER -DNO_HOLD"
run "an_earlier_term_is_applied" violated "-DEVENTS=2 -DNO_SKIP"
run "an_earlier_era_is_not_reported" violated "-DEVENTS=2 -DWRITES=1 -DNO_ERA_REPORT"
run "two_forced_moves_share_an_era" violated "-DEVENTS=2 -DNO_ERA_ID"
run "no_copy_after_a_forced_move" violated "-DNO_ANNOUNCED_COPY"
run "a_copy_reports_nothing" violated "-DNO_COPY_REPORT"
run "a_copy_before_the_writers" violated "-DNO_COPY_WAIT"
run "changes_are_dropped_during_a_copy" violated "-DNO_COPY_HOLD"
run "a_copied_change_is_applied" violated "-DNO_FILTER"
run "a_snapshot_outlives_its_term" violated "-DEVENTS=2 -DOLD_FILTER"
run "a_copy_from_a_former_home" violated "-DEVENTS=2 -DANY_SOURCE"
run "a_copy_outlives_its_term" violated "-DEVENTS=2 -DKEPT_COPY"
run "no_copy_after_a_gap" violated "-DNO_GAP_COPY"
run "a_gap_hides_a_term" violated "-DEVENTS=2 -DNO_GAP_TERM"

model=foreign_keys
run "foreign_keys" holds ""
exhaustive "foreign_keys_with_a_move" holds "-DINSERTS=1 -DMOVES=1 -DABORTS=1"
exhaustive "foreign_keys_with_two_writes" holds "-DWRITES=2"
exhaustive "foreign_keys_with_two_deletes" holds "-DDELETES=2 -DABORTS=1"
run "a_fence_refuses_nothing" violated "-DNO_FENCE"
run "a_fence_allows_an_unchanged_key" violated "-DUNCHANGED_KEY"
run "a_fence_before_the_writers" violated "-DNO_WRITER_WAIT"
run "a_child_before_its_parent" violated "-DINSERTS=1 -DNO_CHILD_CHECK"
run "a_delete_before_its_cascade" violated "-DNO_PARENT_CHECK"
run "a_delete_does_not_wait" violated "-DNO_WAIT"
run "a_delete_waits_only_for_the_home" violated "-DWRITES=2 -DHOME_WAIT"
run "a_delete_waits_for_too_little" violated "-DEARLY_MARKS"
run "a_delete_never_aborts" violated "-DNO_ABORT"
run "an_unfence_before_the_delete" violated "-DEARLY_UNFENCE"
exhaustive "an_unfence_of_another_delete" violated "-DDELETES=2 -DABORTS=1 -DANY_UNFENCE"
run "a_fence_after_its_unfence" violated "-DABORTS=1 -DONE_UNFENCE"
run "a_held_delete_is_retried_alone" violated "-DINSERTS=1 -DNO_PREFIX"
run "a_move_before_the_deletes" violated "-DINSERTS=1 -DMOVES=1 -DEARLY_MOVE"

model=declared_migration
short="-DENTRIES=2"
run "declared_migration" holds "-DLOSS=0"
if [ "$mode" = full ]; then
	run "declared_migration_without_a_mirror" holds "-DLOSS=2"
	run "declared_migration_with_a_restored_mirror" holds "-DRESTORE=1"
	run "declared_migration_with_a_restored_home" holds "-DRESTORE=0"
	run "declared_migration_with_a_gap" holds "-DGAP"
	run "declared_migration_with_a_deposed_home" holds "-DFORCE"
	run "declared_migration_with_a_removed_mirror" holds "-DSPLIT=0"
	run "declared_migration_with_a_removed_home" holds "-DSPLIT=1"
	run "declared_migration_with_a_gap_and_a_loss" holds "$short -DGAP -DLOSS=0"
	run "declared_migration_with_a_restore_and_a_loss" holds "$short -DRESTORE=1 -DLOSS=0"
	run "declared_migration_with_a_restore_and_a_split" holds "$short -DRESTORE=1 -DSPLIT=1"
	run "declared_migration_with_a_loss_and_a_split" holds "$short -DLOSS=2 -DSPLIT=0"
fi
run "a_migration_without_fences" violated "-DNO_FENCE"
run "a_migration_without_a_drain" violated "-DNO_DRAIN"
run "a_migration_among_other_peers" violated "$short -DLOSS=2 -DSPLIT=0 -DOTHER_PEERS"
run "strays_are_read_after_the_drain" violated "-DSPLIT=1 -DLATE_STRAYS"
run "a_new_slot_during_a_begin" violated "-DRESTORE=1 -DNO_SLOT_WAIT"
run "a_row_from_before_an_entry" violated "-DSPLIT=1 -DOLD_ROWS"
run "a_row_ahead_of_its_entry" violated "-DNO_HOLD"
run "a_fence_ends_with_its_peer" violated "-DLOSS=0 -DEARLY_LIFT"
run "a_begin_before_an_old_fence_ends" violated "-DLOSS=0 -DEARLY_BEGIN"
run "a_fence_ends_without_a_stray" violated "-DSPLIT=1 -DNO_STRAY"
run "a_restored_region_has_no_stray" violated "$short -DRESTORE=1 -DSPLIT=1 -DNO_RESTORED_STRAY"
run "an_entry_in_an_unlisted_region" violated "-DSPLIT=0 -DNO_LIST"
run "a_fetched_entry_keeps_the_rows" violated "-DGAP -DNO_EMPTYING"
run "an_entry_ignores_a_due_copy" violated "-DGAP -DDUE_COPY_IGNORED"
run "an_emptied_table_is_read" violated "-DGAP -DEMPTY_READS"
run "an_emptied_table_is_copied" violated "-DGAP -DEMPTY_SOURCE"
run "the_last_copy_is_emptied" violated "$short -DGAP -DLOSS=0 -DEMPTY_LOG"
run "no_exchange_after_a_removal" violated "-DLOSS=2 -DNO_SECOND_EXCHANGE"
run "a_new_home_ends_without_a_begin" violated "-DLOSS=0 -DEARLY_END"
run "a_new_home_writes_without_a_begin" violated "-DLOSS=0 -DEARLY_WRITE"
run "an_entry_of_a_deposed_home" violated "-DFORCE -DDEPOSED_ENTRY"

model=upgrade
run "upgrade" holds ""
run "an_election_during_the_freeze" violated "-DNO_FREEZE"
run "staging_without_all_wal" violated "-DEARLY_STAGE"
run "a_majority_decides_the_upgrade" violated "-DMAJORITY_DECIDES"
run "an_abort_after_the_decision" violated "-DLATE_ABORT"
run "a_switch_before_the_decision" violated "-DEARLY_SWITCH"
run "a_flush_of_an_earlier_start" violated "-DSTALE_FLUSH"
run "an_old_server_is_elected" violated "-DOLD_ELECTED"
run "upgrade_with_a_witness" holds "-DWITNESS"
run "a_witness_discards_wal_before_the_decision" violated "-DWITNESS -DEARLY_DISCARD"
run "a_witness_hands_over_old_wal" violated "-DWITNESS -DNO_DISCARD"
run "a_witness_discards_new_wal" violated "-DWITNESS -DSECOND_DISCARD"

model=recovery
run "recovery" holds ""
run "a_crashed_primary_is_consistent_early" violated "-DSTALE_RECOVERY_POINT"
run "page_images_by_an_older_redo_point" violated "-DOWN_REDO_POINT"
run "a_segment_is_received_again" violated "-DWHOLE_SEGMENT"
run "a_torn_record_is_continued" violated "-DONLY_CONTINUATION"
run "a_page_is_written_before_its_wal" violated "-DUNLOCKED_WRITE"
run "recovery_ends_before_acknowledged_wal" violated "-DEARLY_END"

model=protocol
resync="-DL=2 -DE=2 -DCRASHES=0 -DRESYNC"
growing="-DL=2 -DE=2 -DCRASHES=0 -DGROWING"
leases="-DL=2 -DE=2 -DCRASHES=0 -DLEASES"
run "one_voter_grows_to_three" holds "-DL=2 -DJOINING -DCRASHES=0"
run "without_closing_a_change" violated "-DL=3 -DJOINING -DNO_CLOSE -DCRASHES=0"
run "a_new_voter_loses_its_vote" holds "-DL=2 -DE=2 -DJOINING -DWITHDRAW -DCRASHES=0"
run "a_vote_is_withdrawn_after_its_change_closed" violated "$growing -DWITHDRAW -DLATE_WITHDRAWAL"
exhaustive "three_voters_grow_to_five" holds "$growing -DWITHDRAW"
run "five_without_closing_a_change" violated "$growing -DNO_CLOSE"
run "counting_by_a_later_epochs_number" violated "$growing -DLATE_NUMBER"
run "data_is_replaced" holds "$resync"
run "data_is_replaced_and_nodes_crash" holds "-DL=2 -DE=2 -DRESYNC"
run "acks_kept_while_data_is_copied" violated "$resync -DKEPT_ACKS"
run "report_before_data_is_whole" violated "$resync -DEARLY_REPORT"
run "copy_of_an_older_epoch" violated "$resync -DOLD_PLAN"
run "lost_disk" holds "-DL=2 -DE=2 -DCRASHES=0 -DLOST=1"
run "lost_disk_keeps_its_identity" violated "-DL=2 -DE=2 -DCRASHES=0 -DLOST=1 -DOLD_IDENTITY"
run "lost_disk_is_replaced" holds "-DL=2 -DE=2 -DCRASHES=0 -DLOST=1 -DREPLACE"
run "replacement_keeps_the_vote" violated "-DL=2 -DE=2 -DCRASHES=0 -DLOST=1 -DREPLACE -DKEPT_VOTE"
run "wal_is_damaged" holds "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED"
exhaustive "more_wal_is_damaged" holds "-DL=3 -DE=2 -DCRASHES=0 -DDAMAGED"
run "damage_is_taken_for_the_end" violated "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED -DNO_FLOOR"
run "the_floor_is_lost" holds "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED -DLOST_FLOOR"
run "a_lost_floor_is_ignored" violated "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED -DLOST_FLOOR -DTRUSTED_REPORT"
run "a_floor_returns_too_early" violated "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED -DLOST_FLOOR -DEARLY_FLOOR"
run "wal_is_reverted" holds "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED -DREVERTED"
run "known_commits_are_ignored" violated "-DL=2 -DE=2 -DCRASHES=0 -DDAMAGED -DREVERTED -DNO_KNOWN_COMMIT"
run "two_data_nodes_and_a_witness" holds "-DL=3 -DE=2 -DCRASHES=0 -DWITNESS"
run "a_voter_beyond_the_retention_limit" holds "-DL=3 -DE=2 -DCRASHES=0 -DWITNESS -DBEYOND_LIMIT"
run "a_witness_that_begins_anew_too_early" violated "-DL=3 -DE=2 -DCRASHES=0 -DWITNESS -DEARLY_WITNESS"
run "leases" holds "$leases"
run "with_short_leases" violated "$leases -DSHORT_LEASES"
exhaustive "without_log_matching" violated "-DL=3 -DNO_MATCH"
run "with_old_acks" violated "-DL=3 -DOLD_ACKS"
run "with_a_volatile_promise" violated "-DL=2 -DE=2 -DVOLATILE_PROMISE"
run "matching_only_flushed_wal" violated "-DL=2 -DE=2 -DMATCH_FLUSHED"
run "quorum_past_the_primarys_flush" violated "$resync -DUNCAPPED"
exhaustive "reports_by_lsn_alone" violated "-DL=4 -DCRASHES=0 -DLSN_ONLY"
exhaustive "one_voter_grows_to_three_more_entries" holds "-DL=3 -DJOINING -DCRASHES=0"
exhaustive "protocol" holds "-DL=3"
exit $failed
