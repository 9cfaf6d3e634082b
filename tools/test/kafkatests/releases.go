package main

import (
	"context"
	"slices"
)

// release is a version of Kafka whose tests run, with the names of its Maven artifacts.
type release struct {
	version string
	// programs come with what they depend on. testHelpers are test jars without a suite, and fixtures are jars with the
	// classifier test-fixtures.
	programs, testHelpers, fixtures []string
	without                         []string // suites
	// oldNames has pairs of a class's name in the newest release, which our Java sources import, and its name in this one.
	oldNames []string
}

// utilVersion is the version of kafka-test-common-util, which has only annotations and filters for JUnit.
const utilVersion = "4.3.1"

// releases has the newest first. A class runs from the first release that has it, so the older one adds only the suites that
// the newer one is without, and the classes that have moved into those.
var releases = []release{
	{
		version:     "4.4.0",
		programs:    []string{"kafka_2.13", "kafka-tools", "kafka-streams", "connect-runtime"},
		testHelpers: []string{"kafka-clients", "kafka-server-common", "kafka-metadata", "kafka-group-coordinator", "kafka-storage-api", "kafka-streams"},
		fixtures: []string{
			"kafka-clients", "kafka-server-common", "kafka-server", "kafka-metadata", "kafka-group-coordinator", "kafka-storage", "kafka-storage-api",
			"kafka-streams", "connect-runtime",
		},
		without: []string{"clients", "streams", "mirror"},
	},
	{
		version:     "4.3.1",
		programs:    []string{"kafka_2.13", "kafka-tools", "kafka-streams", "kafka-streams-scala_2.13", "connect-runtime", "connect-mirror"},
		testHelpers: []string{"kafka-clients", "kafka-server-common", "kafka-metadata", "kafka-group-coordinator", "kafka-storage-api", "kafka-streams"},
		oldNames: []string{
			"org.apache.kafka.common.utils.internals.Exit", "org.apache.kafka.common.utils.Exit",
			"org.apache.kafka.security.JaasModule", "org.apache.kafka.common.test.JaasModule",
			"org.apache.kafka.server.quota.ClientRequestQuotaManager", "kafka.server.ClientRequestQuotaManager",
			"org.apache.kafka.server.quota.QuotaFactory", "kafka.server.QuotaFactory",
			"org.apache.kafka.storage.internals.log.LogManager", "kafka.log.LogManager",
		},
	},
}

func (r release) suites() []suite {
	return slices.DeleteFunc(slices.Clone(suites), func(s suite) bool { return slices.Contains(r.without, s.name) })
}

// source says where a test class comes from.
type source struct{ suite, version string }

// library has the jars of all releases.
type library struct {
	jars    map[string][]string // by version
	classes []string            // in the order of releases and suites
	sources map[string]source   // by class
}

// fetchLibrary fetches the jars of all releases and finds their test classes.
func fetchLibrary(ctx context.Context, work string) (*library, error) {
	l := &library{jars: map[string][]string{}, sources: map[string]source{}}
	for _, r := range releases {
		jars, err := r.fetchJars(ctx, work)
		if err != nil {
			return nil, err
		}
		l.jars[r.version] = jars
		for _, s := range r.suites() {
			classes, err := s.classes(jars, r.version)
			if err != nil {
				return nil, err
			}
			for _, class := range classes {
				if _, newer := l.sources[class]; !newer {
					l.classes, l.sources[class] = append(l.classes, class), source{s.name, r.version}
				}
			}
		}
	}
	return l, nil
}
