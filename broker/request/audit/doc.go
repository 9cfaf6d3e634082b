// Package audit writes the audit trail: one JSON line for each authentication, each change and each denial.
//
//	Authenticated ------------------------+
//	Denied, AuthenticationFailed -> tally +--> queue --> writer --> file
//	Denials, DeniedChange --------> tally +                 |
//	Begin -> pending file;  End ----------+                 |
//	              ^------------- removed after the flush ---+
//
// requests.go classifies every API of Kafka's protocol, and requests_*.go describe the changes of each. The descriptions
// name their fields one by one, so a secret appears only if it is named there.
//
// # Changes
//
// A change is stored twice. Before it takes effect, Begin flushes a file with its description to the directory
// PendingName. The writer removes that file when the lines with the results are flushed, and the response follows. Open turns the
// files that are left into lines, so neither a crash nor a full disk loses a change. Only the abort of a transaction by
// InitProducerID is stored after it has taken effect, though before its response, because only the coordinator finds out that it aborts one.
//
// If the data disk has no room for a file, the description goes into the file ReserveName, which is created in advance. It holds over
// a thousand deletions. A file system with copy-on-write may refuse even that. A change that cannot be stored is refused, and so are
// all while 8 MiB of changes wait for the trail's file. The writer tries that file every second.
//
// Changes that applications wait for (auto-created topics, offset commits and aborts) are never refused. They may use only the first
// half of the reserve, and otherwise wait in memory.
//
// # Denials
//
// Denials collects the permissions that a request lacks, and then records one event for each denied item of the request. Of a request
// that is denied as a whole, the first 2,000 entries are described, and the others are counted. Details above 4 KiB are replaced by
// their beginning and their digest.
//
// Events that a client can repeat without any permission pass a tally, so their memory and their lines are bounded. In a window of ten
// seconds, ten equal events and 1,000 in all get their own lines. Events are equal only if their details are. Beyond 500 different events the
// counts lose the resource, the details and the client id, and beyond 500 more the principal and the address too. Such a count says how
// many different events it has. Denied changes have a tally of their own, of which one principal at one address gets 100 different events and
// 100 lines. While 8 MiB of lines wait that are no changes, successful authentications are counted too.
//
// # Numbers
//
// A line gets its number when it enters the queue, which is written in order. Before each write the newest number goes into the
// reserve, where a full disk cannot refuse it. So lines that are lost with the process leave a gap, and pending changes get new numbers.
// Only Close flushes that number: Open continues behind it or behind the file's last line, whichever is higher.
//
// # Threads
//
// Any goroutine may call any method. Only Open, Close and the methods that begin or end a change block.
// One goroutine writes the file, without a lock. Change.mu is never held together with Trail.mu.
//
// A nil *Trail is a trail that is off: its methods do nothing, and return a nil *Change, whose methods do nothing.
package audit
