# fish completion for spokefs

function __spokefs_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l flag (string match -r -- '^--[^=]*=' "$current")
    set -l lines (spokefs __complete $words[2..-1] "$current" 2>/dev/null)
    for line in $lines[2..-1]
        printf '%s%s\n' "$flag" $line
    end
    if test "$lines[1]" = files
        for line in (__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$current"))
            printf '%s%s\n' "$flag" $line
        end
    end
end

complete -c spokefs -f -a '(__spokefs_complete)'
