// Package commandline reads the words of a command line before cobra does, for the mistakes that cobra accepts in silence: a flag
// whose second value replaces the first, and a flag that takes the next flag for its value. It also lets a flag stand before the
// name of its command.
//
// It sets no flag and knows no particular command, so a new command needs no entry here.
package commandline
