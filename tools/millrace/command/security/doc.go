// Package security has the commands for users, ACLs, quotas and certificates, and millrace setup.
package security
