/*
 * sleep.pml
 *		Model of the protocol by which a router member stops an idle cluster and starts it again (I25).
 *
 * The servers are one process here.  The sleep command only requests their stop, which takes effect
 * at any later time unless a wake command succeeds first.  Either command can fail, or end with a
 * crash of the router member, before or after it has had its effect.  The wake of single members that
 * stay behind is not modeled, nor are commands whose success is false; test/unit/test_sleep.c has their rules.
 *
 * Three things must hold.  No stop of ours meets a session.  Servers that we have stopped are recorded
 * as such, so that they are woken.  Servers that an administrator has stopped are not woken.  Rules that
 * can be removed:
 *	NO_HOLD				the router keeps passing requests on
 *	NO_SEAL				a member that has reported no session still accepts direct ones
 *	OLD_REPORT			a report from before the seal counts
 *	LATE_RECORD			the record is written after the sleep command
 *	FAILURE_IS_AWAKE	a failed sleep command is assumed to have stopped nothing
 *	OLD_PRIMARY_SERVES	a primary that has not restarted counts as woken
 *	KEPT_RECORD			the record outlives a successful wake command
 *	WAKE_WHEN_DOWN		a client wakes any cluster that is down
 *	NO_OPT_OUT			an empty wake command does not remove the record
 */
mtype = { awake, holding, sealing, stopping, asleep, waking };

mtype		phase = awake;
bool		record;				/* durable: a wake is owed */
bool		held;				/* by the router */
bool		ran;				/* the sleep command, in this phase */

bool		up = true;
bool		sealed;
bool		stop_pending;
bool		ours;				/* we have stopped the servers */
bool		disturbed;			/* a wake command has ended since the seal */
bool		forbidden;			/* an administrator wants them to stay stopped */
bool		can_wake = true;		/* there is a wake command */

bool		routed;				/* a request is on a server */
bool		direct;
bool		waiting;

inline become_awake()
{
	phase = awake; held = false; sealed = false; ran = false
}

inline wake_effect()
{
	assert(!forbidden);
	stop_pending = false; up = true; ours = false
}

active proctype clients()
{
end:
	do
	:: atomic { !routed && !waiting -> waiting = true }
#ifdef NO_HOLD
	:: atomic { waiting && up -> waiting = false; routed = true }
#else
	:: atomic { waiting && up && !held -> waiting = false; routed = true }
#endif
	:: atomic { routed -> routed = false }
#ifdef NO_SEAL
	:: atomic { !direct && up -> direct = true }
#else
	:: atomic { !direct && up && !sealed -> direct = true }
#endif
	:: atomic { direct -> direct = false }
	od
}

active proctype platform()
{
end:
	do
	/* After a failed wake, the stop is an ordinary shutdown for the sessions. */
	:: atomic { stop_pending -> assert(disturbed || (!routed && !direct));
		stop_pending = false; ours = up || ours; up = false; sealed = false; routed = false; direct = false }
	:: assert(!(ours || stop_pending) || record || !can_wake)
	od
}

active proctype administrator()
{
end:
	do
	/* A plain stop, while the cluster is awake or has not yet agreed to sleep. */
	:: atomic { up && !sealed && !stop_pending && (phase == awake || phase == holding || phase == sealing) ->
		up = false; forbidden = true; routed = false; direct = false }
	/* At any other time, a stop cannot be told from ours, so the wake command must be removed. */
	:: atomic { can_wake -> can_wake = false; forbidden = true; up = false; sealed = false; routed = false; direct = false;
#ifndef NO_OPT_OUT
		record = false; become_awake()
#endif
		}
	:: atomic { !can_wake && !stop_pending -> can_wake = true; ours = false }
	:: atomic { !up && !stop_pending && phase == awake && can_wake -> up = true; forbidden = false }
	od
}

active proctype router_member()
{
end:
	do
	:: atomic { phase == awake && can_wake && up && !waiting && !direct -> phase = holding }
	:: atomic { phase == holding && !routed -> held = true; phase = sealing }
	:: atomic { phase == sealing && up && !sealed -> sealed = true }
	:: atomic { (phase == holding || phase == sealing) -> become_awake() }
#ifdef OLD_REPORT
	:: atomic { phase == sealing -> sealed = up;
#else
	:: atomic { phase == sealing && sealed && !direct ->
#endif
		phase = stopping; disturbed = false;
#ifndef LATE_RECORD
		record = true
#endif
		}
	:: atomic { phase == stopping && !ran -> ran = true; stop_pending = true }
	:: atomic { phase == stopping && ran && !up && !stop_pending -> record = true; phase = asleep }

	/* The sleep command fails or times out. */
#ifdef FAILURE_IS_AWAKE
	:: atomic { phase == stopping -> record = false; become_awake() }
#else
	:: atomic { phase == stopping -> phase = waking }
#endif
	:: atomic { phase == asleep && waiting && can_wake -> phase = waking }
#ifdef WAKE_WHEN_DOWN
	:: atomic { phase == awake && waiting && can_wake && !up -> phase = waking }
#endif

	/* The wake command succeeds, fails after its effect, or fails without one. */
	:: atomic { phase == waking && can_wake -> wake_effect();
#ifndef KEPT_RECORD
		record = false;
#endif
		become_awake() }
	:: atomic { phase == waking && can_wake -> wake_effect(); disturbed = true; held = false; sealed = false }
	:: atomic { phase == waking -> disturbed = true; held = false; sealed = false }

	/* The cluster serves although the command fails.  quantadb.sleep_timeout outlasts a pending stop. */
#ifdef OLD_PRIMARY_SERVES
	:: atomic { phase == waking && up -> record = false; become_awake() }
#else
	:: atomic { phase == waking && up && !stop_pending -> record = false; become_awake() }
#endif

	/* A crash. */
	:: atomic { record -> ran = false; held = true; phase = (phase == asleep -> asleep : waking) }
	:: atomic { !record -> become_awake() }
	od
}
