# shellcheck shell=bash
# Completion of quantadb for bash.  Commands and options come from its --help.

_quantadb() {
	local program=$1 current=$2 previous=$3 commands command='' word help words
	commands=$("$program" --help 2>/dev/null | sed -nE '/^Commands:/,/^$/s/^  ([a-z-]+) .*/\1/p')
	for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		if [[ -z $command && $'\n'$commands$'\n' == *$'\n'"$word"$'\n'* ]]; then command=$word; fi
	done
	help=$("$program" ${command:+"$command"} --help 2>/dev/null)
	COMPREPLY=()

	# Offer nothing for the value of an option.
	if [[ $previous == = || $previous == -* && ($help == *" $previous="* || $help =~ " $previous, --"[a-z-]+=) ]]; then
		return 0
	elif [[ $current == -* ]]; then
		words=$(sed -nE 's/^  (-., |    )(--[a-z-]+).*/\2/p' <<<"$help")
	elif [[ -z $command ]]; then
		words=$commands
	elif [[ $previous == "$command" ]]; then
		# The lowercase words of the usage line are actions.
		words=$(sed -n 's/^  quantadb .*OPTION]//p' <<<"$help" | grep -oE '[[:lower:]][[:lower:]-]+')
	elif [[ $previous == share-hba ]]; then
		compopt -o default 2>/dev/null
	fi
	mapfile -t COMPREPLY < <(compgen -W "${words:-}" -- "$current")
}

complete -F _quantadb quantadb
