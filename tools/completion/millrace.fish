# Completion for fish. The script comes from the installed program, so that the two always match.
millrace completion fish 2>/dev/null | source
