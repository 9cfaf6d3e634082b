// Package group has the commands for what coordinators keep: millrace group and millrace txn.
package group
