// Package units reads durations, sizes and times as people type them, and prints them for people.
//
// Input that can mean two things, such as 1M, 1,500 or 01/02/2026, is an error that says what to write instead. The errors
// quote the input, and the caller adds the name of the flag or the setting.
package units
