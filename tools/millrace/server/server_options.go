package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"millrace/broker/api/listener"
	"millrace/broker/cluster/membership"
	"millrace/broker/config"
	"millrace/broker/tier/store"
	"millrace/engine/offline"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/schemas"
	"millrace/tools/millrace/machine"
	"millrace/tools/millrace/server/internal/guard"
	"millrace/tools/millrace/server/internal/kafkaenv"
	"millrace/tools/millrace/userfile"
)

// serverOptions is what a command line says about a server.
type serverOptions struct {
	dataDirs        cli.PathList
	kafkaPort       int
	bindAddr        string
	advertisedAddr  string
	advertisedPort  int
	adminAddr       string
	adminHosts      []string
	adminRecords    bool
	tokenFile       string
	registry        schemas.Options
	nodeID          int32
	configFile      string
	logLevel        string
	logFormat       string
	io              string
	shards          int
	ringBytes       cli.ByteSize
	cacheBytes      cli.ByteSize
	walBytes        cli.ByteSize
	walDir          string
	guardDir        string
	auditFile       string
	tier            string
	networkBytes    cli.ByteSize
	shutdownTimeout cli.Seconds
	secure          bool
	certDir         string
	passwordFile    string
	set             *pflag.FlagSet
	clusterSet      *pflag.FlagSet     // the flags of raft-cluster, if the plan is for a node
	fileHasDirs     bool               // log.dirs of the file takes the place of packagedDir
	temporaryDir    string             // the data directory of a temporary broker; empty for any other
	container       kafkaenv.Container // what readFile has found in the environment
}

// The defaults of a standalone broker, for the help text; the configuration's tables have the same.
const (
	DefaultDataDir   = "./data"
	DefaultKafkaPort = 9092
	// Only this machine may connect unless told otherwise.
	defaultBindAddr  = "127.0.0.1"
	DefaultAdminAddr = "127.0.0.1:9644"
	// DefaultCertDir is where millrace cert writes, and where a broker with --secure looks.
	DefaultCertDir         = "./certs"
	defaultNodeID          = 1
	defaultShutdownTimeout = 30 * time.Second
)

func newServerOptions() *serverOptions {
	return &serverOptions{shutdownTimeout: cli.Seconds(defaultShutdownTimeout)}
}

