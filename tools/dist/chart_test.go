package main

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"millrace/internal/testkit/must"
)

// installed returns a kube with a release whose pods are ready and run nothing.
func installed(t *testing.T, set ...string) *kube {
	t.Helper()
	k := newKube(t)
	must.OK(t, k.upgrade(set...))
	k.rollOut()
	return k
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("want a refusal with %q, got %v", text, err)
	}
}

// entry returns how a pod with an empty volume would enter the cluster.
func (k *kube) entry(pod string) (ways []string) {
	for _, way := range []string{"BOOTSTRAP", "JOIN"} {
		if k.variables(k.pods[pod])["MILLRACE_"+way] == "true" {
			ways = append(ways, way)
		}
	}
	return ways
}

func (k *kube) wantEntry(pod, way string) {
	k.t.Helper()
	if got := k.entry(pod); !slices.Equal(got, []string{way}) {
		k.t.Errorf("%s has %v, want %s", pod, got, way)
	}
}

func TestChartMakesACluster(t *testing.T) {
	// Numbers of a file with values are float64.
	config := map[string]any{"log.segment.bytes": float64(1 << 30), "log.cleaner.min.cleanable.ratio": 0.25, "broker.rack": "a"}
	k := newKube(t)
	must.OK(t, k.upgradeWith(map[string]any{"config": config}))
	k.rollOut()
	if lines := k.configFile(node0); lines != "broker.rack=a\nlog.cleaner.min.cleanable.ratio=0.25\nlog.segment.bytes=1073741824" {
		t.Errorf("the configuration file is %q", lines)
	}
	kinds := map[string]int{}
	for _, o := range k.objects {
		kinds[o.GetObjectKind().GroupVersionKind().Kind]++
	}
	for kind, want := range map[string]int{"StatefulSet": 1, "Service": 2, "PodDisruptionBudget": 1, "ConfigMap": 4, "Secret": 1, "NetworkPolicy": 1} {
		if kinds[kind] != want {
			t.Errorf("%d objects of kind %s, want %d", kinds[kind], kind, want)
		}
	}
	s := find[appsv1.StatefulSet](k, fullName)
	if s == nil || *s.Spec.Replicas != 3 {
		t.Fatalf("no set of three nodes: %v", s)
	}
	const peers = "0@events-millrace-0.events-millrace-nodes.prod.svc:9192,1@events-millrace-1.events-millrace-nodes.prod.svc:9192,2@events-millrace-2.events-millrace-nodes.prod.svc:9192"
	if got := k.variables(k.pods[node0])["MILLRACE_PEERS"]; got != peers {
		t.Errorf("peers are %s", got)
	}
	k.wantEntry(node0, "BOOTSTRAP")
	if s.Spec.MinReadySeconds == 0 {
		t.Error("the next node is restarted before clients have found this one")
	}
	if probe := s.Spec.Template.Spec.Containers[0].ReadinessProbe; probe == nil || probe.HTTPGet.Path != "/readyz" {
		t.Errorf("readiness is %v", probe)
	}
}

func TestChartTakesSettingsAsPeopleWriteThem(t *testing.T) {
	k := installed(t, "config.log.retention.hours=3", "config.log.cleanup.policy={compact,delete}", "config.millrace.balance.mode=false")
	if lines := k.configFile(node0); lines != "log.cleanup.policy=compact,delete\nlog.retention.hours=3\nmillrace.balance.mode=off" {
		t.Errorf("the configuration file is %q", lines)
	}
}

func TestChartProtectsTheNodes(t *testing.T) {
	k := installed(t, "secure.certificates=certs", "secure.adminPassword=admin")
	v, mounts := k.variables(k.pods[node0]), map[string]string{}
	for _, m := range k.pods[node0].template.Spec.Containers[0].VolumeMounts {
		mounts[m.Name] = m.MountPath
	}
	if v["MILLRACE_SECURE"] != "true" || v["MILLRACE_CERTS"] != mounts["certs"] || v["MILLRACE_ADMIN_PASSWORD_FILE"] != mounts["admin"]+"/password" {
		t.Errorf("variables %v, mounts %v", v, mounts)
	}
}

