// Package datadir has the commands of millrace log, which check, print and repair the data directories of a stopped broker.
package datadir
