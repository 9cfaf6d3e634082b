package cli

// The groups of commands in the help.
const (
	GroupServer    = "server"
	GroupClient    = "client"
	GroupCluster   = "cluster"
	GroupSecurity  = "security"
	GroupMigration = "migration"
	GroupMachine   = "machine"
)
