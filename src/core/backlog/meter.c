/*-------------------------------------------------------------------------
 *
 * meter.c
 *		Measure the rate of replay from samples of its position.
 *
 * Only an interval in which replay never ran out of WAL shows how fast it can be.  Any other interval
 * gives a lower bound, and one in which replay was held gives nothing.  The cost of a byte depends on
 * the workload and on the caches, so only the last two seconds of work count.
 *
 *-------------------------------------------------------------------------
 */
#include "core/backlog/meter.h"

#define SPAN_US			250000

/* A shorter backlog may have been one slow record, which says nothing about the next backlog. */
#define LONG_SPANS		4

/* A running replay is measured within a span, so a low guess costs little.  A held one is not measured at all. */
#define RUNNING_RATE	(1024 * 1024)
#define HELD_RATE		(32 * 1024 * 1024)

static uint64_t
greater(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t
rate_of(QdbReplaySpan span)
{
	return greater((uint64_t) ((double) span.bytes * 1e6 / (double) span.us), 1);
}

static uint64_t
current_rate(const QdbReplayMeter *meter)
{
	QdbReplaySpan sum = {0};

	for (uint64_t i = 0; i < meter->nspans && i < QDB_METER_SPANS; i++)
	{
		sum.bytes += meter->spans[i].bytes;
		sum.us += meter->spans[i].us;
	}
	return rate_of(sum);
}

static void
note_work(QdbReplayMeter *meter, QdbReplaySpan step)
{
	meter->easy = (QdbReplaySpan) {0};
	if (step.bytes == 0)
	{
		meter->stalled_us += step.us;
		return;
	}
	meter->busy.bytes += step.bytes;
	meter->busy.us += step.us + meter->stalled_us;
	meter->stalled_us = 0;
	if (meter->busy.us < SPAN_US)
		return;
	meter->spans[meter->nspans++ % QDB_METER_SPANS] = meter->busy;
	meter->busy = (QdbReplaySpan) {0};
}

static void
note_ease(QdbReplayMeter *meter, QdbReplaySpan step)
{
	if (meter->nspans >= LONG_SPANS)
	{
		meter->remembered = current_rate(meter);
		meter->at_least = 0;
	}
	meter->nspans = 0;
	meter->busy = (QdbReplaySpan) {0};
	meter->stalled_us = 0;
	meter->easy.bytes += step.bytes;
	meter->easy.us += step.us;
	if (meter->easy.us < SPAN_US)
		return;
	meter->at_least = greater(meter->at_least, rate_of(meter->easy));
	meter->easy = (QdbReplaySpan) {0};
}

static void
note_interval(QdbReplayMeter *meter, const QdbReplaySample *from, const QdbReplaySample *to)
{
	QdbReplaySpan step = {to->replayed - from->replayed, to->time_us - from->time_us};

	if (from->held || to->held)
		meter->stalled_us = 0;
	else if (to->replayed >= from->end || (step.bytes == 0 && from->may_lack_rest))
		note_ease(meter, step);
	else
		note_work(meter, step);
}

QdbPace
qdb_measure_pace(QdbReplayMeter *meter, const QdbReplaySample *sample)
{
	QdbPace		pace = {.replayed = sample->replayed,.held = sample->held};
	int64_t		stalled_ms;

	if (meter->last.replayed != 0 && sample->replayed >= meter->last.replayed && sample->time_us > meter->last.time_us)
		note_interval(meter, &meter->last, sample);
	meter->last = *sample;

	stalled_ms = meter->stalled_us / 1000;
	pace.stalled_ms = stalled_ms < UINT32_MAX ? (uint32_t) stalled_ms : UINT32_MAX;
	pace.measured = true;
	if (meter->nspans >= (sample->held ? LONG_SPANS : 1))
		pace.rate = current_rate(meter);
	else if (meter->remembered != 0)
		pace.rate = greater(meter->remembered, meter->at_least);
	else
	{
		pace.rate = greater(sample->held ? HELD_RATE : RUNNING_RATE, meter->at_least);
		pace.measured = false;
	}
	return pace;
}
