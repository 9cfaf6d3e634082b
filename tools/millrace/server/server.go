package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/broker/config"
	"millrace/broker/request/audit"
	"millrace/broker/tier"
	"millrace/engine/dirs"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/internal/syscalls"
)

// node is the broker as this program sees it.
type node interface {
	admin.Node // which takes admin requests, too
	admin.Verifier
	Addr() net.Addr
	Operator() *membership.Operator
	Tier() *tier.Runner
	Audit() *audit.Trail
	AwaitTurnToStop(ctx context.Context)
	Shutdown(ctx context.Context) error
	Failed() <-chan error
}

// runServer runs the broker of a plan, alone or as a node of a cluster, until ctx ends (a signal) or the broker fails.
// The order is: admin server first, so that recovery can be watched; broker; wait; broker down; admin server last. The
// warnings are logged beside those of the configuration.
func runServer(ctx context.Context, p *plan, warnings []string) (err error) {
	defer func() { err = advised(err) }()
	log := p.logger()
	if p.idle != "" {
		log.Info(p.idle)
	}
	for _, w := range slices.Concat(p.warnings, warnings) {
		log.Warn(w)
	}
	logDeniedCalls(ctx, log)
	p.tuneRuntime()
	defer governMemory(p.memory, log)()
	web := admin.New()
	web.AllowHosts(p.adminHosts...)
	web.AllowTokens(p.tokenFile)
	for _, l := range p.advertised {
		web.AllowHosts(l.Host)
	}
	defer within(ctx, time.Second, web.Close) // a profile under way is cut
	if addr := p.config.AdminAddress(); addr != "" {
		if err = web.Listen(addr, p.secured); err != nil {
			return err
		}
		log.Info("admin server is up", "address", "http://"+web.Addr().String())
		if p.secured && p.tokenFile == "" {
			log.Info("Prometheus gets no consumer lag and no figures of topics without --metrics-token-file")
		}
	}
	if p.cluster != nil {
		web.SetState("starting: recovering the log, then looking for a quorum of the cluster")
	}
	n, err := startNode(ctx, p, log)
	if err != nil && ctx.Err() != nil {
		log.Info("stopped before startup was complete")
		return nil
	}
	if err != nil {
		return err
	}
	p.warnOverridden(log)
	defer p.offerRecords(web, n.Addr(), log)()
	web.AttachAudit(n.Audit())
	web.Attach(n)
	if p.store != nil {
		web.AttachTier(n.Tier(), p.store)
	}
	web.AttachVerifier(n)
	web.AttachCluster(n.Operator())
	if err := web.ListenSocket(p.config.DataDir(), log); err != nil {
		log.Warn("cannot open admin.sock: commands on this machine must authenticate", "error", err)
	}
	p.prepareLogins(ctx, n, log)
	p.warnOpen(log)
	go p.warnUnknown(ctx, log)
	notifySupervisor(log, "READY=1")
	if p.announce != nil {
		p.announce(n.Addr(), web.Addr())
	}

	var failure error
	timeout := p.config.ShutdownTimeout()
	select {
	case <-ctx.Done():
		failure = p.awaitTurn(ctx, n)
		log.Info("stopping: draining clients and flushing", "timeout", timeout)
	case failure = <-n.Failed():
		web.Fail(failure)
	}
	web.SetState("ending")
	within(ctx, time.Second, web.CloseSocket) // the next process may open its own as soon as the broker has released the directory
	notifySupervisor(log, "STOPPING=1")
	return errors.Join(failure, shutdown(ctx, n, timeout, log))
}

// logDeniedCalls names the system calls that a seccomp filter denies, and what that costs.
func logDeniedCalls(ctx context.Context, log *slog.Logger) {
	for _, c := range syscalls.Denied() {
		level := slog.LevelWarn
		if c.Minor {
			level = slog.LevelInfo
		}
		log.Log(ctx, level, fmt.Sprintf("the system call %s is denied: %s; %s", c.Name, c.Cost, c.Remedy()))
	}
}

// within calls f, whose failure changes nothing any more, with so much time after the end of ctx.
func within(ctx context.Context, timeout time.Duration, f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	_ = f(ctx)
}

// hasAuthorizer reports whether clients have only the rights that they were given.
func (p *plan) hasAuthorizer() bool {
	_, on := p.config.Authorizer()
	return on
}

