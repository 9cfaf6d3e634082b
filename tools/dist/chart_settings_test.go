package main

import (
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"millrace/internal/testkit/must"
)

// configFile returns the configuration file that a container of the pod would get now, without its comment.
func (k *kube) configFile(pod string) string {
	k.t.Helper()
	p := k.pods[pod]
	mounts := p.template.Spec.Containers[0].VolumeMounts
	m := mounts[slices.IndexFunc(mounts, func(m corev1.VolumeMount) bool { return m.MountPath == k.variables(p)["MILLRACE_CONFIG"] })]
	files, _ := k.volume(p, m.Name)
	text, ok := files[k.subPath(p, m)]
	if !ok {
		k.t.Fatalf("the ConfigMap of %s lacks %s", pod, k.subPath(p, m))
	}
	_, lines, _ := strings.Cut(string(text), "\n")
	return strings.TrimSpace(lines)
}

// wantListeners checks lines of a pod's file, and that no variable for a single listener contradicts them.
func (k *kube) wantListeners(pod string, lines ...string) {
	k.t.Helper()
	for _, line := range lines {
		if file := k.configFile(pod); !slices.Contains(strings.Split(file, "\n"), line) {
			k.t.Errorf("%s lacks %s:\n%s", pod, line, file)
		}
	}
	for _, name := range []string{"MILLRACE_BIND_ADDR", "MILLRACE_ADVERTISED_ADDR", "MILLRACE_KAFKA_PORT"} {
		if value := k.variables(k.pods[pod])[name]; value != "" {
			k.t.Errorf("%s has %s=%s", pod, name, value)
		}
	}
}

// openPorts returns the ports of a pod that the NetworkPolicy opens to everyone.
func (k *kube) openPorts(pod string) (open []int32) {
	for _, rule := range find[networkingv1.NetworkPolicy](k, fullName).Spec.Ingress {
		for _, port := range k.pods[pod].template.Spec.Containers[0].Ports {
			if len(rule.From) == 0 && slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.StrVal == port.Name }) {
				open = append(open, port.ContainerPort)
			}
		}
	}
	slices.Sort(open)
	return open
}

func TestPodKeepsItsSettingsUntilItIsReplaced(t *testing.T) {
	k := installed(t, "extraNodes=1", "config.num.partitions=1")
	for _, change := range []string{"config.num.partitions=2", "config.num.partitions=3", "config.num.partitions=4"} {
		must.OK(t, k.upgrade(change))
		for _, pod := range []string{node0, node3} {
			if file := k.configFile(pod); file != "num.partitions=1" {
				t.Errorf("after %s, the old pod %s has %q", change, pod, file)
			}
		}
	}
	k.rollOut()
	must.OK(t, k.upgrade())
	left := slices.DeleteFunc(slices.Collect(maps.Keys(k.objects)), func(key string) bool { return !strings.Contains(key, "-settings-") })
	if file := k.configFile(node0); file != "num.partitions=4" || len(left) != 1 {
		t.Errorf("after the rollout the pod has %q, and the release %v", file, left)
	}
}

func TestPodOfVersion040KeepsItsFile(t *testing.T) {
	for template, want := range map[bool]string{false: "num.partitions=1", true: "num.partitions=2"} {
		k := installed(t, "clusterSecret=own")
		find[corev1.ConfigMap](k, fullName).Data["server.properties"] = "# old\nnum.partitions=1\n"
		old := k.pods[node0].template.DeepCopy()
		old.Spec.Volumes[0].ConfigMap.Name = fullName
		k.pods[node0].template, k.template = old, template
		must.OK(t, k.upgrade("config.num.partitions=2"))
		if file := k.configFile(node0); file != want {
			t.Errorf("helm template: %v, the old pod has %q", template, file)
		}
	}
}

