package transport

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"millrace/internal/dial"
)

// Kind is the purpose of a connection. The numbers are on the wire.
type Kind uint16

// Kinds of this package. Other packages use numbers from KindFirstFree up.
const (
	KindRaft      Kind = 1
	KindSnapshot  Kind = 2
	KindCall      Kind = 3
	KindFirstFree Kind = 16
)

// Wire versions that this release supports. WireMin is the highest one of the previous release. The handshake tells nothing else
// about a peer's release.
const (
	WireMin uint16 = 4
	WireMax uint16 = 4
)

// oldestRelease is the first release that has WireMin.
const oldestRelease = "0.8.0"

// Handler owns a connection until it returns. The connection is then closed.
type Handler func(*Conn)

// Target is a peer to dial. The handshake fails if NodeID or ReplicaID differ, unless they are NoNode and 0.
type Target struct {
	Addr      string
	NodeID    int32
	ReplicaID uint64
}

// Options are the options of New. Self is required; a Transport without a Listener only dials.
type Options struct {
	Listener net.Listener
	// Dial opens a connection; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Self returns this node's identity. It is called for every handshake, because cluster id and broker epoch become
	// known later.
	Self func() Identity
	// Admit returns why a peer is refused, or nil. Both ends call it at the end of a handshake, and the accepting end
	// again with each call of the peer. A nil Admit admits every node of the same cluster.
	Admit func(peer Identity, kind Kind) *Refusal
	// Resolve returns the target of a raft replica; false drops messages to it.
	Resolve func(replicaID uint64) (Target, bool)
	// Refused is called when a peer refused this node. RefusedDirectory and RefusedRemoved are final.
	Refused func(to Target, r *Refusal)
	// Unreached is called when a Dial failed, because the peer may have another address.
	Unreached func(to Target)
	// ShuttingDown reports whether a node is shutting down. Failures to reach it are then no warnings. It may be nil.
	ShuttingDown func(nodeID int32) bool
	TLS          *TLS
	// Secret is the cluster secret, which both ends must have; empty means none.
	Secret []byte
	Logger *slog.Logger

	HandshakeTimeout time.Duration // 0 means 5 s
	WriteTimeout     time.Duration // for which a peer may accept no bytes; 0 means 10 s
	PingInterval     time.Duration // 0 means 500 ms
	SilenceTimeout   time.Duration // 0 means 2 s
	MaxConns         int           // accepted connections; 0 means 1024
	MaxHandshakes    int           // accepted connections in their handshake; 0 means 64
	QueueBytes       int           // raft messages queued for one peer; 0 means 96 MiB
	QueueFrames      int           // raft batches queued for one peer; 0 means 4096
	MaxSnapshotBytes int64         // 0 means 1 GiB and 16 MiB

	names *dial.Names // for tests; nil means those of the process
}

// lookupGrace is how long the look-up of a peer's name may take before its last known address is tried. It is a small part of
// a heartbeat's time. The handshake detects an address that now belongs to another process.
const lookupGrace = 100 * time.Millisecond

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

func overTCP(d dial.Dialer) dialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
}

// Transport is a node's end of the cluster port.
type Transport struct {
	o       Options
	probe   dialFunc // is Options.Dial without last known addresses
	mu      sync.Mutex
	kinds   map[Kind]Handler
	methods map[uint16]Method
	conns   map[*Conn]bool // true once a handler serves the accepted connection
	inbound int            // accepted connections in conns
	shaking chan struct{}  // one element for each unfinished handshake
	callers map[callRoute]*caller
	raft    *raftTransport
	lost    func(Identity) // set by OnLost
	closed  bool
	closing context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	quiet   quiet // limits repeated log messages
}

