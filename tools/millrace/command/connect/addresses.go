package connect

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
)

// SplitAddresses returns the addresses of a list. Commas, semicolons and white space all separate, because no address has them.
func SplitAddresses(list []string) []string {
	return strings.FieldsFunc(strings.Join(list, ","), func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// brokerAddresses returns a list of brokers as host:port. Like Kafka's clients, it accepts a protocol before an address.
// source names the list in errors.
func brokerAddresses(source string, list []string) (addresses []string, err error) {
	for _, text := range SplitAddresses(list) {
		if _, rest, hasProtocol := strings.Cut(text, "://"); hasProtocol && !strings.ContainsAny(text[:1], `["'`) {
			text = strings.TrimSuffix(rest, "/")
		}
		address, ok := withPort(text, strconv.Itoa(server.DefaultKafkaPort))
		if !ok {
			return nil, cli.Usagef("%s: %.100s is not an address: write host:port separated by commas, without quotes or brackets", source, text)
		}
		addresses = append(addresses, address)
	}
	if addresses == nil {
		return nil, cli.Usagef("%s is empty: write host:port", source)
	}
	return addresses, nil
}

// withPort completes an address that has no port. It reports whether the text is an address at all.
func withPort(text, defaultPort string) (address string, ok bool) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = text, defaultPort
		if len(host) > 2 && host[0] == '[' && host[len(host)-1] == ']' {
			host = host[1 : len(host)-1]
		}
	}
	_, notIP := netip.ParseAddr(host)
	_, notPort := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(host, port), notPort == nil && (notIP == nil || !strings.ContainsAny(host, `:[]"'/#`))
}

// AdminAddress completes an address in the form of the server's own flag.
func AdminAddress(text string) (string, error) {
	bare := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(text), "http://"), "/")
	addr, ok := withPort(bare, defaultAdminPort)
	if !ok || bare == "off" || bare == "" {
		return "", cli.Usagef("--admin-addr %q: write host:port", text)
	}
	return addr, nil
}