// advised is an error with what to do about it, where the system has refused something.
func advised(err error) error {
	advice := ""
	_, file := errors.AsType[*fs.PathError](err)
	_, name := errors.AsType[*net.DNSError](err)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		advice = ", by a broker that runs already? Otherwise choose other ports with --kafka-port, --admin-addr and --raft-addr"
	case errors.Is(err, syscall.EADDRNOTAVAIL), name:
		advice = "; listen on an address of this machine (--bind-addr, --admin-addr, --raft-addr); --advertised-addr sets the address that clients connect to"
	case errors.Is(err, fs.ErrPermission) && file:
		advice = "; the data directory and every file in it must belong to the user that the broker runs as (chown -R)"
	case errors.Is(err, syscall.EROFS):
		advice = "; " + dirs.ReadOnlyAdvice
	case errors.Is(err, syscall.EMFILE):
		advice = "; raise the limit (LimitNOFILE, ulimit -n)"
	case errors.Is(err, syscall.ENOMEM):
		advice = "; lower --ring-bytes and --network-bytes"
	case errors.Is(err, syscall.ENOSPC):
		advice = "; free some space, or lower --wal-bytes"
	default:
		return err
	}
	return fmt.Errorf("%w%s", err, advice)
}

// warnUnknown says that this machine cannot resolve a name that clients are told. They connect to any address first; that the
// next connection fails is hard to understand.
func (p *plan) warnUnknown(ctx context.Context, log *slog.Logger) {
	for _, l := range p.advertised {
		if _, err := net.DefaultResolver.LookupHost(ctx, l.Host); err != nil && ctx.Err() == nil {
			log.Warn("this machine cannot resolve the advertised host name; if clients cannot either, set --advertised-addr", "name", l.Host, "error", err)
		}
	}
}

// warnOpen says which clients can connect. It comes last of what a start logs: these two lines matter for every file that comes from
// Kafka.
func (p *plan) warnOpen(log *slog.Logger) {
	if p.reachable && !slices.ContainsFunc(p.advertised, func(l config.Listener) bool { return !isLoopback(l.Host) }) {
		log.Warn("clients on other machines cannot connect: the advertised address is a loopback address; set --advertised-addr", "told", p.advertised[0].Address())
	}
	switch open := p.openAddresses(); {
	case len(open) > 0:
		log.Warn("no authentication: everyone who can reach these addresses can read and write all topics; --secure requires authentication", "addresses", open)
	case !p.reachable && p.secured:
		log.Info("listening on loopback only; --bind-addr opens it to other machines", "addresses", p.listen)
	case !p.reachable:
		log.Info("listening on loopback only, without authentication; --bind-addr opens it to other machines, --secure protects it", "addresses", p.listen)
	}
	if p.cluster.Open() {
		log.Warn("cluster port unprotected: everyone who can reach it can act as a node; use --cluster-secret-file, or --cluster-tls-cert, -key and -ca without --cluster-tls-optional", "address", p.cluster.RaftAddr)
	}
}

// openAddresses are those where everyone who reaches them may do everything.
func (p *plan) openAddresses() (open []string) {
	for _, l := range p.listeners {
		if p.config.Open(l) {
			open = append(open, l.Address())
		}
	}
	return open
}

// shutdown ends the broker in order, or gives up when the time is over: work on the disk cannot be called off, and the next
// start recovers. Clients get nine tenths of the time to leave, so that the logs can still be closed.
func shutdown(ctx context.Context, n node, timeout time.Duration, log *slog.Logger) error {
	began := time.Now()
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout-timeout/10)
	defer cancel()
	over := time.NewTimer(timeout)
	defer over.Stop()
	done := make(chan error, 1)
	go func() { done <- n.Shutdown(ending) }()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("shutdown: %w", err)
		}
	case <-over.C:
		return fmt.Errorf("shutdown: not done within %v; all acknowledged records are on disk", timeout)
	}
	log.Info("ended", "after", time.Since(began).Round(time.Millisecond))
	return nil
}

// tuneRuntime sets Go's runtime, unless GOMAXPROCS or GOGC say otherwise.
//
// Event loops and the writers of segments mostly block in system calls. Without a spare processor (P) the runtime takes
// theirs away each time, and wakes a thread every 20 us to notice: that was a sixth of the processor time with large
// batches on two cores. So each of them gets one beyond the cores.
//
// The data is outside of Go's heap, which is small: it may grow fivefold between collections (GOGC=400), up to the
// limit that governMemory sets.
func (p *plan) tuneRuntime() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(p.machine.Cores + p.sizes.NetworkThreads + p.sizes.Shards)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