// New returns a transport. It accepts no connection before Start.
func New(o Options) *Transport {
	if o.Self == nil {
		panic("BUG: transport without identity")
	}
	probe := o.Dial
	if o.Dial == nil {
		o.Dial = overTCP(dial.Dialer{Names: o.names, Grace: lookupGrace})
		probe = overTCP(dial.Dialer{Names: o.names, Current: true})
	}
	if o.Admit == nil {
		o.Admit = func(Identity, Kind) *Refusal { return nil }
	}
	if o.ShuttingDown == nil {
		o.ShuttingDown = func(int32) bool { return false }
	}
	if o.Resolve == nil {
		o.Resolve = func(uint64) (Target, bool) { return Target{}, false }
	}
	if o.Refused == nil {
		o.Refused = func(Target, *Refusal) {}
	}
	if o.Unreached == nil {
		o.Unreached = func(Target) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.HandshakeTimeout = cmp.Or(o.HandshakeTimeout, 5*time.Second)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, 10*time.Second)
	o.PingInterval = cmp.Or(o.PingInterval, 500*time.Millisecond)
	o.SilenceTimeout = cmp.Or(o.SilenceTimeout, 2*time.Second)
	o.MaxConns = cmp.Or(o.MaxConns, 1024)
	o.MaxHandshakes = cmp.Or(o.MaxHandshakes, 64)
	o.QueueBytes = cmp.Or(o.QueueBytes, 96<<20)
	o.QueueFrames = cmp.Or(o.QueueFrames, 4096)
	o.MaxSnapshotBytes = cmp.Or(o.MaxSnapshotBytes, 1<<30+16<<20)
	t := &Transport{
		o: o, probe: probe, kinds: map[Kind]Handler{}, methods: map[uint16]Method{}, conns: map[*Conn]bool{},
		callers: map[callRoute]*caller{}, shaking: make(chan struct{}, o.MaxHandshakes),
	}
	t.closing, t.cancel = context.WithCancel(context.Background())
	t.kinds[KindCall] = t.serveCalls
	return t
}

// Register makes h handle connections of a kind, each on its own goroutine. It may be called at any time. A nil h
// refuses further connections of this kind.
func (t *Transport) Register(kind Kind, h Handler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h == nil {
		delete(t.kinds, kind)
		return
	}
	t.kinds[kind] = h
}

func (t *Transport) handler(kind Kind) Handler {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.kinds[kind]
}

// OnLost makes the transport call f when a connection ends on which a peer made calls, because the peer may have
// died. f must not block.
func (t *Transport) OnLost(f func(peer Identity)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lost = f
}

func (t *Transport) tellLost(peer Identity) {
	t.mu.Lock()
	f, closed := t.lost, t.closed
	t.mu.Unlock()
	if f != nil && !closed {
		f(peer)
	}
}

