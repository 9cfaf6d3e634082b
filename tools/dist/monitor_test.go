package main

import (
	"fmt"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"helm.sh/helm/v4/pkg/strvals"

	"millrace/internal/testkit/must"
)

func TestChartGivesTheNodesTheTokenOfPrometheus(t *testing.T) {
	k := installed(t, "secure.certificates=certs", "secure.metricsToken=scrape")
	spec, path, secret := k.pods[node0].template.Spec, "", ""
	for _, m := range spec.Containers[0].VolumeMounts {
		for _, v := range spec.Volumes {
			if m.Name == v.Name && m.Name == "metrics-token" {
				path, secret = m.MountPath, v.Secret.SecretName
			}
		}
	}
	if file := k.variables(k.pods[node0])["MILLRACE_METRICS_TOKEN_FILE"]; file != path+"/token" || secret != "scrape" || strings.Contains(k.notes, "WARNING") {
		t.Errorf("the file is %q, and %q has the secret %q; notes: %s", file, path, secret, k.notes)
	}
}

// Kubernetes' own types lack PodMonitor, so this test only renders it.
func TestPodMonitorScrapesBothPagesWithTheToken(t *testing.T) {
	render := func(set string) (string, error) {
		k := newKube(t)
		chart := must.Get(loader.Load(k.chart))
		options := common.ReleaseOptions{Name: k.release, Namespace: namespace, IsInstall: true}
		files, err := engine.Render(chart, must.Get(util.ToRenderValues(chart, must.Get(strvals.Parse(set)), options, common.DefaultCapabilities)))
		return files["millrace/templates/monitor.yaml"], err
	}
	const secured = "clusterSecret=own,podMonitor.enabled=true,podMonitor.labels.team=ops,secure.certificates=certs"
	if _, err := render(secured); err == nil || !strings.Contains(err.Error(), "secure.metricsToken") {
		t.Errorf("without a token: %v", err)
	}
	monitor := must.Get(common.ReadValues([]byte(must.Get(render(secured + ",secure.metricsToken=scrape")))))
	const (
		token  = "map[authorization:map[credentials:map[key:token name:scrape] type:Bearer] "
		labels = " port:admin relabelings:[map[action:replace replacement:millrace/prod/events targetLabel:job] " +
			"map[action:replace sourceLabels:[__meta_kubernetes_pod_name] targetLabel:instance]"
		want = "[" + token + "path:/metrics" + labels + "]] " + token + "path:/metrics/partitions" + labels + " map[action:replace replacement:partitions targetLabel:page]]]]"
	)
	if got := fmt.Sprint(must.Get(monitor.PathValue("spec.podMetricsEndpoints"))); got != want || must.Get(monitor.PathValue("metadata.labels.team")) != "ops" {
		t.Errorf("%v", monitor)
	}
}