func (o *serverOptions) flagSet() *pflag.FlagSet {
	fs := pflag.NewFlagSet("server", pflag.ContinueOnError)
	fs.SortFlags = false
	o.dataDirs = cli.PathList{Paths: []string{DefaultDataDir}}
	fs.Var(&o.dataDirs, "data-dir", "data directory; to use several disks, repeat the flag or separate the paths by commas")
	fs.IntVar(&o.kafkaPort, "kafka-port", DefaultKafkaPort, "port for Kafka clients (0: any free one)")
	fs.StringVar(&o.bindAddr, "bind-addr", defaultBindAddr, "addresses to listen on for Kafka clients, separated by commas; unauthenticated without --secure")
	fs.BoolVar(&o.secure, "secure", false, "require TLS, SASL authentication and ACLs (millrace acl allow) for clients, and mutual TLS between nodes")
	fs.StringVar(&o.certDir, "certs", DefaultCertDir, "directory of the certificates that millrace cert create made, for --secure")
	fs.StringVar(&o.passwordFile, "admin-password-file", "", "`file` with the password of the super user "+adminUser+", who is added if there is no user yet")
	fs.StringVar(&o.advertisedAddr, "advertised-addr", "", "host name or address that clients are told to connect to (default: the bind address, or the host name if that is a wildcard)")
	fs.IntVar(&o.advertisedPort, "advertised-port", 0, "port that clients are told to connect to (default: the Kafka port)")
	fs.StringVar(&o.adminAddr, "admin-addr", DefaultAdminAddr, "address of /metrics, /healthz, /readyz, /cluster and /debug/pprof; \"off\" for none")
	fs.StringSliceVar(&o.adminHosts, "admin-hosts", nil, "further DNS `names` by which browsers may reach the admin address, separated by commas; *.example.com allows its subdomains, * any name")
	fs.BoolVar(&o.adminRecords, "admin-records", false, "show records on the admin page to browsers on this machine; for development, and not behind a proxy")
	fs.StringVar(&o.tokenFile, "metrics-token-file", "", "`file` with the bearer token that a scraper must send to get the metrics of topics and groups from a secured broker")
	fs.AddFlagSet(o.registry.Flags())
	fs.Int32Var(&o.nodeID, "node-id", defaultNodeID, "id of this node; fixed once the data directory exists")
	fs.StringVar(&o.configFile, "config", "", "configuration `file` with Kafka's names (key=value lines)")
	fs.StringVar(&o.logLevel, "log-level", "info", "debug, info, warn or error")
	fs.StringVar(&o.logFormat, "log-format", "text", "text or json")
	fs.StringVar(&o.auditFile, "audit-file", "", "`file` of the audit trail, with a JSON line for each authentication, change and denial; \"stdout\" for the standard output")
	fs.StringVar(&o.io, "io", "auto", "how the write-ahead log (WAL) is written: auto, uring or pwrite")
	fs.IntVar(&o.shards, "shards", 0, "number of shards, each with its own WAL and thread (0: based on the number of cores)")
	fs.Var(&o.ringBytes, "ring-bytes", "size of the ring, the memory buffer for the newest records, over all shards (0: based on the machine's memory)")
	fs.Var(&o.cacheBytes, "cache-bytes", "memory limit of the cache for records that have left the ring (0: based on the machine's memory, or no cache if --ring-bytes is set)")
	fs.Var(&o.networkBytes, "network-bytes", "memory for requests and responses, over all connections (0: based on the machine and socket.request.max.bytes)")
	fs.Var(&o.walBytes, "wal-bytes", "disk space for the WAL, over all shards; limits what a restart must read (0: based on the disk's size)")
	fs.StringVar(&o.walDir, "wal-dir", "", "directory for the WAL on a separate disk; the WAL is moved there at startup; pass the data directory to move it back (default: its current place)")
	fs.StringVar(&o.guardDir, "guard-dir", "", "directory on the system disk for notes of the data that the broker has served; it then refuses an empty or other data directory; \"\" for none (default: ~/.local/state/millrace, and it refuses only if the file system has changed)")
	fs.StringVar(&o.tier, "tier", "", "`URL` of the store for tiered topics: s3://BUCKET/PREFIX, with ?endpoint=URL for other servers than Amazon's, or file:///PATH")
	fs.Var(&o.shutdownTimeout, "shutdown-timeout", "time limit for a graceful shutdown, after which the process exits anyway")
	o.set = cli.WithEnvironment(fs)
	return fs
}

// said reports whether the command line or the environment set a flag.
func (o *serverOptions) said(flag string) bool {
	return o.set != nil && o.set.Changed(flag)
}

// plan is everything that a broker is started with, worked out from flags, variables, file and machine.
type plan struct {
	cluster    *membership.ClusterOptions // nil: standalone
	config     *config.Broker
	warnings   []string
	idle       string // settings of the file that change nothing and need no action
	clustered  bool   // a node of a cluster, not a broker alone
	temporary  bool
	machine    config.Machine // what this process may use of it
	sizes      config.Sizes
	memory     int64
	listeners  []config.Listener
	listen     []string          // their addresses
	advertised []config.Listener // what clients are told of them
	reachable  bool              // from other machines, at some address
	store      *store.Watched    // nil without tiered storage
	adminHosts []string          // see admin.Server.AllowHosts
	tokenFile  string            // see admin.Server.AllowTokens
	guard      *guard.Guard      // nil for none
	// secured protects the admin address, and requires a protected cluster port; see config.Secured.
	secured bool
	// tlsBetweenNodes is the line of the file that requires TLS on the cluster port, or empty.
	tlsBetweenNodes string
	// adminRecords lets the admin address serve records; see offerRecords.
	adminRecords bool
	registry     *schemas.Registry // decodes them; may be nil
	// certificates are when those of the listeners with TLS end.
	certificates map[string]time.Time
	// adminPassword is for the user admin, if there is no user yet; empty: none is added.
	adminPassword string
	clientUsers   []kafkaenv.User // get their passwords at each start
	users         Users
	release       string
	// stopWait is how long a node that was asked to stop may wait for its turn.
	stopWait cli.Seconds
	// announce is called once the broker serves, unless it is nil. admin is nil without an admin address.
	announce func(kafka, admin net.Addr)
}