func TestQuotedFalseKeepsNoPlaintext(t *testing.T) {
	for _, text := range []string{"false", "False", "no"} {
		k := newKube(t)
		must.OK(t, k.upgradeWith(map[string]any{"secure": map[string]any{"certificates": "certs", "port": 9093, "keepPlaintext": text}}))
		k.rollOut()
		if v := k.variables(k.pods[node0]); v["MILLRACE_SECURE"] != "true" {
			t.Errorf("with %q the variables are %v", text, v)
		}
	}
}

func TestChartGrowsByNodesThatJoin(t *testing.T) {
	k := installed(t, "extraNodes=2", "clusterSecret=own")
	extra := find[appsv1.StatefulSet](k, fullName+"-extra")
	if extra == nil || *extra.Spec.Replicas != 2 || extra.Spec.Ordinals.Start != 3 {
		t.Fatalf("no set of nodes 3 and 4: %v", extra)
	}
	k.wantEntry(node3, "JOIN")
	for _, o := range k.objects {
		if s, ok := o.(*corev1.Secret); ok {
			t.Errorf("secret %s beside the one that was named", s.Name)
		}
	}
}

func TestChartMakesABrokerAlone(t *testing.T) {
	k := newKube(t)
	k.template = true // it needs no cluster secret
	must.OK(t, k.upgrade("nodes=1"))
	k.rollOut()
	if len(k.pods) != 1 || k.pods[node0].template.Spec.Containers[0].Args[0] != "standalone" {
		t.Fatalf("no broker alone: %v", k.pods)
	}
	if v := k.variables(k.pods[node0]); k.entry(node0) != nil || v["MILLRACE_DATA_DIR"] != "/data/millrace" {
		t.Errorf("its variables are %v", v)
	}
	must.OK(t, k.upgrade("secure.certificates=certs")) // in one step
}

func TestChartRefusesExtraNodesUnderALongName(t *testing.T) {
	k := newKube(t)
	k.release = strings.Repeat("a", 37)
	must.OK(t, k.upgrade("extraNodes=1"))
	k = newKube(t)
	k.release = strings.Repeat("a", 38)
	wantRefusal(t, k.upgrade("extraNodes=1"), "at most 37 characters")
	must.OK(t, k.upgrade("extraNodes=0"))
}

func TestChartRefusesValuesThatCannotWork(t *testing.T) {
	const both = "secure.certificates=certs,secure.keepPlaintext=true"
	for set, text := range map[string]string{
		"secure.certificate=certs":   "the cluster is open",
		"nodes=4":                    "nodes must be 1, 3 or 5",
		"nodes=1,extraNodes=1":       "extraNodes need a cluster",
		"extraNodes=one":             "extraNodes must be a number",
		"secure.keepPlaintext=flase": "must be true or false",
		"external.type=NodePort,external.firstNodePort=3009x": "firstNodePort must be a port number",
		"bootstrap=no":              "bootstrap must be true, false or empty",
		"stopWaitSeconds=10m":       "stopWaitSeconds must be a number",
		"secure.port=9192":          "secure.port must be",
		"secure.keepPlaintext=true": "needs secure.certificates",
		both:                        "set secure.port",
		both + ",secure.port=9093":  "lacks any.events-millrace-nodes.prod.svc.cluster.pem",
	} {
		k := newKube(t)
		k.createSecret("certs", map[string][]byte{"other.cluster.pem": []byte("certificate")})
		wantRefusal(t, k.upgrade(set), text)
	}
}

