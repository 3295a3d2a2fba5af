#!/usr/bin/env bash
#
# client.sh CONNECTION STATEMENT SECONDS
#	Runs in a pod.  Executes STATEMENT every SECONDS, with the psql variable "n" counting up, and
#	reconnects after any error.  No number is used twice.  Prints a line for each attempt:
#
#	ok N TIME RESULT
#	failed N TIME MESSAGE
#
set -u
trap '' PIPE
trap 'exit 0' INT TERM
mkfifo /tmp/to /tmp/from /tmp/never
n=0

pause() { read -r -t "$1" <>/tmp/never; }

while :; do
	psql -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$1" </tmp/to >/tmp/from 2>&1 &
	exec 3>/tmp/to 4</tmp/from
	while :; do
		n=$((n + 1))
		printf '\\set n %d\n%s;\n' $n "$2" >&3 2>/dev/null
		answer='no answer'
		read -r -t 45 answer <&4
		[[ $answer =~ ^[0-9]+$ ]] || break
		echo "ok $n $EPOCHREALTIME $answer"
		pause "$3"
	done
	echo "failed $n $EPOCHREALTIME $answer"
	exec 3>&- 4<&-
	kill $! 2>/dev/null
	wait $!
	pause 0.05
done
