package config

import "time"

// quotaSettings has the settings for measuring quotas. The quotas themselves are not settings, but belong to users,
// client ids and addresses.
var quotaSettings = []Setting{
	{
		Name: "controller.quota.window.num", Type: Int, Default: "11", Valid: between(1, quotaSamplesMax), InKafka: atLeast(1),
		Doc: "Number of windows, of controller.quota.window.size.seconds each, over which controller_mutation_rate is measured. In one burst, a client may create and delete as many partitions as its rate allows in all these windows together.",
	},
	{
		Name: "controller.quota.window.size.seconds", Type: Int, Default: "1", Valid: between(1, quotaSampleMax), InKafka: atLeast(1),
		Doc: "See controller.quota.window.num.",
	},
	{
		Name: "max.connection.creation.rate", Type: Int, Default: maxInt, Valid: atLeast(1), Update: ClusterWide, InKafka: atLeast(0),
		Doc: "Maximum rate of new client connections per second. Further connections are accepted later. See also connection_creation_rate, the quota for an IP address.",
	},
	{
		Name: "quota.window.num", Type: Int, Default: "11", Valid: between(1, quotaSamplesMax), InKafka: atLeast(1),
		Doc: "Number of windows, of quota.window.size.seconds each, over which the rates for quotas of bytes, request time and connections are measured.",
	},
	{
		Name: "quota.window.size.seconds", Type: Int, Default: "1", Valid: between(1, quotaSampleMax), InKafka: atLeast(1),
		Doc: "See quota.window.num.",
	},
}

// Limits of the samples, because each request of a client with a quota reads all of its samples.
const (
	quotaSamplesMax = 600
	quotaSampleMax  = 3600
)

// QuotaWindow returns the number and the length of the samples for the rates of clients.
func (b *Broker) QuotaWindow() (samples int, length time.Duration) {
	return int(b.long("quota.window.num")), b.duration("quota.window.size.seconds", time.Second)
}

// MutationWindow returns the number and the length of the samples for created and deleted partitions.
func (b *Broker) MutationWindow() (samples int, length time.Duration) {
	return int(b.long("controller.quota.window.num")), b.duration("controller.quota.window.size.seconds", time.Second)
}

// MaxConnectionRate returns how many connections a second all clients together may open.
func (b *Broker) MaxConnectionRate() int64 { return b.long("max.connection.creation.rate") }