func TestChartRefusesToProtectAClusterInOneStep(t *testing.T) {
	for _, template := range []bool{false, true} {
		k := installed(t, "clusterSecret=own")
		k.template = template
		wantRefusal(t, k.upgrade("secure.certificates=certs"), map[bool]string{false: "secure.keepPlaintext=true", true: "keep-plaintext-first"}[template])
		must.OK(t, k.upgrade("secure.certificates=certs", "secure.keepPlaintext=true", "secure.port=9093"))
		if !template {
			wantRefusal(t, k.upgrade("secure.keepPlaintext=false"), "wait until all pods are replaced")
		}
		k.rollOut()
		must.OK(t, k.upgrade("secure.keepPlaintext=false"))
		k.rollOut()
		wantRefusal(t, k.upgrade("secure.certificates="), "first")
	}
}

func TestChartChangesNodesOnlyByJoining(t *testing.T) {
	for _, c := range []struct{ before, change, text string }{
		{"nodes=1", "nodes=3", "--set growFrom=1"},
		{"nodes=1", "nodes=5,growFrom=3", "--set growFrom=1"},
		{"nodes=3", "nodes=5,bootstrap=false", "--set growFrom=3"},
		{"nodes=3", "nodes=1", "cannot be lowered"},
		{"nodes=5", "nodes=3,growFrom=1", "cannot be lowered"},
		{"nodes=3", "growFrom=3", "growFrom must be"},
		{"extraNodes=1", "nodes=5,growFrom=3", "raise extraNodes"},
	} {
		wantRefusal(t, installed(t, c.before).upgrade(c.change), c.text)
	}

	k := installed(t, "nodes=1,clusterSecret=own,bootstrap=true")
	k.template = true
	wantRefusal(t, k.upgrade("nodes=3"), "raise-nodes-only-with-grow-from")
	must.OK(t, k.upgrade("nodes=3,growFrom=1"))
	k.rollOut()
	k.wantEntry(node1, "JOIN")

	k = newKube(t) // after helm uninstall of a standalone broker
	k.objects["PersistentVolumeClaim/data-"+node0] = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data-" + node0}}
	wantRefusal(t, k.upgrade(), "--set growFrom=1")
	must.OK(t, k.upgrade("nodes=1"))
}

func TestChartEndsBootstrapOnceTheClusterHasRun(t *testing.T) {
	k := installed(t)
	k.pods[node2].ready = false
	must.OK(t, k.upgrade())
	k.wantEntry(node2, "BOOTSTRAP") // it may never have started
	k.rollOut()
	must.OK(t, k.upgrade())
	k.pods[node2].ready = false
	must.OK(t, k.upgrade())
	k.wantEntry(node2, "JOIN")
	must.OK(t, k.upgrade("bootstrap=true"))
	k.wantEntry(node2, "BOOTSTRAP")
}

func TestClusterSecretNeverChanges(t *testing.T) {
	k := newKube(t)
	k.template = true
	wantRefusal(t, k.upgrade(), "set clusterSecret")
	must.OK(t, k.upgrade("clusterSecret=own"))
	first := k.rendered
	if must.OK(t, k.upgrade()); !reflect.DeepEqual(first, k.rendered) {
		t.Error("helm template gives other objects the second time")
	}

	k = installed(t)
	made := find[corev1.Secret](k, fullName+"-cluster").Data
	must.OK(t, k.upgrade(someChange))
	if now := find[corev1.Secret](k, fullName+"-cluster").Data; len(made["secret"]) < 32 || !bytes.Equal(made["secret"], now["secret"]) {
		t.Errorf("the secret was %q and is %q", made, now)
	}
	k.createSecret("other", map[string][]byte{"secret": []byte("another secret")})
	wantRefusal(t, k.upgrade("clusterSecret=other"), "would refuse nodes with another one")
	k.createSecret("copy", made)
	must.OK(t, k.upgrade("clusterSecret=copy"))
}

