#!/bin/bash
#
# survey.sh
#	Describes a machine for filter_plugins/quantadb_refusal.py, and changes nothing.  The machine can lack
#	Python, jq and curl.  "found" is one of:
#
#	blank		no server, an empty one, or one whose data may be deleted
#	own			a member that the role manages
#	handmade	a member that it does not manage yet
#	other		a member of a cluster with another name
#	data		a running server with data, which is no member
#	unknown		a server that cannot be asked
#	moving		a server whose adoption has begun
#	left		a former member, while the cluster ends
#
# shellcheck disable=SC2154,SC2034 source-path=SCRIPTDIR # the role sets input_*; put_text reads by name
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/patroni.sh"

# This only spares a server that is in use from being reconfigured.  The check that protects data is
# QuantaDB's own, which is more thorough, and runs when the server joins.
readonly in_use="SELECT EXISTS (SELECT FROM pg_database WHERE oid >= 16384
	UNION ALL SELECT FROM pg_roles WHERE oid >= 16384 AND rolname <> 'quantadb_admin'
	UNION ALL SELECT FROM pg_class c WHERE oid >= 16384 AND relkind IN ('r', 'p', 'm', 'S') AND NOT EXISTS
		(SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e'))"
readonly replicates='SELECT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_replication)'

# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
problem='' objection='' cluster='' cluster_id='' node='' address='' peers='' members='' patroni_members=0

truth() { if "$@" >/dev/null 2>&1; then echo true; else echo false; fi; }
installed() { dpkg-query -W -f '${db:Status-Status} ${Version}' "$1" 2>/dev/null | sed -n 's/^installed //p'; }
http_status() {
	timeout 10 bash -c 'exec 3<>/dev/tcp/127.0.0.1/8432
		printf "GET /cluster/status HTTP/1.0\r\nHost: localhost\r\n\r\n" >&3; cat <&3' 2>/dev/null || true
}

# Prints the port and the data directory of each running server, wherever its files are.
running_servers() {
	local pid directory
	while read -r pid; do
		directory=$(readlink "/proc/$pid/cwd") || continue
		[[ $directory != */quantadb_witness/* && $(sed -n 1p "$directory/postmaster.pid" 2>/dev/null) == "$pid" ]] ||
			continue
		echo "$(sed -n 4p "$directory/postmaster.pid") $directory"
	done < <(grep -slxE 'postgres|postmaster' /proc/[0-9]*/comm | cut -d/ -f3)
}

debian_servers() { compgen -G '/etc/postgresql/*/*/postgresql.conf' | cut -d/ -f4,5 || true; }

find_server() {
	local name servers directory default
	for name in $(debian_servers); do
		use_server "$name"
		[ ! -e "$settings" ] || return 0
	done
	servers=$(running_servers)
	directory=$(sed -n "s/^$input_port //p" <<<"$servers" | sed -n 1p)
	if [ -n "$directory" ]; then
		for name in $(debian_servers); do
			use_server "$name"
			[ "$(realpath -m "$data")" != "$directory" ] || return 0
		done
		name=$(cat "$directory/PG_VERSION")/main
		[ ! -e "/etc/postgresql/$name/postgresql.conf" ] || name=${name%/*}/quantadb
		use_server "$name" "$directory"
		return
	fi
	case $release in
	bookworm) default=15 ;;
	trixie) default=17 ;;
	*) [ -n "$input_major" ] || die 'Set quantadb_postgresql to the major version of PostgreSQL.' ;;
	esac
	use_server "${input_major:-$default}"
	if [ -n "$servers" ] && { ! is_running || has_patroni; }; then
		problem="has a server on port ${servers%% *}, but quantadb_port is $input_port."
	elif has_patroni; then
		problem='runs Patroni, but no server. Start the server.'
	fi
}

is_configured() { grep -qsxF "quantadb.cluster_name = '$input_cluster'" "$settings"; }
is_restored() { [ -s "$home/restored" ] && [ "$(cat "$home/restored")" = "$(system_identifier)" ]; }

identity() {	# field
	grep -hsaoPm 1 "^$1=\K.*" "$data"{,/quantadb_witness/pg_replslot}/quantadb/identity{,.copy} | sed -n 1p || true
}

classify() {
	if is_member; then
		cluster=$(grep -soP "^quantadb.cluster_name = '\K[^']*" "$settings") ||
			cluster=$(http_status | grep -oP '"cluster": *"\K[^"\\]*' | sed -n 1p) || true
		if [ -z "$cluster" ]; then found=unknown
		elif [ "$cluster" != "$input_cluster" ]; then found=other
		elif [ -e "$transition" ]; then found=moving
		elif is_configured; then found=own
		else found=handmade
		fi
	elif ! has_directory || [ -e "$home/restoring" ] || is_restored; then found=blank
	elif [ -e "$home/leaving" ]; then found=left
	elif [ -e "$transition" ] && is_configured; then found=moving
	elif is_configured; then
		# A server that is joining is in recovery, or admits nobody.
		if answers "$in_use AND NOT pg_is_in_recovery()" 2>/dev/null; then found=data; else found=blank; fi
	else
		case $(ask "$in_use OR ($replicates)" 2>/dev/null) in
		f) if [ -e "$etc/postgresql.conf" ] && ! has_patroni; then found=blank; else found=data; fi ;;
		t) found=data ;;
		*) found=unknown ;;
		esac
	fi
}

# The consent names the data instead of the machine, so it cannot apply to anything else in a later run.
may_discard() {
	local identifier
	identifier=$(system_identifier)
	[[ $found == @(data|other|unknown) && -n $identifier && -e $etc/postgresql.conf ]] && ! has_patroni &&
		[[ " ${input_discard//[^0-9]/ } " == *" $identifier "* ]]
}

check_member() {
	local version
	cluster_id=$(identity cluster) node=$(identity name) version=$(installed "postgresql-$major-quantadb")
	[[ $cluster_id =~ ^[0-9a-f-]{36}$ ]] || problem='has a damaged file quantadb/identity.' cluster_id=''
	dpkg --compare-versions "$version" le "$input_version" ||
		problem="has QuantaDB $version, and the role does not downgrade. Correct quantadb_version."
	if dpkg --compare-versions "$version" lt-nl 0.5~ && dpkg --compare-versions "$input_version" ge 0.6~; then
		problem="has QuantaDB $version. Upgrade to 0.5.0 first, with quantadb_version."
	fi
	[[ ! -e $data/postmaster.pid || $(pid_line 4) == "$input_port" ]] ||
		problem="runs on port $(pid_line 4), which the role cannot change. Correct quantadb_port."
}

# Says why this server cannot be adopted.
object() {
	objection=$(ask "SELECT reason FROM (VALUES
		(NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'postgres' AND rolsuper AND rolcanlogin),
			'needs a superuser named postgres.'),
		('$found' = 'data' AND pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver),
			'is a standby that is not streaming.'),
		(current_setting('recovery_min_apply_delay') <> '0', 'has recovery_min_apply_delay, which a member cannot.'),
		('$found' = 'data'
			AND current_setting('synchronous_standby_names') ~* '^\s*((any|first)\s+)?([2-9]|\d\d+)\s*\(',
			'waits for several standbys, but for only one during an adoption. Change synchronous_standby_names.')
		) AS objections(applies, reason) WHERE applies LIMIT 1" 2>/dev/null) ||
		objection='refuses the user postgres. Admit it with "local all postgres peer" in pg_hba.conf.'
	[ "$(stat -Lc %U "$data")" = postgres ] && [ -x "$bin/postgres" ] && command -v pg_ctlcluster >/dev/null ||
		objection="must run Debian's package of PostgreSQL, as the user postgres."
	[ "$(patroni_pids | wc -l)" -le 1 ] || objection='runs several instances of Patroni.'
	if is_member; then
		members=$(http_status | perl -0ne 'print join ",", map { /"name": *("[^"]*")/ } /\{[^{}]*"raft_port"[^{}]*\}/g')
	elif has_patroni; then
		patroni_members=$(in_patroni 'members = get_dcs(config).get_cluster().members
print(sum(member.state != "stopped" for member in members))' 2>/dev/null) ||
			patroni_members=0 objection="cannot read Patroni's configuration store. Try patronictl list."
	fi
}

is_standby() {
	if is_member; then ! answers 'SELECT NOT pg_is_in_recovery()' || is_guest; else [ -e "$data/standby.signal" ]; fi
}

check_volumes() {
	local target
	while read -r target; do
		[[ $(realpath -m "$data")/ != "$target"/* ]] || mountpoint -q "$target" ||
			problem="has not mounted $target, which may have data. Mount it, or remove it from /etc/fstab."
	done < <(findmnt --fstab -ln -o TARGET)
}

# Only a machine's own name may be a loopback address, as Debian's line for 127.0.1.1 makes it.
check_names() {
	local host addresses
	for host in $input_hosts; do
		addresses=$(getent ahosts "$host") ||
			{ problem="cannot resolve the name $host. Correct DNS or /etc/hosts, or set quantadb_host."; continue; }
		[ "$host" = "$input_host" ] || grep -qvE '^(127\.|::1 )' <<<"$addresses" ||
			problem="resolves $host to a loopback address. Correct /etc/hosts, or set quantadb_host."
	done
}

# Prints the other addresses that are in the subnet of the first.  iproute2 may not be installed yet.
in_subnet() {	# address, addresses...
	perl -MSocket=AF_INET,inet_pton,inet_ntoa -le '
		my ($address, @others) = map { inet_pton(AF_INET, $_) // "" } @ARGV;
		my @routes = map { [ map { pack("L", hex) } (split)[ 1, 2, 7 ] ] } grep { !/^Iface/ } <STDIN>;
		my ($mask) = reverse sort map { $_->[2] }
			grep { $_->[1] eq "\0" x 4 && ($address & $_->[2]) eq $_->[0] } @routes;
		print inet_ntoa($_) for grep { $mask && $_ && $_ ne $address && ($_ & $mask) eq ($address & $mask) } @others
		' "$@" </proc/net/route
}

check_address() {
	local file=/etc/keepalived/keepalived.conf addresses
	if [ -s $file ] && ! grep -q quantadb.conf $file; then
		problem="uses keepalived for something else. Remove $file, or unset quantadb_address."
		return
	fi
	read -ra addresses <<<"$(hostname -I)"
	address=$(in_subnet "$input_address" "${addresses[@]}" | sed -n 1p)
	[ -n "$address" ] || problem="has no address of its own in the subnet of quantadb_address, $input_address."
	IFS=, read -ra addresses <<<"$(grep -soP '^[$]PEERS=\K.*' $file)"
	peers=$(in_subnet "$input_address" "${addresses[@]}" | sed 's/.*/"&"/' | paste -sd,)
}

lacks_packages() {
	local name
	for name in $input_packages; do [ -n "$(installed "$name")" ] || return 0; done
	return 1
}

is_outdated() { [ -n "$cluster_id" ] && [ "$(installed "postgresql-$major-quantadb")" != "$input_version" ]; }
has_old_minor() { dpkg --compare-versions "$(installed "postgresql-$major")" lt-nl "${input_minor:-0}"; }

put_text() {	# key, value
	local text=${2//\\/\\\\}
	printf '"%s": "%s", ' "$1" "${text//\"/\\\"}"
}

step_describe() {
	local discard
	find_server
	[ -e "$settings" ] || borrow_login
	classify
	discard=$(truth may_discard)
	! $discard || found=blank
	[[ $found != @(own|handmade|moving) ]] || ! is_member || check_member
	[[ $found != @(data|handmade) ]] || object
	if [[ $found == blank && ! -e $settings ]] && debian_servers | grep -qvxF "$major/$instance"; then
		problem="has a PostgreSQL server other than $major/$instance; see pg_lsclusters."
	fi
	[[ ${input_major:-$major} == "$major" && ${input_minor:-$major.} == "$major".* ]] ||
		problem="has PostgreSQL $major. Correct quantadb_postgresql or quantadb_postgresql_minor."
	check_volumes
	check_names
	[ -z "$input_address" ] || check_address

	printf 'facts: {'
	for key in release major data found problem objection cluster cluster_id node address; do
		put_text $key "${!key}"
	done
	put_text name "$input_name"
	put_text instance "$major/$instance"
	put_text system "$(system_identifier)"
	put_text layout "$(grep -soP '^# Layout: \K\w+' "$settings")"
	printf '"%s": %s, ' discard "$discard" guest "$(truth is_guest)" standby "$(truth is_standby)" \
		python "$(truth python3 -c 'import apt_pkg')" replicates "$(truth answers "$replicates")" \
		formed "$(truth test -e "$formed_file" -a -e "$etc/postgresql.conf" -a "$discard" = false)" \
		restored "$(truth is_restored)" inherits "$(truth test -e "$home/inherited.json" -a "$found" != blank)" \
		outdated "$(truth is_outdated)" old_minor "$(truth has_old_minor)" lacks "$(truth lacks_packages)" \
		peers "[$peers]" members "[$members]"
	echo "\"patroni_members\": $patroni_members}"
}

"step_$3"
