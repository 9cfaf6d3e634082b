package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// RepairReport lists what was wrong, what was done and which records are lost.
type RepairReport struct {
	Before   *CheckReport `json:"before"`
	Actions  []string     `json:"actions"` // done, or to be done
	Lost     []LostRange  `json:"lost"`
	Left     []LostRange  `json:"left,omitempty"`      // damaged offsets that stay for the running cluster to heal
	After    *CheckReport `json:"after,omitempty"`     // nil when nothing was done
	SetAside string       `json:"set_aside,omitempty"` // the folder
	// NeedBytes is at most what the rewritten segments take, and RefillBytes what other replicas then send again. What they
	// replace is set aside, and keeps its space. FreeBytes is what the disk had before the repair.
	NeedBytes   int64 `json:"need_bytes"`
	RefillBytes int64 `json:"refill_bytes"`
	FreeBytes   int64 `json:"free_bytes"`
	// Interrupted is a sentence for the operator if an earlier run was interrupted. Lost then has the losses of that run too.
	Interrupted string `json:"interrupted,omitempty"`
}

// LostRange is a range of offsets that a log has lost.
type LostRange struct {
	LogID     uint64 `json:"log_id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`        // exclusive; equal to From if the end is unknown
	GoesOn    bool   `json:"goes_on"`   // the log continues at To; else it now ends at From
	Elsewhere bool   `json:"elsewhere"` // the log's other replicas should have the records
	Reason    string `json:"reason,omitempty"`
}

func (r LostRange) String() string {
	name, lost := fmt.Sprintf("%s-%d", r.Topic, r.Partition), OffsetRange{r.From, r.To}
	switch {
	case r.Topic == "":
		return fmt.Sprintf("log %d, whose partition is unknown: %v; the WAL files that are set aside have them", r.LogID, lost)
	case r.Elsewhere:
		return fmt.Sprintf("%s: %v, of this replica; the log ends at %d until others send it the rest", name, lost, r.From)
	case r.GoesOn:
		return fmt.Sprintf("%s: %v; the log goes on behind", name, lost)
	case r.To > r.From:
		return fmt.Sprintf("%s: %v; the log ends at %d", name, lost, r.From)
	default:
		return fmt.Sprintf("%s: nothing can be proved from offset %d on; the log ends there", name, r.From)
	}
}

// ErrNotRepaired means that Repair could not solve every problem.
var ErrNotRepaired = errors.New("engine: not everything could be repaired")

// RepairOptions say which directory to repair, and how.
type RepairOptions struct {
	FS  disk.FS // nil: the machine's
	Dir string
	// NodeID is used only if the directory has lost the id of its node. -1: unknown.
	NodeID int32
	// Replicated reports whether a partition has other replicas. nil: none has.
	Replicated func(topicID [16]byte, partition int32) bool
	// Heals leaves the damaged segments of such partitions as they are. Otherwise their logs end at the damage.
	Heals bool
	// LastCopy reports whether the other replicas may lack records of this one; see ErrLastCopy. nil: they have all. Without
	// Heals it is not asked about partitions that Named reports.
	LastCopy func(topicID [16]byte, partition int32) bool
	// Named reports whether the operator has named a partition. The damaged segments of the others stay as they are; see also
	// ErrNotNamed. nil: all are named.
	Named func(topic string, partition int32) bool
	// OnlyCopy makes the named partitions count as having no other replicas, whatever Replicated reports.
	OnlyCopy bool
	// Planned gets the plan of a repair that has work to do, before anything is changed or refused. It may be nil.
	Planned func(*RepairReport)
	// Partitions lists the partitions of the metadata, for logs whose entries are rebuilt. It may be nil.
	Partitions func() []Partition
	// Recover opens the directory that m identifies with the engine, and closes it again, which leaves a checkpoint of
	// everything that can be proved.
	Recover func(ctx context.Context, m format.Meta) error
	// SearchWAL looks in the WAL for the damaged batches of every log without other replicas, which reads all WAL files once more.
	// Otherwise only logs whose entries are rebuilt get such batches back.
	SearchWAL bool
	// KeepLosses makes later runs report the losses of this one, as after an interruption, until ForgetLosses is called.
	KeepLosses bool
	// Progress may be nil.
	Progress Progress
}