// plan is the plan of a standalone broker.
func (o *serverOptions) plan() (*plan, error) {
	return o.planOver(func(p *plan, values map[string]string) error {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if strings.HasPrefix(name, "millrace.cluster.") {
				p.warnings = append(p.warnings, name+" changes nothing in standalone: raft-cluster uses it")
			}
		}
		return nil
	})
}

// planOver reads the configuration file, lays the flags over it and fills in the rest by the machine's size.
// complete sees the values, with the flags over them, before they are checked.
func (o *serverOptions) planOver(complete func(p *plan, values map[string]string) error) (*plan, error) {
	p := &plan{}
	file, err := o.readFile()
	if err != nil {
		return nil, err
	}
	values := file.Values
	p.warnings, p.idle = file.Warnings, file.Idle
	cores := machine.Cores()
	if o.temporaryDir != "" {
		cores = min(cores, temporaryCores)
		if err := o.makeTemporary(p, values); err != nil {
			return nil, err
		}
	}
	if o.secure {
		if err := secureListeners(values); err != nil {
			return nil, cli.Usage(file.Locate(err))
		}
	}
	o.yieldServiceDir(p, values)
	o.yieldImageDefaults(p, values)
	if err := o.overlay(values); err != nil {
		return nil, err
	}
	if err := complete(p, values); err != nil {
		return nil, err
	}
	if err := p.checkDataPaths(values); err != nil {
		return nil, err
	}
	p.warnings = slices.Concat(p.warnings, file.Overridden(values, o.sourceOf), o.overriddenVariables())
	if err := homeFirst(values); err != nil {
		return nil, err
	}
	if o.secure {
		if err := o.protect(p, values); err != nil {
			return nil, err
		}
	}
	if o.passwordFile != "" {
		if p.adminPassword, err = cli.ReadPassword(os.Stdin, o.passwordFile); err != nil {
			return nil, err
		}
		if odd := userfile.OddPassword(p.adminPassword); odd != "" {
			p.warnings = append(p.warnings, "the password in "+o.passwordFile+" "+odd)
		}
	}
	if err := p.chooseStore(values); err != nil {
		return nil, err
	}
	c, err := config.New(values)
	if err != nil {
		return nil, cli.Usage(file.Locate(err))
	}
	p.config, p.adminHosts, p.adminRecords = c, o.adminHosts, o.adminRecords
	p.secured, p.tlsBetweenNodes = config.Secured(values), file.TLSBetweenNodes()
	if err := p.useTokenFile(o.tokenFile); err != nil {
		return nil, err
	}
	if p.registry, err = o.registry.Open(Variables); err != nil {
		return nil, err
	}
	if notice := p.registry.Notice(""); notice != "" {
		p.warnings = append(p.warnings, notice)
	}
	if err := p.checkRoles(file); err != nil {
		return nil, err
	}
	if err := p.checkVolume(file); err != nil {
		return nil, err
	}
	if err := p.size(c, cores); err != nil {
		return nil, err
	}
	if err := p.address(c); err != nil {
		return nil, err
	}
	p.warnOfJAASFile(os.Getenv)
	if p.hasSASL() {
		p.clientUsers = o.container.Users
	}
	if p.certificates, err = listener.CertificateExpiry(c, p.listeners); err != nil {
		return nil, cli.Usage(file.Locate(err))
	}
	return p, nil
}

