package commandline

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// findCommand returns the command that some arguments name, and a copy of the arguments in which the flags that have come before
// their command follow its name.
func findCommand(root *cobra.Command, args []string) (*cobra.Command, []string) {
	cmd, end := root, 0      // end is the index behind the name of cmd
	var kept, early []string // the words before end
	var own, foreign []string
	for i := 0; i < len(args) && args[i] != "--" && cmd.HasSubCommands(); i++ {
		if !isFlag(args[i]) {
			sub := child(cmd, args[i])
			if sub == nil {
				break
			}
			cmd, end = sub, i+1
			kept, early = append(append(kept, own...), args[i]), append(early, foreign...)
			own, foreign = nil, nil
			continue
		}
		words := args[i : i+1]
		if i+1 < len(args) && takesNextWord(cmd, args[i]) {
			words = args[i : i+2]
		}
		if len(uses(cmd, args[i])) > 0 {
			own = append(own, words...)
		} else {
			foreign = append(foreign, words...)
		}
		i += len(words) - 1
	}
	return cmd, slices.Concat(kept, early, args[end:])
}

func child(cmd *cobra.Command, name string) *cobra.Command {
	for _, sub := range cmd.Commands() {
		if sub.Name() == name || sub.HasAlias(name) {
			return sub
		}
	}
	return nil
}

// takesNextWord reports whether a flag at the level of cmd is followed by its value. If cmd lacks the flag, the commands below it
// decide, and a word that one of them takes as a value is never read as the name of a command.
func takesNextWord(cmd *cobra.Command, word string) bool {
	known, open := survey(cmd, word)
	return open || !known && word != "--help" && word != "-h" && !strings.Contains(word, "=")
}

// survey reports whether cmd or else a command below it has the flag of a word, and whether one of them needs a value after it.
func survey(cmd *cobra.Command, word string) (known, open bool) {
	if all := uses(cmd, word); len(all) > 0 {
		last := all[len(all)-1]
		return true, last.open && last.flag.Annotations[AnnotationBare] == nil
	}
	for _, sub := range cmd.Commands() {
		k, o := survey(sub, word)
		known, open = known || k, open || o
	}
	return known, open
}
