// Package logging limits the number and the length of log lines that clients can cause. It does not write lines itself.
package logging
