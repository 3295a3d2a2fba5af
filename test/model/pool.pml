/*
 * pool.pml
 *		Model of a run, in which the router gives requests to a shared backend through shared memory (I43).
 *
 * Each job is the request of another session.  The router submits jobs and collects responses in any order, and can end
 * the run at any time.  It then gives the link to the current job, and the later ones to another backend.  The backend
 * can send any response through the link instead.  Once, a stray write can damage the word or a cell.
 *
 * No job may be executed twice, and no session may get anything but its own response.  Each job is answered, unless the
 * router knows that it is in doubt.
 *
 * Rules that can be removed:
 *	NO_CLOSE		the router takes jobs back without closing the run
 *	BLIND_ANSWER	the backend continues in a run that is closed
 *	BLIND_SUBMIT	the router submits to a run that is closed
 *	STAYS_OPEN		the backend leaves the run open when it has answered all jobs
 *	LATE_CELL		it counts a job as answered before it writes the response
 *	NO_WORD_CHECK	the word has no checksum
 *	NO_CELL_CHECK	a cell has none
 */
#define JOBS		3
#define REQUEST		10
#define RESPONSE	20
#define NOISE		99

/* Shared memory.  Job 0 goes through the link. */
byte		submitted = 1;
byte		answered;
bool		is_closed;
bool		is_damaged;
byte		cells[JOBS];

chan		link = [1] of { byte };
byte		executions[JOBS];
bool		is_asleep;

#ifdef NO_WORD_CHECK
#define word_is_valid		true
#else
#define word_is_valid		(!is_damaged)
#endif
#ifdef NO_CELL_CHECK
#define is_valid(cell)		true
#else
#define is_valid(cell)		(cell != NOISE)
#endif
#ifdef BLIND_ANSWER
#define may_answer			word_is_valid
#else
#define may_answer			(word_is_valid && !is_closed)
#endif
#ifdef BLIND_SUBMIT
#define may_submit			word_is_valid
#else
#define may_submit			(word_is_valid && !is_closed)
#endif

inline execute(job)
{
	executions[job]++;
	assert(executions[job] == 1)
}

active proctype backend()
{
	byte		job = 0;
	bool		is_last;

	do
	::	execute(job);
		if
		::	link!RESPONSE + job; break
		::	skip
		fi;
#ifndef LATE_CELL
		cells[job] = RESPONSE + job;
#endif
		atomic {
			if
			::	may_answer ->
				answered = job + 1;
				is_last = answered >= submitted;
#ifndef STAYS_OPEN
				is_closed = is_closed || is_last
#endif
			::	else -> link!RESPONSE + job; break
			fi
		}
#ifdef LATE_CELL
		cells[job] = RESPONSE + job;
#endif
		job++;
		if
		::	is_last || job == JOBS -> break
		::	else
		fi;
		atomic {
			if
			::	is_valid(cells[job]) -> assert(cells[job] == REQUEST + job)
			::	else -> link!NOISE; break		/* it exits */
			fi
		}
	od;
	is_asleep = true
}

active proctype stray_write()
{
	if
	::	atomic { is_damaged = true; if :: answered = 0 :: answered = 1 :: answered = JOBS fi }
	::	cells[0] = NOISE
	::	cells[1] = NOISE
	::	skip
	fi
}

/* Relays the responses before "until".  The run is abandoned if one is damaged, and all others are in doubt. */
inline collect()
{
	if
	::	until < collected || until > own_submitted -> goto abandoned
	::	else
	fi;
	do
	::	atomic {
			collected < until ->
			if
			::	is_valid(cells[collected]) -> assert(cells[collected] == RESPONSE + collected); collected++
			::	else -> goto abandoned
			fi
		}
	::	else -> break
	od
}

active proctype router()
{
	byte		own_submitted = 1;
	byte		collected = 0;
	byte		until;
	byte		later;
	byte		response;

	do
	::	own_submitted < JOBS ->
		cells[own_submitted] = REQUEST + own_submitted;
		atomic {
			if
			::	may_submit -> own_submitted++; submitted = own_submitted
			::	else -> break
			fi
		}
	::	atomic { word_is_valid -> until = answered }
		collect()
	::	break
	od;
	atomic {
		if
		::	word_is_valid
		::	else -> goto abandoned
		fi;
#ifndef NO_CLOSE
		is_closed = true;
#endif
		until = answered
	}
	collect();
	for (later : collected + 1 .. own_submitted - 1) {
		execute(later)
	}
	if
	::	collected < own_submitted ->
		is_asleep;
		assert(nempty(link));
		link?response;
		assert(response == RESPONSE + collected || response == NOISE)
	::	else
	fi;
abandoned:
	skip
}
