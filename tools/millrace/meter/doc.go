// Package meter shows the progress of a long operation, with its bytes, its rate and the time left.
//
// On a terminal a Meter rewrites one line. Elsewhere, such as in a log file, it prints whole lines without control
// characters: one when the state changes, and one every ten seconds while only the bytes do.
package meter