// repair is one run.
type repair struct {
	o      RepairOptions
	report *RepairReport
	x      *inspector // nil while the engine has the directory
	aside  string     // folder of this run, made at the first use
	wal    map[string]uint64
	checks int // number of checks that were begun

	left    map[uint64]bool // logs whose damaged segments stay
	rebuilt []string        // describes the entries that are rebuilt

	earlier    *lossNote        // of an interrupted run; nil if there was none
	plannedEnd map[uint64]int64 // by log id
}

// Repair repairs the directory o.Dir. With accept false it changes nothing.
func Repair(ctx context.Context, o RepairOptions, accept bool) (*RepairReport, error) {
	r := &repair{o: o, report: &RepairReport{}, left: make(map[uint64]bool), plannedEnd: make(map[uint64]int64)}
	defer r.unlock()
	c, err := r.check()
	if err != nil {
		return nil, err
	}
	r.report.Before = c.report
	r.wal = maps.Clone(c.bad.wal)
	if c, err = r.survey(c); err != nil {
		return nil, err
	}
	if r.report.FreeBytes, _, err = r.x.fs.Statfs(r.x.dir); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	if r.earlier, err = r.x.readLosses(); err != nil {
		return nil, err
	}
	if len(r.unsolved(c)) == 0 {
		r.addEarlierLosses(c)
		return r.report, r.finish(accept)
	}
	if o.Planned != nil {
		o.Planned(r.report)
	}
	refusal := cmp.Or(r.refuseUnnamed(c), r.refuseLastCopy(c)) // only of what this run gives up
	r.addEarlierLosses(c)
	if accept {
		r.report.Actions = nil
	}
	if r.x.meta.NodeID == unknownNode {
		r.x.meta.NodeID = o.NodeID
	}
	switch {
	case r.x.meta.NodeID < 0:
		return r.report, errors.New("engine: the directory has lost the id of its node: repair needs --node-id")
	case !accept:
		return r.report, nil
	case refusal != nil:
		return nil, refusal
	}
	if err := r.carryOut(ctx, c); err != nil {
		return r.report, err
	}
	return r.report, r.finish(accept)
}

// carryOut makes the changes of the plan, and checks the result.
func (r *repair) carryOut(ctx context.Context, c *checker) (err error) {
	if err := format.NoteRepaired(r.x.fs, r.x.dir); err != nil {
		return err
	}
	if err := r.noteLosses(); err != nil {
		return err
	}
	if err := r.prepare(c); err != nil {
		return err
	}
	if err := r.recover(ctx); err != nil {
		return err
	}
	if c, err = r.check(); err != nil {
		return err
	}
	if err := r.release(c); err != nil {
		return err
	}
	if c, err = r.check(); err != nil {
		return err
	}
	c.report.Notes = slices.DeleteFunc(c.report.Notes, func(p Problem) bool { return p.File == lossesName }) // this run's own
	r.report.After = c.report
	if problems := r.unsolved(c); len(problems) > 0 {
		return fmt.Errorf("%w: %v", ErrNotRepaired, problems[0])
	}
	return nil
}

// finish deletes the note of the losses, which the report has.
func (r *repair) finish(accept bool) error {
	if !accept || r.o.KeepLosses || r.earlier == nil && r.report.After == nil {
		return nil
	}
	return ForgetLosses(r.x.fs, r.x.dir)
}

func (r *repair) unlock() {
	if r.x != nil {
		r.x.close()
		r.x = nil
	}
}

// check checks the directory and keeps its lock.
func (r *repair) check() (*checker, error) {
	if r.x == nil {
		x, err := inspect(r.o.FS, r.o.Dir)
		if err != nil {
			return nil, err
		}
		r.x = x
	}
	r.x.progress.report = r.o.Progress
	if r.checks++; r.checks > 1 {
		r.x.progress.pass = fmt.Sprintf(", pass %d of 3", r.checks)
	}
	return r.x.check()
}

