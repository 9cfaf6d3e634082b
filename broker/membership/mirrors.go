package membership

func (n *node) mirrorProblems() []string {
	if n.o.Applied() == 0 || n.o.MirrorProblems == nil {
		return nil // there are no mirrors yet
	}
	return n.o.MirrorProblems()
}
