package security

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/broker/security/auth"
	"millrace/internal/textfile"
	"millrace/tools/millrace/authority"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/server"
	"millrace/tools/millrace/setup"
)

// clientFiles are the flags that ask for files with all that a client needs to log in.
type clientFiles struct {
	java, librdkafka, certDir string
}

// clientFile is the name and the content of a file to write.
type clientFile struct{ name, text string }

// clientLogin is all that a client needs to log in.
type clientLogin struct {
	bootstrap          []string
	ca, user, password string
}

// caSuffix makes the name of the CA's copy from that of the file for librdkafka, whose lines cannot hold a certificate.
const caSuffix = ".ca.pem"

func (f *clientFiles) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.java, "client-file", "", "`file` to write instead of printing the password: all settings that a client needs to authenticate, for --command-config and Java")
	cmd.Flags().StringVar(&f.librdkafka, "librdkafka-file", "", "`file` like --client-file, for kcat -F and other clients of librdkafka; it refers to a copy of the CA, FILE"+caSuffix)
	cmd.Flags().StringVar(&f.certDir, "certs", server.DefaultCertDir, "with --client-file or --librdkafka-file: directory with the brokers' "+authority.CAFile+"; "+setup.CertDir+" is tried after the default")
}

// names returns the names of the files that were asked for, in words.
func (f *clientFiles) names() string {
	if f.java != "" && f.librdkafka != "" {
		return f.java + " and " + f.librdkafka
	}
	return f.java + f.librdkafka
}

// prepare returns the files that were asked for. It changes nothing, so that a failure leaves the user as it was.
func (f *clientFiles) prepare(ctx context.Context, r kmsg.Requestor, user, password string) (files []clientFile, err error) {
	switch {
	case f.names() == "":
		return nil, nil
	case f.java == f.librdkafka:
		return nil, cli.Usagef("--client-file and --librdkafka-file name the same file")
	}
	ca, err := os.ReadFile(filepath.Join(f.certDir, authority.CAFile))
	if packaged := filepath.Join(setup.CertDir, authority.CAFile); errors.Is(err, fs.ErrNotExist) && f.certDir == server.DefaultCertDir && cli.Exists(packaged) {
		ca, err = os.ReadFile(packaged)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cli.Usagef("%s: %w: --certs names the directory that has it", f.names(), err)
	}
	if err != nil {
		return nil, err
	}
	values, err := connect.BrokerSettings(ctx, r, listenerSettings...)
	if err != nil {
		return nil, err
	}
	own, err := protectedAddress(values)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.names(), err)
	}
	login := clientLogin{ca: textfile.Decode(ca), user: user, password: password}
	if login.bootstrap, err = bootstrapOf(ctx, r, own); err != nil {
		return nil, err
	}
	return f.of(&login)
}

// of returns the files for a login.
func (f *clientFiles) of(login *clientLogin) (files []clientFile, err error) {
	if f.java != "" {
		if !utf8.ValidString(login.user + login.password) {
			return nil, cli.Usagef("--client-file: the name and the password must be UTF-8")
		}
		files = append(files, clientFile{f.java, login.forJava()})
	}
	if f.librdkafka != "" {
		caFile, err := filepath.Abs(f.librdkafka + caSuffix)
		if err != nil {
			return nil, err
		}
		text, err := login.forLibrdkafka(caFile)
		if err != nil {
			return nil, err
		}
		files = append(files, clientFile{caFile, login.ca}, clientFile{f.librdkafka, text})
	}
	return files, nil
}

// listenerSettings are the settings that protectedAddress reads.
var listenerSettings = []string{"listeners", "advertised.listeners", server.ProtocolMap}

// protectedAddress returns the advertised address of a broker's first listener with SASL_SSL.
func protectedAddress(settings map[string]string) (string, error) {
	_, advertised, err := config.ParseListeners(settings)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(advertised, func(l config.Listener) bool { return l.Protocol == config.SASLSSL })
	if i < 0 {
		return "", errors.New("the broker has no listener with SASL_SSL: start it with --secure")
	}
	return advertised[i].Address(), nil
}