func TestOutsideClientsGetAPortForEachNode(t *testing.T) {
	k := installed(t, "extraNodes=1", "external.type=NodePort")
	k.wantListeners(node3, "listeners=PLAINTEXT://0.0.0.0:9092,EXTERNAL_PLAINTEXT://0.0.0.0:9094",
		"advertised.listeners=PLAINTEXT://${pod:POD_HOST}:9092,EXTERNAL_PLAINTEXT://${pod:POD_MACHINE}:30095")
	s := find[corev1.Service](k, fullName+"-external-3").Spec
	if s.Ports[0].NodePort != 30095 || s.Selector[appsv1.PodIndexLabel] != "3" || !s.PublishNotReadyAddresses {
		t.Errorf("the Service of node 3 is %v", s)
	}
	if open := k.openPorts(node3); !slices.Equal(open, []int32{9092, 9094}) {
		t.Errorf("the open ports are %v", open)
	}
	if !strings.Contains(k.notes, "NO AUTHENTICATION") {
		t.Errorf("the notes are:\n%s", k.notes)
	}
	must.OK(t, k.upgrade("extraNodes=2"))
	if !isUpdated(find[appsv1.StatefulSet](k, fullName), k.pods[node0]) {
		t.Error("a further node restarts the voters")
	}
}

func TestOutsideClientsOfASecuredClusterAuthenticate(t *testing.T) {
	k := installed(t, "secure.certificates=certs,secure.port=9093", "external.type=LoadBalancer,external.hosts={a.example.com,2001:db8::1,192.0.2.1}",
		"external.annotations.name=kafka-{node}", "external.spec.externalTrafficPolicy=Local")
	k.wantListeners(node1, "listener.security.protocol.map=SASL_SSL:SASL_SSL,EXTERNAL_SASL_SSL:SASL_SSL",
		"advertised.listeners=SASL_SSL://${pod:POD_HOST}:9093,EXTERNAL_SASL_SSL://[2001:db8::1]:9094")
	if s := find[corev1.Service](k, fullName+"-external-1"); s.Annotations["name"] != "kafka-1" || s.Spec.ExternalTrafficPolicy != "Local" {
		t.Errorf("the Service of node 1 is %v", s)
	}
}

func TestChartRefusesAnExternalListenerThatCannotWork(t *testing.T) {
	for set, text := range map[string]string{
		"type=Ingress":      "external.type must be",
		"type=LoadBalancer": "needs external.host",
		"type=LoadBalancer,external.host=example.com":          "two nodes would have the address",
		"type=NodePort,external.host=example.com:9094":         "without a port",
		"type=NodePort,external.hosts={a,b}":                   "none for node 2",
		"type=NodePort,external.hosts={a,b,c},external.host=d": "not both",
		"type=NodePort,external.port=9092":                     "external.port must be",
		"type=NodePort,external.spec.type=ClusterIP":           "remove it from external.spec",
		"type=NodePort,config.listeners=PLAINTEXT://:9092":     "remove it from config",
	} {
		wantRefusal(t, newKube(t).upgrade("external."+set), text)
	}
}

func TestChartTakesSeveralListenersFromConfig(t *testing.T) {
	k := installed(t, "config.listeners={PLAINTEXT://:9092,SSL://:9095}")
	k.wantListeners(node0, "listeners=PLAINTEXT://:9092,SSL://:9095", "advertised.listeners=PLAINTEXT://${pod:POD_HOST}:9092,SSL://${pod:POD_HOST}:9095")
	if open := k.openPorts(node0); !slices.Equal(open, []int32{9092, 9095}) {
		t.Errorf("the open ports are %v", open)
	}

	// A single listener gets its addresses from the variables, also beside that of Kafka's controller.
	for _, set := range []string{"config.listeners=SSL://:9092", "config.listeners={PLAINTEXT://:9092,CONTROLLER://:9093},config.controller.listener.names=CONTROLLER"} {
		k := installed(t, set)
		if v := k.variables(k.pods[node0]); v["MILLRACE_ADVERTISED_ADDR"] == "" || !slices.Equal(k.openPorts(node0), []int32{9092}) {
			t.Errorf("%s gives the ports %v and the variables %v", set, k.openPorts(node0), v)
		}
	}
}
