#compdef spokefs

_spokefs() {
	local -a lines described
	local line
	lines=("${(@f)$(${~words[1]} __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
	for line in "${(@)lines[2,-1]}"; do
		described+=("${${line%$'\t'}/$'\t'/:}")
	done
	compset -P '--[^=]#='
	local result=1
	(( $#described )) && _describe spokefs described && result=0
	[[ $lines[1] == files ]] && _files && result=0
	return result
}

if [[ $funcstack[1] == _spokefs ]]; then
	_spokefs "$@"
else
	compdef _spokefs spokefs
fi
