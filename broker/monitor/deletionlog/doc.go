// Package deletionlog writes the deletions of records to the broker's log, at a bounded rate.
//
// Deletions are summed up by topic until the next round of lines. A round follows a second after a deletion, but no sooner than ten
// seconds after the round before. If a round has more topics than lines, those that lost the most records get the lines, and one more
// line sums up the others. So every deleted record is counted in some line.
//
// A Log is safe for concurrent use. It has no goroutine, and no timer while nothing is deleted.
package deletionlog