func TestChartTakesOverAReleaseOfVersion020(t *testing.T) {
	values, err := common.ReadValuesFile("testdata/values-0.2.0.yaml")
	must.OK(t, err)
	k := newKube(t)
	k.defaults = values
	must.OK(t, k.upgrade("extraNodes=1"))
	k.rollOut()
	if wait := k.variables(k.pods[node0])["MILLRACE_STOP_WAIT"]; wait != "600" || *k.pods[node0].template.Spec.TerminationGracePeriodSeconds <= 600 {
		t.Errorf("a node waits %q seconds for its turn", wait)
	}
	for _, s := range k.sets() { // what an upgrade cannot change
		selector := map[string]string{"app.kubernetes.io/name": "millrace", "app.kubernetes.io/instance": "events", "millrace/set": s.Name}
		claims := s.Spec.VolumeClaimTemplates
		if !reflect.DeepEqual(s.Spec.Selector.MatchLabels, selector) || s.Spec.ServiceName != fullName+"-nodes" ||
			len(claims) != 1 || !reflect.DeepEqual(claims[0].ObjectMeta, metav1.ObjectMeta{Name: "data"}) {
			t.Errorf("%s has %v, %s, %v", s.Name, s.Spec.Selector, s.Spec.ServiceName, claims)
		}
	}

	// Pods of 0.2.0 do not wait for their turn, so the two sets must not be updated at once.
	for _, p := range k.pods {
		p.template = p.template.DeepCopy()
		c := &p.template.Spec.Containers[0]
		c.Env = slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == "MILLRACE_STOP_WAIT" })
	}
	old := k.pods[node3]
	for _, held := range []bool{true, false} {
		must.OK(t, k.upgrade())
		k.rollOut()
		if (k.pods[node3] == old) != held || strings.Contains(k.notes, "NOT UPDATED") != held {
			t.Errorf("the extra node is not replaced: %v, want %v; the notes are:\n%s", k.pods[node3] == old, held, k.notes)
		}
	}
}

func TestChartTakesFurtherVariablesAndVolumes(t *testing.T) {
	k := installed(t, "extraNodes=1", "extraEnv[0].name=SSL_CERT_DIR,extraEnv[0].value=/etc/ca",
		"extraVolumes[0].name=ca,extraVolumes[0].configMap.name=company", "extraVolumeMounts[0].name=ca,extraVolumeMounts[0].mountPath=/etc/ca")
	for _, p := range k.pods {
		spec := p.template.Spec
		if k.variables(p)["SSL_CERT_DIR"] != "/etc/ca" ||
			!slices.ContainsFunc(spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "ca" && m.MountPath == "/etc/ca" }) ||
			!slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "ca" && v.ConfigMap.Name == "company" }) {
			t.Errorf("%s is %v", p.name, spec)
		}
	}
}

func TestPrometheusReachesTheAdminPortFromItsNamespace(t *testing.T) {
	policy := find[networkingv1.NetworkPolicy](installed(t), fullName)
	matches := func(s *metav1.LabelSelector, name, value string) bool {
		selector, err := metav1.LabelSelectorAsSelector(s)
		must.OK(t, err)
		return selector.Matches(labels.Set{name: value})
	}
	for from, want := range map[string]bool{"prod/prometheus": true, "monitoring/prometheus": true, "monitoring/grafana": false, "other/prometheus": false} {
		space, app, _ := strings.Cut(from, "/")
		admitted := false
		for _, rule := range policy.Spec.Ingress {
			if !slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.StrVal == "admin" }) {
				continue
			}
			admitted = admitted || len(rule.From) == 0 || slices.ContainsFunc(rule.From, func(peer networkingv1.NetworkPolicyPeer) bool {
				inSpace := peer.NamespaceSelector == nil && space == namespace || matches(peer.NamespaceSelector, "kubernetes.io/metadata.name", space)
				return inSpace && matches(peer.PodSelector, "app.kubernetes.io/name", app)
			})
		}
		if admitted != want {
			t.Errorf("%s is admitted: %v", from, admitted)
		}
	}
}