// ConnectionRefused reports whether the machine at an address refuses connections, so that the process that listened
// there has ended. It returns false for every other outcome: a time-out, for example, proves nothing. Nor would a refusal at the
// last known address of a name, because the node may have moved.
func (t *Transport) ConnectionRefused(ctx context.Context, addr string) bool {
	c, err := t.probe(ctx, addr)
	if err == nil {
		_ = c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// Listens reports whether a process accepts connections at an address. The port may be any, not just a cluster port.
func (t *Transport) Listens(ctx context.Context, addr string) bool {
	c, err := t.probe(ctx, addr)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// Addr returns the address of the cluster port, nil without a listener.
func (t *Transport) Addr() net.Addr {
	if t.o.Listener == nil {
		return nil
	}
	return t.o.Listener.Addr()
}

// Start begins to accept connections.
func (t *Transport) Start() {
	if t.o.Listener != nil {
		t.wg.Go(t.accept)
	}
}

// Close ends every connection and waits for the handlers.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.closed = true
	t.cancel()
	conns := make([]*Conn, 0, len(t.conns))
	for c := range t.conns {
		conns = append(conns, c)
	}
	t.mu.Unlock()
	var err error
	if t.o.Listener != nil {
		err = t.o.Listener.Close()
	}
	for _, c := range conns {
		_ = c.Close()
	}
	t.wg.Wait()
	return err
}

// add registers a connection so that Close can end it. It returns false if the transport is closed or has too many
// accepted connections.
func (t *Transport) add(c *Conn, accepted bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || accepted && t.inbound >= t.o.MaxConns {
		return false
	}
	t.conns[c] = false
	if accepted {
		t.inbound++
	}
	c.onClose = func() {
		t.logEnd(c)
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.conns, c)
		if accepted {
			t.inbound--
		}
	}
	return true
}

func (t *Transport) accept() {
	for wait := 5 * time.Millisecond; ; {
		c, err := t.o.Listener.Accept()
		if err != nil {
			if t.closing.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			t.o.Logger.Warn("cluster port cannot accept connections", "err", err) // most likely the process has no file descriptors left
			select {
			case <-time.After(wait):
			case <-t.closing.Done():
				return
			}
			wait = min(2*wait, time.Second)
			continue
		}
		wait = 5 * time.Millisecond
		select {
		case t.shaking <- struct{}{}:
			t.wg.Go(func() { t.serve(c) })
		default:
			_ = c.Close() // too many unfinished handshakes
		}
	}
}

// serve runs the handshake of an accepted connection and then its handler.
func (t *Transport) serve(raw net.Conn) {
	c := newConn(raw, t.o.WriteTimeout)
	if !t.add(c, true) {
		_ = raw.Close()
		<-t.shaking
		return
	}
	defer func() { _ = c.Close() }()
	h, err := func() (Handler, error) {
		defer func() { <-t.shaking }()
		return t.welcome(c)
	}()
	if err = t.o.TLS.explainExpiry(err); err != nil {
		// A peer that closed the connection has only checked whether a process listens (ConnectionRefused, monitoring),
		// or has logged the reason itself. A peer that came while this node starts or ends will try again.
		if t.closing.Err() == nil && !errors.Is(err, io.EOF) && !NotReady(err) && t.quiet.pass(err.Error()) {
			t.o.Logger.Warn("cluster port: handshake failed", "from", raw.RemoteAddr().String(), "err", err)
		}
		return
	}
	t.mu.Lock()
	if _, open := t.conns[c]; open {
		t.conns[c] = true
	}
	t.mu.Unlock()
	h(c)
}

// Disconnect closes the connections of some kinds that a node has opened to this one. The node may connect again.
func (t *Transport) Disconnect(nodeID int32, kinds ...Kind) {
	var ended []*Conn
	t.mu.Lock()
	for c, served := range t.conns {
		if served && c.peer.NodeID == nodeID && slices.Contains(kinds, c.kind) {
			ended = append(ended, c)
		}
	}
	t.mu.Unlock()
	for _, c := range ended {
		_ = c.Close()
	}
}

// secureServer starts TLS on an accepted connection, if it is configured.
func (t *Transport) secureServer(ctx context.Context, c *Conn) error {
	if t.o.TLS == nil {
		return nil
	}
	raw := c.net
	if t.o.TLS.Optional() {
		var err error
		if raw, err = c.peekTLS(); raw == nil || err != nil {
			return err
		}
	}
	return c.secure(ctx, raw, tls.Server, t.o.TLS.server())
}

func mac(secret []byte, label string, parts ...[]byte) (sum [32]byte) {
	m := hmac.New(sha256.New, secret)
	m.Write([]byte(label))
	for _, p := range parts {
		m.Write(p)
	}
	m.Sum(sum[:0])
	return sum
}

// welcome is the accepting side of the handshake.
func (t *Transport) welcome(c *Conn) (Handler, error) {
	ctx, cancel := context.WithTimeout(t.closing, t.o.HandshakeTimeout)
	defer cancel()
	if err := c.net.SetDeadline(now().Add(t.o.HandshakeTimeout)); err != nil {
		return nil, err
	}
	if err := t.secureServer(ctx, c); err != nil {
		return nil, err
	}
	kind, helloBytes, err := readFrame(c.in, maxHelloBytes)
	if err != nil {
		return nil, err
	}
	if kind != frameHello {
		return nil, ErrHello
	}
	h, err := decodeHello(helloBytes)
	if err != nil {
		return nil, err
	}
	self := t.o.Self()
	w := &welcome{wire: min(WireMax, h.wireMax), self: self}
	_, _ = rand.Read(w.nonce[:]) // never fails since Go 1.24
	handler := t.handler(h.kind)
	refused := t.checkHello(h, self)
	if refused == nil && handler == nil {
		refused = Refuse(RefusedKind, "%d", h.kind)
	}
	if refused != nil {
		w.code, w.detail = refused.Code, refused.Detail
		_ = c.writeFrame(frameWelcome, w.encode())
		return nil, fmt.Errorf("%s: %w", h.self, refused)
	}
	bare := w.encode()
	w.mac = mac(t.o.Secret, "welcome", helloBytes, bare)
	if err := c.writeFrame(frameWelcome, w.encode()); err != nil {
		return nil, err
	}
	kind, proof, err := readFrame(c.in, maxHelloBytes)
	if err != nil {
		return nil, err
	}
	want := mac(t.o.Secret, "proof", helloBytes, bare)
	verdict := &welcome{wire: w.wire, self: self}
	switch {
	case kind != frameProof:
		return nil, ErrHello
	case !hmac.Equal(proof, want[:]):
		refused = Refuse(RefusedSecret, "")
	default:
		// Admit is called last, because it saves the peer's identity.
		refused = t.o.Admit(h.self, h.kind)
	}
	if refused != nil {
		verdict.code, verdict.detail = refused.Code, refused.Detail
	}
	if err := c.writeFrame(frameWelcome, verdict.encode()); err != nil {
		return nil, err
	}
	if refused != nil {
		return nil, fmt.Errorf("%s: %w", h.self, refused)
	}
	c.peer, c.kind = h.self, h.kind
	c.heard.Store(elapsed())
	return handler, c.net.SetDeadline(time.Time{})
}

// checkHello checks the rules that apply to every handshake.
func (t *Transport) checkHello(h *hello, self Identity) *Refusal {
	switch {
	case h.wireMax < WireMin:
		return refuseOlder(h.self)
	case h.wireMin > WireMax || h.wireMin > h.wireMax:
		return Refuse(RefusedVersion, "peer speaks %d to %d, this node %d to %d", h.wireMin, h.wireMax, WireMin, WireMax)
	case h.hasSecret != (len(t.o.Secret) > 0):
		return Refuse(RefusedSecret, "one side has a cluster secret, the other has none")
	case h.wantNode != NoNode && h.wantNode != self.NodeID:
		return Refuse(RefusedNode, "this is node %d, not %d", self.NodeID, h.wantNode)
	case h.wantReplica != 0 && self.ReplicaID == 0:
		return Refuse(RefusedKind, "this node is joining and has no raft replica yet")
	case h.wantReplica != 0 && h.wantReplica != self.ReplicaID:
		return Refuse(RefusedNode, "this is replica %d, not %d", self.ReplicaID, h.wantReplica)
	}
	return sameCluster(h.self, self)
}

func sameCluster(peer, self Identity) *Refusal {
	switch {
	case peer.ClusterID != "" && self.ClusterID != "" && peer.ClusterID != self.ClusterID:
		return Refuse(RefusedCluster, "peer is of %s, this node of %s", peer.ClusterID, self.ClusterID)
	// A node that bootstraps derives its replica id from its node id.
	case peer.ReplicaID != 0 && peer.ReplicaID == self.ReplicaID && peer.NodeID != self.NodeID:
		return Refuse(RefusedUnknown, "replica %d is node %d, not %d: new nodes --join", self.ReplicaID, self.NodeID, peer.NodeID)
	case peer.ReplicaID != 0 && peer.ReplicaID == self.ReplicaID && peer.Incarnation != self.Incarnation:
		return Refuse(RefusedSelf, "two nodes claim replica %d (the same --node-id twice?)", self.ReplicaID)
	case peer.Members != "" && self.Members != "" && peer.Members != self.Members:
		return Refuse(RefusedMembers, "the peer has [%s], this node [%s]", peer.Members, self.Members)
	}
	return nil
}

// Dial opens a stream to a peer. The caller must close the connection.
func (t *Transport) Dial(ctx context.Context, to Target, kind Kind) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.o.HandshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(t.closing, cancel)
	defer stop()
	c, err := t.dial(ctx, to, kind, t.o.TLS)
	if t.o.TLS.mayBePlain(err) {
		c, err = t.dial(ctx, to, kind, nil)
	}
	if err == nil || errors.Is(err, ErrClosed) {
		return c, err
	}
	if refused, ok := errors.AsType[*Refusal](err); ok && refused.ByPeer {
		t.o.Refused(to, refused)
	}
	if !NotReady(err) {
		t.o.Unreached(to)
	}
	return nil, err
}

