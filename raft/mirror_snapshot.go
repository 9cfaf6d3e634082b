package raft

import "slices"

// appendMirrors writes the mirrors, and the mirror's part of each topic that has one.
func appendMirrors(e *encoder, m *Image) {
	e.int(m.Mirrors.OldProducerIDs)
	e.int(m.Mirrors.FirstProducerID)
	list(e, m.SortedMirrors(), func(e *encoder, mirror **Mirror) { encodeMirror(e, *mirror) })
	topics := slices.DeleteFunc(m.SortedTopics(), func(t *Topic) bool { return t.Mirror == nil })
	list(e, topics, func(e *encoder, t **Topic) {
		mt := (*t).Mirror
		e.uuid((*t).ID)
		e.string(mt.Mirror)
		e.uuid(mt.SourceID)
		e.byte(byte(mt.State))
		e.uint(mt.Attempt)
		e.bool(mt.Forced)
		e.int(mt.AtMillis)
		for _, p := range (*t).Partitions.All() {
			if e.bool(p.Mirror != nil); p.Mirror != nil {
				encodeMirrorPartition(e, p.Mirror)
			}
		}
	})
}

// readMirrors reads what appendMirrors wrote. The topics of m must be read and not published yet.
func readMirrors(d *decoder, m *Image) {
	m.Mirrors.OldProducerIDs, m.Mirrors.FirstProducerID = d.Int(), d.Int()
	for _, mirror := range unlist(d, 12, func(d *decoder, mirror *Mirror) { *mirror = decodeMirror(d) }) {
		if len(m.Mirrors.byName) == maxMirrors {
			d.Fail()
			return
		}
		m.putMirror(&mirror)
	}
	for range d.count(38) {
		t := m.TopicByID(d.uuid())
		if t == nil || t.Mirror != nil {
			d.Fail()
			return
		}
		t.Mirror = &MirrorTopic{Mirror: d.string(), SourceID: d.uuid(), State: MirrorState(d.Byte()), Attempt: d.Uint(), Forced: d.bool(), AtMillis: d.Int()}
		for _, p := range t.Partitions.All() {
			if d.bool() {
				p.Mirror = decodeMirrorPartition(d)
			} else if t.Mirrored() {
				d.Fail()
			}
		}
	}
}

func encodeMirror(e *encoder, m *Mirror) {
	e.string(m.Name)
	e.uint(m.Version)
	e.string(m.SourceClusterID)
	e.strings(m.Bootstrap)
	e.bytes(m.Login)
	e.strings(m.Topics)
	e.bool(m.Forward)
	e.bool(m.Access)
	e.int(m.SinceMillis)
	e.int(m.MaxRate)
	e.bool(m.Stopped)
	e.strings(m.Switched)
	e.strings(m.Copied)
}

func decodeMirror(d *decoder) Mirror {
	return Mirror{
		Name: d.string(), Version: d.Uint(), SourceClusterID: d.string(), Bootstrap: d.strings(), Login: d.bytes(), Topics: d.strings(),
		Forward: d.bool(), Access: d.bool(), SinceMillis: d.Int(), MaxRate: d.Int(), Stopped: d.bool(), Switched: d.strings(), Copied: d.strings(),
	}
}

func encodeMirrorPartition(e *encoder, p *MirrorPartition) {
	e.int32(p.FirstEpoch)
	e.int(p.Begin)
	list(e, p.Notes, encodeEpochNote)
	e.uint(p.Noted)
	e.int(p.CaughtUpMillis)
	e.int(p.SourceEnd)
	encodeMirrorFault(e, p.Fault)
	if e.bool(p.Cut != nil); p.Cut != nil {
		encodeMirrorCut(e, p.Cut)
	}
	if e.bool(p.Switch != nil); p.Switch != nil {
		encodeMirrorSwitch(e, p.Switch)
	}
}

func decodeMirrorPartition(d *decoder) *MirrorPartition {
	p := &MirrorPartition{
		FirstEpoch: d.Int32(), Begin: d.Int(), Notes: unlist(d, 3, decodeEpochNote), Noted: d.Uint(), CaughtUpMillis: d.Int(), SourceEnd: d.Int(),
		Fault: decodeMirrorFault(d),
	}
	if d.bool() {
		p.Cut = new(decodeMirrorCut(d))
	}
	if d.bool() {
		p.Switch = new(decodeMirrorSwitch(d))
	}
	return p
}

func encodeEpochNote(e *encoder, n *EpochNote) {
	e.int32(n.Epoch)
	e.int(n.Offset)
	e.int32(n.SourceEpoch)
}

func decodeEpochNote(d *decoder, n *EpochNote) { *n = EpochNote{d.Int32(), d.Int(), d.Int32()} }

func encodeMirrorFault(e *encoder, f MirrorFault) {
	e.byte(byte(f.Kind))
	e.int(f.From)
	e.int(f.To)
}

func decodeMirrorFault(d *decoder) MirrorFault {
	return MirrorFault{MirrorFaultKind(d.Byte()), d.Int(), d.Int()}
}

func encodeMirrorCut(e *encoder, c *MirrorCut) {
	e.int32(c.Epoch)
	e.int(c.Offset)
	e.bool(c.Anew)
}

func decodeMirrorCut(d *decoder) MirrorCut { return MirrorCut{d.Int32(), d.Int(), d.bool()} }

func encodeMirrorSwitch(e *encoder, s *MirrorSwitch) {
	e.int(s.Offset)
	e.int(s.End)
	e.int32(s.Epoch)
	e.int32(s.SourceEpoch)
	e.uint(s.Index)
}

func decodeMirrorSwitch(d *decoder) MirrorSwitch {
	return MirrorSwitch{d.Int(), d.Int(), d.Int32(), d.Int32(), d.Uint()}
}
