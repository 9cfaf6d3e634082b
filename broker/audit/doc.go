// Package audit writes the audit trail: one JSON line for each authentication, each change and each denial.
//
//	Authenticated ------------------------+
//	Denied, AuthenticationFailed -> tally +--> queue --> writer --> file
//	Begin -> pending file;  End ----------+                 |
//	              ^------------- removed after the flush ---+
//
// A change is stored twice. Before it takes effect, Begin flushes a file with its description to the directory
// PendingName. The writer removes that file when the lines with the results are flushed. Open turns the files that are
// left into lines, so neither a crash nor a full disk loses a change. If the data disk has no room for a file, the
// description goes into the file ReserveName. A change that cannot be stored is refused.
//
// Events that a client can repeat without any permission are never stored one by one beyond a limit: a tally counts
// them. So their memory and their lines are bounded.
//
// requests.go classifies every API of Kafka's protocol, and requests_*.go describe the changes of each. The descriptions
// name their fields one by one, so a secret appears only if it is named there.
//
// Threads: any goroutine may call any method. Only Open, Close, the methods that begin a change and Change.End block.
// One goroutine writes the file, without a lock. Change.mu is never held together with Trail.mu.
//
// A nil *Trail is a trail that is off: its methods do nothing, and return a nil *Change, whose methods do nothing.
package audit
