package offline

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"millrace/engine/disk"
)

// A repair removes the damage by which it knows of a loss. So it notes its losses in a file before it changes anything, and the
// run that ends an interrupted repair reports them too.

const (
	lossesName     = "repair-losses"
	lossesBytesMax = 1 << 30
)

// lossNote is the content of that file.
type lossNote struct {
	Lost []LostRange `json:"lost"`
	// Incomplete means that the file of an earlier run was damaged.
	Incomplete bool `json:"incomplete,omitempty"`
}

// readLosses returns the note of an interrupted repair, or nil.
func (x *inspector) readLosses() (*lossNote, error) {
	b, err := disk.ReadFile(x.fs, x.path(lossesName), lossesBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil && !errors.Is(err, syscall.EIO) {
		return nil, fmt.Errorf("engine: %w", err)
	}
	note := new(lossNote)
	if json.Unmarshal(b, note) != nil || note.Lost == nil {
		return &lossNote{Incomplete: true}, nil
	}
	return note, nil
}

// noteLosses makes the losses of the report durable.
func (r *repair) noteLosses() error {
	b, err := json.Marshal(lossNote{Lost: append([]LostRange{}, r.report.Lost...), Incomplete: r.earlier != nil && r.earlier.Incomplete})
	if err == nil {
		err = disk.WriteFileAtomic(r.x.fs, r.x.path(lossesName), b)
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}

// ForgetLosses ends a repair with RepairOptions.KeepLosses, once its report has reached the operator. A nil fsys is the machine's
// filesystem. The deletion is not flushed: if a power failure takes it back, the next repair only repeats the report.
func ForgetLosses(fsys disk.FS, dir string) error {
	if fsys == nil {
		fsys = disk.OS()
	}
	if err := fsys.Remove(filepath.Join(dir, lossesName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}

// addEarlierLosses adds the losses that an interrupted run has carried out to the report.
func (r *repair) addEarlierLosses(c *checker) {
	if r.earlier == nil {
		return
	}
	r.report.Interrupted = "an earlier repair was interrupted: its losses are listed too"
	if r.earlier.Incomplete {
		r.report.Interrupted = "an earlier repair was interrupted, and the list of its losses is damaged: more may be lost than is listed"
	}
	lost := slices.Clone(r.report.Lost)
	for _, l := range r.earlier.Lost {
		if !r.plansAnew(c.logs[l.LogID], l) {
			lost = append(lost, l)
		}
	}
	r.report.Lost = joinLosses(lost)
}

// plansAnew reports whether a log still has the damage of a noted loss. This run's plan then counts, whose options may differ.
func (r *repair) plansAnew(st *checkedState, l LostRange) bool {
	switch {
	case st == nil || l.Topic == "":
		return false
	case !l.GoesOn:
		return st.Damaged() && r.plannedEnd[st.LogID] > l.From
	case st.Quarantine != "" && l.From >= st.End:
		return l.To <= r.plannedEnd[st.LogID]
	}
	return slices.ContainsFunc(st.Lost, func(hole OffsetRange) bool { return hole.From <= l.From && l.To <= hole.To })
}

// joinLosses sorts losses by log and offset, and makes one of those that overlap.
func joinLosses(lost []LostRange) (joined []LostRange) {
	slices.SortStableFunc(lost, func(a, b LostRange) int { return cmp.Or(cmp.Compare(a.LogID, b.LogID), cmp.Compare(a.From, b.From)) })
	for _, l := range lost {
		if n := len(joined); n > 0 {
			if last := &joined[n-1]; last.LogID == l.LogID && last.GoesOn == l.GoesOn && (l.From == last.From || l.GoesOn && l.From < last.To) {
				if l.To > last.To {
					last.To, last.Elsewhere = l.To, l.Elsewhere
				}
				continue
			}
		}
		joined = append(joined, l)
	}
	return joined
}
