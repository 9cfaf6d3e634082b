package userfile

import (
	"regexp"
	"strings"
	"unicode"
)

var (
	shellPrefix   = regexp.MustCompile(`^(export|set|declare -x) `)
	nameTitle     = regexp.MustCompile(`(?i)^"?(name|user|user[ _-]?name|login|principal|account)"?$`)
	passwordTitle = regexp.MustCompile(`(?i)^"?(password|passwd|pass|pw|secret)"?(\t|$)`)
	quoted        = regexp.MustCompile(`^["'“„‘].*["'”“’][,;]?$`)
	comment       = regexp.MustCompile(`\s(#|//|;)`)
	variable      = regexp.MustCompile(`^\$\{.*\}$`)
)

// isTitleRow reports whether the first line names the columns. user=password is a common login of test setups, so a line
// without a tab counts only in the words of the help text.
func isTitleRow(name, password string, hasTab bool) bool {
	if !hasTab {
		return strings.EqualFold(name, "name") && strings.EqualFold(password, "password")
	}
	return nameTitle.MatchString(name) && passwordTitle.MatchString(password)
}

// OddPassword completes the sentence "the password" with what may be an accident of a file's format. For most passwords
// it returns "". Any text is a valid password, so the result is for a notice.
func OddPassword(password string) string {
	switch {
	case strings.TrimSpace(password) != password:
		return "begins or ends with white space, which is part of it"
	case quoted.MatchString(password):
		return "is in quotes, which are part of it"
	case comment.MatchString(password):
		return "seems to be followed by a comment, which is part of it"
	case strings.Contains(password, "\t"):
		return "has a tab, so a further column may have become part of it"
	case variable.MatchString(password):
		return "looks like a variable, which is not replaced"
	case hasInvisible(password):
		return "has an invisible character, which is part of it"
	}
	return ""
}

// oddName is like OddPassword for the name in a line.
func oddName(name, password string, hasTab bool) string {
	switch {
	case quoted.MatchString(name):
		return "is in quotes, which are part of it"
	case hasInvisible(name):
		return "has an invisible character, which is part of it"
	case hasTab && strings.Contains(name, "=") && comment.MatchString(" "+password):
		return "is all text before the tab, and the comment after the tab is the password"
	case !hasTab && strings.ContainsAny(name, " :,;"):
		return `is all text before the first "=", including a space, colon, comma or semicolon`
	case !hasTab && strings.EqualFold(name, "username") && passwordTitle.MatchString(password):
		return "may be the title of a column"
	}
	return ""
}

// hasInvisible reports whether text has a character that cannot be seen, or cannot be told from a space.
func hasInvisible(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}
