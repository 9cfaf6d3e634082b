//go:build !broken

package disabledrules

// The rules of groups. See also package broker/group/disabledrules.
const (
	// NoWaitForSource: members join, and offsets are fetched, without a question to the source.
	NoWaitForSource = false
	// UnlimitedOffsets: copied offsets may lie beyond the switch offset or a proven loss.
	UnlimitedOffsets = false
)