func (r *repair) did(format string, args ...any) {
	r.report.Actions = append(r.report.Actions, fmt.Sprintf(format, args...))
}

// survey finds what can be saved, and makes the plan. It returns the check of the directory with its rebuilt entries.
func (r *repair) survey(c *checker) (*checker, error) {
	if len(c.report.Problems) == 0 {
		return c, nil
	}
	rebuilt, err := r.rebuildEntries(c)
	if rebuilt {
		c, err = r.x.check()
	}
	if err != nil {
		return nil, err
	}
	rescues, err := r.rescues(c)
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	if err := r.salvageFromWAL(c, rescues); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	r.plan(c, rescues)
	return c, nil
}

// plan lists what repair would do.
func (r *repair) plan(c *checker, rescues map[uint64]*rescue) {
	for _, entry := range r.rebuilt {
		r.did("rebuild %s", entry)
	}
	for _, st := range c.sorted() {
		if !st.dropped {
			r.plannedEnd[st.LogID] = st.End
			r.planSegments(c, st)
			r.planEnd(st, rescues[st.LogID])
		}
	}
	r.report.Lost = append(r.report.Lost, c.bad.logs...)
	for _, id := range slices.Sorted(maps.Keys(c.bad.checkpoints)) {
		r.did("write a new checkpoint of shard %d from what can be read", id)
	}
	for _, shard := range c.bad.links {
		r.did("begin a new write-ahead log of shard %d in the data directory", shard)
		for _, st := range c.sorted() {
			if st.Shard == shard && !st.dropped && st.Quarantine == "" && st.LostTo <= st.End {
				r.report.Lost = append(r.report.Lost, LostRange{LogID: st.LogID, Topic: st.Topic, Partition: st.Partition, From: st.End, To: st.End, Reason: "the write-ahead log is lost"})
			}
		}
	}
	for _, path := range c.bad.paths() {
		r.did("set %s aside", c.x.relative(path))
	}
	if c.x.metaErr != nil {
		r.did("write %s again", format.MetaName)
	}
}

// lost returns a range of the log's offsets for the report.
func (st *checkedState) lost(from, to int64, goesOn bool) LostRange {
	return LostRange{LogID: st.LogID, Topic: st.Topic, Partition: st.Partition, From: from, To: to, GoesOn: goesOn}
}

// planSegments lists what becomes of a log's damaged segments.
func (r *repair) planSegments(c *checker, st *checkedState) {
	if r.leaves(c, st) {
		r.left[st.LogID] = true
		for _, hole := range st.Lost {
			r.report.Left = append(r.report.Left, st.lost(hole.From, hole.To, true))
		}
		return
	}
	r.planRoom(st)
	if r.endsAtDamage(st) {
		lost := st.lost(st.Lost[0].From, max(st.End, st.LostTo), false)
		lost.Elsewhere, r.plannedEnd[st.LogID] = true, lost.From
		r.report.Lost = append(r.report.Lost, lost)
		r.did("end %s at offset %d: its other replicas have what follows", st.Name(), lost.From)
		return
	}
	for _, d := range st.damaged {
		r.did("write %s of %s again, without what is damaged", st.entry.Segments[d.segment].FileName("log"), st.Name())
	}
	r.addSalvageFiles(st)
	for _, hole := range st.unsalvaged() {
		r.report.Lost = append(r.report.Lost, st.lost(hole.From, hole.To, true))
	}
}

// planEnd lists what becomes of a quarantined log. A replica takes nothing from its rescue, because it must have no hole.
func (r *repair) planEnd(st *checkedState, s *rescue) {
	if s == nil || r.endsAtDamage(st) {
		return
	}
	end, replica := st.End, r.replicated(st)
	if !replica {
		end = s.end
		for _, hole := range s.holes() {
			r.report.Lost = append(r.report.Lost, st.lost(hole.From, hole.To, true))
		}
		for _, b := range s.batches {
			r.report.NeedBytes += b.size()
		}
	}
	if replica || !s.complete {
		lost := st.lost(end, max(s.end, st.LostTo), false)
		lost.Reason, lost.Elsewhere = st.Quarantine, replica && lost.To > end
		r.report.Lost = append(r.report.Lost, lost)
	}
	r.plannedEnd[st.LogID] = end
	r.did("end %s at offset %d and bring it back to service", st.Name(), end)
}