// overlay puts what the flags say over what the file says, under Kafka's names.
func (o *serverOptions) overlay(values map[string]string) error {
	// Mostly a variable of a script that is not set. No address would be every address, open to the network.
	for flag, value := range map[string]string{"bind-addr": o.bindAddr, "data-dir": o.dataDirs.Last(), "wal-dir": o.walDir, "audit-file": o.auditFile, "tier": o.tier} {
		if o.said(flag) && value == "" {
			return cli.Usagef("--%s is empty: leave it out for its default", flag)
		}
	}
	for flag, set := range map[string]func(){
		"data-dir":      func() { delete(values, "log.dir"); values["log.dirs"] = o.dataDirs.String() },
		"admin-addr":    func() { values["millrace.admin.address"] = o.adminAddr },
		"node-id":       func() { delete(values, "broker.id"); values["node.id"] = strconv.Itoa(int(o.nodeID)) },
		"log-level":     func() { values["millrace.log.level"] = o.logLevel },
		"log-format":    func() { values["millrace.log.format"] = o.logFormat },
		"audit-file":    func() { values["millrace.audit.file"] = o.auditFile },
		"io":            func() { values["millrace.io"] = o.io },
		"shards":        func() { values["millrace.shards"] = strconv.Itoa(o.shards) },
		"ring-bytes":    func() { values["millrace.tail.ring.bytes"] = strconv.FormatInt(int64(o.ringBytes), 10) },
		"cache-bytes":   func() { values["millrace.tail.cache.bytes"] = strconv.FormatInt(int64(o.cacheBytes), 10) },
		"network-bytes": func() { values["millrace.network.memory.bytes"] = strconv.FormatInt(int64(o.networkBytes), 10) },
		"wal-bytes":     func() { values["millrace.wal.bytes"] = strconv.FormatInt(int64(o.walBytes), 10) },
		"wal-dir":       func() { values["millrace.wal.dir"] = o.walDir },
		"tier":          func() { values[config.TierURL] = o.tier },
		"shutdown-timeout": func() {
			values["millrace.shutdown.timeout.ms"] = strconv.FormatInt(time.Duration(o.shutdownTimeout).Milliseconds(), 10)
		},
	} {
		if o.said(flag) && (flag != "data-dir" || !o.fileHasDirs) {
			set()
		}
	}
	if o.said("kafka-port") && (o.kafkaPort < 0 || o.kafkaPort > math.MaxUint16) {
		return cli.Usagef("--kafka-port %d is not a valid port", o.kafkaPort)
	}
	if o.advertisedPort < 0 || o.advertisedPort > math.MaxUint16 {
		return cli.Usagef("--advertised-port %d is not a valid port", o.advertisedPort)
	}
	if err := o.overlayListeners(values); err != nil {
		return err
	}
	return o.overlayAdvertised(values)
}

// overlayListeners lets --bind-addr and --kafka-port replace their half of the listener, and of what the file tells clients
// where that is the same: a port that is forwarded, or a name for others, stays.
func (o *serverOptions) overlayListeners(values map[string]string) error {
	if !o.said("bind-addr") && !o.said("kafka-port") {
		return nil
	}
	listeners, advertised, err := o.singleListener(values)
	if err != nil {
		return err
	}
	first := listeners[0]
	if o.said("bind-addr") {
		listeners = nil
		for h := range strings.SplitSeq(o.bindAddr, ",") {
			if h, err = host("bind-addr", h, "kafka-port"); err != nil {
				return err
			}
			if h == "*" {
				h = ""
			}
			listeners = append(listeners, config.Listener{Name: first.Name, Host: h, Port: first.Port})
		}
	}
	var all []string
	for i := range listeners {
		if o.said("kafka-port") {
			listeners[i].Port = o.kafkaPort
		}
		all = append(all, listeners[i].String())
	}
	values["listeners"] = strings.Join(all, ",")
	if values["advertised.listeners"] == "" {
		return nil
	}
	told, now := advertised[0], listeners[0]
	if told.Host == first.Host && !now.Wildcard() { // a wildcard has the old address, too
		told.Host = now.Host
	}
	if told.Port == first.Port {
		told.Port = now.Port
	}
	values["advertised.listeners"] = told.String()
	return nil
}

