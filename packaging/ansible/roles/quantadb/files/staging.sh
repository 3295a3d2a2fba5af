# shellcheck shell=bash disable=SC2154 # see common.sh
#
# staging.sh
#	The role's files wait in $staged until every machine has tried them.  Those that they replace on a member stay
#	in $previous until the change is in effect everywhere.
#
readonly previous=$home/previous

# The settings come last, because a server that has them forms or joins the cluster at its next start.
readonly files=(secret monitor_token server.pem backup.env inherited.json pg_hba.conf pg_ident.conf backup.conf
	quantadb-formed.conf quantadb-ansible.conf)

place_of() {	# name
	case $1 in
	pg_*.conf) echo "$etc/$1" ;;
	*.conf) echo "$etc/conf.d/$1" ;;
	*) echo "$home/$1" ;;
	esac
}

mode_of() { if [[ $1 == *.conf ]]; then echo 640; else echo 600; fi; }

differing_files() {
	local name
	for name in "${files[@]}"; do
		[ ! -e "$staged/$name" ] || cmp -s "$staged/$name" "$(place_of "$name")" || echo "$name"
	done
}

install_files() {
	local name place
	for name in $(differing_files); do
		place=$(place_of "$name")
		if is_member && [ ! -e "$previous/$name" ] && [ ! -e "$previous/$name.absent" ]; then
			install -d -m 700 "$previous"
			if [ -e "$place" ]; then cp -p "$place" "$previous/$name"; else touch "$previous/$name.absent"; fi
		fi
		[[ $name != pg_hba.conf || ! -e $place ]] || cp -p "$place" "$place.$(date +%F@%T)~"
		put_file "$place" "$(mode_of "$name")" <"$staged/$name"
		echo "changed: wrote $place"
	done
}

restore_files() {
	local name
	for name in "${files[@]}"; do
		[ ! -e "$previous/$name" ] || put_file "$(place_of "$name")" "$(mode_of "$name")" <"$previous/$name"
		[ ! -e "$previous/$name.absent" ] || rm -f "$(place_of "$name")"
	done
	rm -r "$previous"
}

# This replaces the postgresql.conf of an adopted server, whose values the role's own file then has.
print_main_file() {
	cat <<-END
		# Written by Ansible.  The former files are in $original.
		data_directory = '$data'
		hba_file = '$etc/pg_hba.conf'
		ident_file = '$etc/pg_ident.conf'
		external_pid_file = '/var/run/postgresql/$major-$instance.pid'
		include_dir = 'conf.d'
	END
}