// planRoom adds the space that the repair of a log takes.
func (r *repair) planRoom(st *checkedState) {
	if len(st.damaged) == 0 {
		return
	}
	cut := r.endsAtDamage(st)
	for i, g := range st.entry.Segments {
		bytes := disk.AlignUp(g.Kept.RecordBytes(g.Size))
		behind := cut && g.Base >= st.Lost[0].From
		if !behind && slices.ContainsFunc(st.damaged, func(d damagedSegment) bool { return d.segment == i }) {
			r.report.NeedBytes += bytes
		} else if behind {
			r.report.RefillBytes += bytes
		}
	}
}

// paths returns the files that Repair sets aside, except those that it replaces.
func (b *badFiles) paths() []string {
	all := make(map[string]bool)
	for _, m := range []map[string]bool{b.unusable, b.foreign, b.index} {
		maps.Copy(all, m)
	}
	for path := range b.wal {
		all[path] = true
	}
	return slices.Sorted(maps.Keys(all))
}

// prepare changes the directory so that the engine opens it, and removes damaged batches from the segments.
func (r *repair) prepare(c *checker) error {
	if err := c.flushRebuilt(); err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	if err := r.copyDoubtfulWALs(); err != nil {
		return err
	}
	for _, p := range []map[string]bool{c.bad.unusable, c.bad.foreign} {
		for _, path := range slices.Sorted(maps.Keys(p)) {
			if err := r.setAside(path); err != nil {
				return err
			}
		}
	}
	if err := r.replaceLostWAL(c); err != nil {
		return err
	}
	if err := r.writeMeta(c); err != nil {
		return err
	}
	ids, err := r.x.shardIDs()
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := r.mendShard(c, id); err != nil {
			return err
		}
	}
	for _, entry := range r.rebuilt {
		r.did("rebuilt %s", entry)
	}
	return nil
}

// replaceCheckpoint writes the next checkpoint of a shard: the newest entries of the last one, with edits.
func (r *repair) replaceCheckpoint(shard int, cp *inspectedCheckpoint, damaged bool, edits map[uint64]*format.LogEntry) error {
	head := format.CheckpointHead{DirectoryID: r.x.meta.DirectoryID, Shard: uint32(shard), Number: cp.number + 1}
	h := cp.resume(damaged)
	entries := cp.newest()
	for id, e := range entries {
		h.NextLogID = max(h.NextLogID, id)
		if edited := edits[id]; edited != nil {
			head.Features |= edited.Features()
		} else {
			head.Features |= e.log.Features()
		}
	}
	b := head.Encode()
	var frame []byte
	flush := func(count int) {
		h.Seq++
		h.Length, h.Count = uint32(len(frame)), uint32(count)
		at := len(b)
		b = append(append(b, make([]byte, format.FrameHeadBytes)...), frame...)
		h.Put(b[at:])
		frame = frame[:0]
	}
	count := 0
	for _, id := range slices.Sorted(maps.Keys(entries)) {
		e := entries[id].log
		if edited := edits[id]; edited != nil {
			e = edited
		}
		frame = e.AppendTo(frame)
		if count++; len(frame) >= format.FrameBytesTarget {
			flush(count)
			count = 0
		}
	}
	flush(count)
	path := r.x.path(format.ShardDir(shard), format.CheckpointName(head.Number))
	if err := disk.WriteFileAtomic(r.x.fs, path, b); err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	return r.remove(r.x.path(format.CheckpointCopyName(shard))) // the next opening writes it
}