// overlayAdvertised does the same for what clients are told.
func (o *serverOptions) overlayAdvertised(values map[string]string) error {
	if !o.said("advertised-addr") && !o.said("advertised-port") {
		return nil
	}
	_, advertised, err := o.singleListener(values)
	if err != nil {
		return err
	}
	l := advertised[0]
	told, err := host("advertised-addr", o.advertisedAddr, "advertised-port")
	if err != nil {
		return err
	}
	if told != "" {
		l.Host = told
	} else if l.Wildcard() {
		if l.Host, err = o.ownName(); err != nil {
			return fmt.Errorf("host name: %w", err)
		}
	}
	if o.said("advertised-port") {
		l.Port = o.advertisedPort
	}
	values["advertised.listeners"] = l.String()
	return nil
}

// host is a flag's host without the brackets of IPv6. A port there would become a part of the name, which could not be resolved.
func host(flag, text, port string) (string, error) {
	h := strings.Trim(strings.TrimSpace(text), "[]")
	if _, err := netip.ParseAddr(h); err != nil && strings.Contains(h, ":") {
		return "", cli.Usagef("--%s %s: write the host alone; the port is --%s", flag, text, port)
	}
	return h, nil
}

// addresses are where to listen and what clients are told.
func addresses(c *config.Broker) (listeners, advertised []config.Listener, err error) {
	if listeners, err = c.Listeners(); err == nil {
		advertised, err = c.AdvertisedListeners()
	}
	if err != nil {
		return nil, nil, cli.Usage(err)
	}
	return listeners, advertised, nil
}

// size works out what grows with the machine. What is not set stays open in the configuration and is shown as the
// default that it is; the broker is told of the machine instead, as it does not know of the control group (a
// container's limits) that the process is in.
func (p *plan) size(c *config.Broker, cores int) error {
	memory, memoryErr := machine.Memory()
	disk, _, diskErr := machine.Disk(c.DataDir())
	var log int64
	var logErr error
	if dir := walDir(c); dir != "" {
		log, _, logErr = machine.Disk(dir)
	}
	if err := errors.Join(memoryErr, diskErr, logErr); err != nil {
		return fmt.Errorf("size of this machine: %w", err)
	}
	p.memory = memory
	p.machine = config.Machine{Cores: cores, MemoryBytes: memory, DiskBytes: disk, LogBytes: log}
	p.sizes = c.Sizes(p.machine)
	p.warnLoops()
	if err := p.sizes.CheckSettings(p.machine); err != nil {
		return cli.Usage(err)
	}
	return nil
}

// walDir is where the write-ahead log is to be, or is, if that is not the data directory.
func walDir(c *config.Broker) string {
	dir := cmp.Or(c.WALDir(), offline.WALDir(c.DataDir()))
	if filepath.Clean(dir) == filepath.Clean(c.DataDir()) {
		return ""
	}
	return dir
}

// address works out where to listen and what clients are told.
func (p *plan) address(c *config.Broker) (err error) {
	if p.listeners, p.advertised, err = addresses(c); err != nil {
		return err
	}
	for _, l := range p.listeners {
		p.listen = append(p.listen, l.Address())
		p.reachable = p.reachable || !isLoopback(l.Host)
	}
	for i, l := range p.advertised {
		if !l.Wildcard() {
			continue
		}
		if p.advertised[i].Host, err = os.Hostname(); err != nil {
			return fmt.Errorf("host name: %w", err)
		}
	}
	return nil
}

// isLoopback reports whether only this machine reaches a host.
func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// isWildcard reports whether a host to listen on is every address.
func isWildcard(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || host == "*" || ip != nil && ip.IsUnspecified()
}

// logger builds the process's logger.
func (p *plan) logger() *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(p.config.LogLevel())); err != nil {
		level = slog.LevelInfo // the configuration has checked it
	}
	handler, out := &slog.HandlerOptions{Level: level}, cli.WithPriorities(os.Stderr)
	if p.config.LogFormat() == "json" {
		return slog.New(slog.NewJSONHandler(out, handler))
	}
	return slog.New(slog.NewTextHandler(out, handler))
}
