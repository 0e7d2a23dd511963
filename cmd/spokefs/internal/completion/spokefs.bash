# bash completion for spokefs

_spokefs() {
	local word words=() glue= kind line
	# Bash splits words at "=" and ":". Put them together again.
	for word in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
		if [[ ${#words[@]} -gt 0 && ($word == [=:] || (-n $glue && -n $word)) ]]; then
			words[-1]+=$word
		else
			words+=("$word")
		fi
		glue=
		[[ $word != [=:] ]] || glue=1
	done
	COMPREPLY=()
	{
		read -r kind
		while IFS= read -r line; do
			COMPREPLY+=("${line%%$'\t'*}")
		done
	} < <("${1/#\~\//$HOME/}" __complete "${words[@]}" 2>/dev/null)
	if [[ $kind == files ]]; then
		compopt -o default 2>/dev/null # bash offers files if no word fits
	fi
	return 0
}

complete -F _spokefs spokefs