// resume returns the head from which new frames continue. Replay begins where the entries are known to be complete. No
// LSN, log id or generation is used a second time.
//
// The newest retired file stands in for frames that may be lost: its first commit then counts as flushed. Otherwise the frames know
// better, because a crash can leave a file with its header and without that commit.
func (c *inspectedCheckpoint) resume(damaged bool) format.FrameHead {
	h := format.FrameHead{ReplayLSN: 1}
	whole := true
	for i := range c.frames {
		f := &c.frames[i]
		bad := slices.ContainsFunc(f.entries, func(e inspectedEntry) bool { return e.err != nil })
		if whole = whole && !f.after && f.problem == "" && !bad; whole {
			h.ReplayLSN = f.head.ReplayLSN
		}
		h.NextLogID = max(h.NextLogID, f.head.NextLogID)
		h.LSNFloor = max(h.LSNFloor, f.head.LSNFloor)
		h.Generation = max(h.Generation, f.head.Generation)
	}
	if damaged || h.Generation < c.retired.Generation {
		h.LSNFloor, h.Generation = max(h.LSNFloor, c.retired.FirstLSN), max(h.Generation, c.retired.Generation)
	}
	return h
}

// recover makes the engine open the directory and close it with a checkpoint of everything.
func (r *repair) recover(ctx context.Context) error {
	m := r.x.meta
	r.x.progress.begin("replaying the WAL", 0)
	r.unlock()
	return r.o.Recover(ctx, m)
}

// release brings the quarantined logs back to service and sets aside the files that are no longer needed.
func (r *repair) release(c *checker) error {
	if c.pending > 0 {
		return fmt.Errorf("engine: %d records are still in the WAL only (is the disk full?); run repair again", c.pending)
	}
	ids, err := r.x.shardIDs()
	if err != nil {
		return err
	}
	rescues, err := r.rescues(c)
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	for _, id := range ids {
		if err := r.releaseShard(id, rescues); err != nil {
			return err
		}
	}
	for path, generation := range r.wal {
		if c.walGeneration[path] == generation {
			c.bad.wal[path] = generation
		}
	}
	c.olderWAL()
	paths := c.bad.paths()
	paths = append(paths, slices.Sorted(maps.Keys(c.bad.strays))...)
	for _, path := range paths {
		dispose := r.setAside
		if r.x.isBlank(path) {
			dispose = r.remove
		}
		if err := dispose(path); err != nil {
			return err
		}
	}
	return nil
}

// olderWAL adds the WAL files before damaged ones to the files to set aside. Without the damaged ones, their commits
// would seem to end in a gap. Their records are no longer needed.
func (c *checker) olderWAL() {
	newest := make(map[string]uint64) // by folder
	for path, generation := range c.bad.wal {
		dir := filepath.Dir(path)
		newest[dir] = max(newest[dir], generation)
	}
	for path, generation := range c.walGeneration {
		if generation != 0 && generation < newest[filepath.Dir(path)] {
			c.bad.wal[path] = generation
		}
	}
}

// releaseShard writes a checkpoint in which no log is quarantined.
func (r *repair) releaseShard(shard int, rescues map[uint64]*rescue) error {
	cp, err := r.x.readCheckpoint(shard)
	if err != nil {
		return err
	}
	if cp == nil {
		return fmt.Errorf("engine: shard %d has no checkpoint", shard)
	}
	edits := make(map[uint64]*format.LogEntry)
	for id, ie := range cp.newest() {
		if !ie.log.Dropped && ie.log.Quarantine != "" {
			ie.log.Quarantine = ""
			edits[id] = ie.log
		}
	}
	if len(edits) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(edits)) {
		if s := rescues[id]; s != nil && !r.replicated(s.st) {
			if err := r.appendRescued(s, edits[id]); err != nil {
				return fmt.Errorf("engine: keep the records of %s behind the damage: %w", s.st.Name(), err)
			}
		}
	}
	if err := format.NoteRepaired(r.x.fs, r.x.dir, slices.Collect(maps.Keys(edits))...); err != nil {
		return err
	}
	if err := r.replaceCheckpoint(shard, cp, false, edits); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(edits)) {
		e := edits[id]
		r.did("brought %s-%d back to service: it ends at offset %d", e.Topic, e.Partition, e.End)
	}
	return r.remove(cp.path)
}
