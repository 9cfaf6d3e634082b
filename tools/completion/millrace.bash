# shellcheck shell=bash
# Completion for bash. The script comes from the installed program, so that the two always match.
eval "$(millrace completion bash 2>/dev/null)"
