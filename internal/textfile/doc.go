// Package textfile decodes the files that operators write, in whichever encoding and with whichever line ends their editor
// has saved them.
package textfile