// bootstrapOf returns own, the SASL_SSL address of one broker, with those of all others, so that clients can start while
// some are down.
func bootstrapOf(ctx context.Context, r kmsg.Requestor, own string) ([]string, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	cluster, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	var all []string
	for _, b := range cluster.Brokers {
		all = append(all, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	if !slices.Contains(all, own) { // the request went to another listener, so each broker is asked
		all = nil
		for _, b := range cluster.Brokers {
			if b.IsFenced {
				continue
			}
			settings, _ := connect.SettingsOf(ctx, r, b.NodeID, listenerSettings) // a broker that does not answer is left out
			if address, err := protectedAddress(settings); err == nil {
				all = append(all, address)
			}
		}
	}
	return append([]string{own}, slices.DeleteFunc(all, func(address string) bool { return address == own })...), nil
}

// forJava returns the settings in the format of Java's properties.
func (l *clientLogin) forJava() string {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	module := fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";`, quote.Replace(l.user), quote.Replace(l.password))
	return strings.Join([]string{
		"bootstrap.servers=" + strings.Join(l.bootstrap, ","), "security.protocol=" + server.Protected,
		"ssl.truststore.type=PEM", "ssl.truststore.certificates=" + propertyValue(strings.TrimSpace(l.ca)),
		"sasl.mechanism=" + auth.SHA512.String(), "sasl.jaas.config=" + propertyValue(module),
	}, "\n") + "\n"
}

// propertyValue escapes text for Java, which reads a properties file as Latin-1.
func propertyValue(text string) string {
	var out strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		switch {
		case unit == '\\':
			out.WriteString(`\\`)
		case unit == '\n':
			out.WriteString(`\n`)
		case unit < ' ' || unit > '~':
			fmt.Fprintf(&out, `\u%04x`, unit)
		default:
			out.WriteByte(byte(unit))
		}
	}
	return out.String()
}

// kcatLineMax is the length of the longest line that kcat reads in one piece.
const kcatLineMax = 510

// forLibrdkafka returns the settings as kcat -F reads them. That format has no quoting: kcat trims the end of a line, and
// drops a backslash before a colon or an equals sign.
func (l *clientLogin) forLibrdkafka(caFile string) (string, error) {
	servers := "bootstrap.servers=" + l.bootstrap[0]
	for _, address := range l.bootstrap[1:] {
		if len(servers)+1+len(address) <= kcatLineMax {
			servers += "," + address
		}
	}
	lines := []string{
		servers, "security.protocol=" + server.Protected, "ssl.ca.location=" + caFile,
		"sasl.mechanism=" + auth.SHA512.String(), "sasl.username=" + l.user, "sasl.password=" + l.password,
	}
	for _, line := range lines {
		if len(line) > kcatLineMax || strings.TrimRight(line, " \t\v\f") != line || strings.ContainsAny(line, "\r\n\x00") ||
			strings.Contains(line, `\:`) || strings.Contains(line, `\=`) {
			name, _, _ := strings.Cut(line, "=")
			return "", cli.Usagef(`--librdkafka-file: kcat cannot read this %s: a line has at most %d bytes, no white space at its end, and neither \: nor \=`, name, kcatLineMax)
		}
	}
	return strings.Join(lines, "\n") + "\n", nil
}

// writeClientFiles writes files that only their owner can read. Files of those names are replaced.
func writeClientFiles(files []clientFile) error {
	for _, f := range files {
		if err := os.Remove(f.name); err != nil && !errors.Is(err, fs.ErrNotExist) { // it may be readable by others
			return err
		}
		if err := os.WriteFile(f.name, []byte(f.text), 0o600); err != nil {
			return err
		}
	}
	return nil
}
