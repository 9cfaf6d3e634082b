// Package textfile turns the files that operators write into text. A file is in UTF-8, unless a byte order mark says that it is
// in UTF-16. No other encoding is guessed: bytes that are not UTF-8 pass unchanged, so that they do no harm in a comment, and
// the parser of each format calls Check for the values that it uses.
package textfile