// dial is Dial with TLS, or without it if secured is nil.
func (t *Transport) dial(ctx context.Context, to Target, kind Kind, secured *TLS) (*Conn, error) {
	raw, err := t.o.Dial(ctx, to.Addr)
	if err != nil {
		return nil, fmt.Errorf("transport: dial node %d at %s: %w", to.NodeID, to.Addr, err)
	}
	c := newConn(raw, t.o.WriteTimeout)
	if !t.add(c, false) {
		_ = raw.Close()
		return nil, ErrClosed
	}
	if err := t.greet(ctx, c, to, kind, secured); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("transport: node %d at %s: %w", to.NodeID, to.Addr, secured.explainExpiry(err))
	}
	return c, nil
}

// greet is the dialing side of the handshake.
func (t *Transport) greet(ctx context.Context, c *Conn, to Target, kind Kind, secured *TLS) error {
	deadline, _ := ctx.Deadline()
	if err := c.net.SetDeadline(deadline); err != nil {
		return err
	}
	if secured != nil {
		host, _, _ := net.SplitHostPort(to.Addr)
		if err := c.secure(ctx, c.socket, tls.Client, secured.client(host)); err != nil {
			return err
		}
	}
	self := t.o.Self()
	h := &hello{
		wireMin: WireMin, wireMax: WireMax, kind: kind, self: self, wantNode: to.NodeID, wantReplica: to.ReplicaID,
		hasSecret: len(t.o.Secret) > 0,
	}
	_, _ = rand.Read(h.nonce[:]) // never fails since Go 1.24
	helloBytes := h.encode()
	if err := c.writeFrame(frameHello, helloBytes); err != nil {
		return err
	}
	w, err := readWelcome(c)
	if w != nil && w.code == RefusedVersion {
		return explainVersion(w, to, self)
	} else if err != nil {
		return err
	}
	got := w.mac
	w.mac = [32]byte{}
	bare := w.encode()
	want := mac(t.o.Secret, "welcome", helloBytes, bare)
	switch {
	case !hmac.Equal(got[:], want[:]):
		return Refuse(RefusedSecret, "the peer has another one")
	case w.wire < WireMin || w.wire > WireMax:
		return Refuse(RefusedVersion, "peer chose %d", w.wire)
	case to.NodeID != NoNode && w.self.NodeID != to.NodeID, to.ReplicaID != 0 && w.self.ReplicaID != to.ReplicaID:
		return Refuse(RefusedNode, "%s answered", w.self)
	}
	if r := sameCluster(w.self, self); r != nil {
		return r
	}
	proof := mac(t.o.Secret, "proof", helloBytes, bare)
	if err := c.writeFrame(frameProof, proof[:]); err != nil {
		return err
	}
	if _, err := readWelcome(c); err != nil {
		return err
	}
	// Admit is called last, because it saves the peer's identity, and a peer that refuses this node may be of another
	// cluster.
	if r := t.o.Admit(w.self, kind); r != nil {
		return r
	}
	c.peer, c.kind = w.self, kind
	c.heard.Store(elapsed())
	return c.net.SetDeadline(time.Time{})
}

// readWelcome also returns a welcome that refuses this node, together with the refusal.
func readWelcome(c *Conn) (*welcome, error) {
	kind, b, err := readFrame(c.in, maxHelloBytes)
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the peer closed the connection during the handshake (does it expect TLS?): %w", err)
	}
	if err != nil {
		return nil, err
	}
	if kind != frameWelcome {
		return nil, ErrHello
	}
	w, err := decodeWelcome(b)
	if err != nil {
		return nil, err
	}
	if w.code != RefusedNot {
		return w, &Refusal{Code: w.code, Detail: w.detail, ByPeer: true}
	}
	return w, nil
}

// quiet passes each message once a minute.
type quiet struct {
	mu   sync.Mutex
	seen map[string]time.Time
}

func (q *quiet) pass(text string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := now()
	if last, ok := q.seen[text]; ok && t.Sub(last) < time.Minute {
		return false
	}
	if q.seen == nil || len(q.seen) > 256 {
		q.seen = map[string]time.Time{}
	}
	q.seen[text] = t
	return true
}
