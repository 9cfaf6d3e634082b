package connect

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"

// settingsFile writes a file for --command-config.
func settingsFile(t *testing.T, lines ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func login(password string) string {
	return fmt.Sprintf(`sasl.jaas.config=%s required username="admin" password="%s";`, scramModule, password)
}

// versionsAt is the ApiVersions response of a broker with the APIs of Kafka 2.8, at a metadata level.
func versionsAt(level, highest int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	kversion.V2_8_0().EachMaxKeyVersion(func(key, version int16) {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
	})
	resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: "metadata.level", MinVersion: 1, MaxVersion: highest}}
	resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: "metadata.level", MinVersionLevel: level, MaxVersionLevel: level}}
	return resp
}

// oneAnswer answers every request so.
type oneAnswer struct{ kmsg.Response }

func (a oneAnswer) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return a.Response, nil
}
