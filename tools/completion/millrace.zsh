#compdef millrace
# Completion for zsh. The script comes from the installed program, so that the two always match. It replaces this function.
local script
script=$(millrace completion zsh 2>/dev/null) || return
eval "$script"
_millrace "$@"
