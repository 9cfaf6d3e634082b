package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"millrace/internal/testkit/must"
)

func TestChartWarnsAboutUnknownValues(t *testing.T) {
	k := installed(t, "global.anything=1", "enabled=true", "resources.limits.cpu=4", "config.any.setting=1")
	if strings.Contains(k.notes, "WARNING") {
		t.Errorf("with the values of values.yaml the notes are:\n%s", k.notes)
	}
	must.OK(t, k.upgrade("replicaCount=5", "persistence.size=1Ti", "storage.class=fast"))
	if !strings.Contains(k.notes, `WARNING: the chart ignores the unknown values "persistence", "replicaCount", "storage.class".`) {
		t.Errorf("the notes are:\n%s", k.notes)
	}
	must.OK(t, k.upgrade("external=true", "imagePullSecrets=registry", "serviceAccount=", "userId=")) // the chart of 0.4.0 accepted these
	must.OK(t, k.upgradeWith(map[string]any{"two\nlines: [": 1}))                                     // the warning is also a comment in a manifest
}

func TestChartPassesOnPullSecretsAndAffinity(t *testing.T) {
	const term = "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=zone"
	for _, p := range installed(t, "extraNodes=1", "imagePullSecrets[0].name=first", "imagePullSecrets[1]=second", term).pods {
		spec := p.template.Spec
		if !slices.Equal(spec.ImagePullSecrets, []corev1.LocalObjectReference{{Name: "first"}, {Name: "second"}}) {
			t.Errorf("%s pulls with %v", p.name, spec.ImagePullSecrets)
		}
		if spec.Affinity == nil || spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].TopologyKey != "zone" {
			t.Errorf("%s has the affinity %v", p.name, spec.Affinity)
		}
	}
}

func TestChartRunsAsTheGivenUser(t *testing.T) {
	// Numbers of a file with values are float64.
	for value, want := range map[any]*int64{nil: new(int64(65532)), float64(1000660000): new(int64(1000660000)), "1234": new(int64(1234)), "auto": nil} {
		k := newKube(t)
		must.OK(t, k.upgradeWith(map[string]any{"userId": value}))
		c := k.sets()[0].Spec.Template.Spec.SecurityContext
		if !reflect.DeepEqual([]*int64{c.RunAsUser, c.RunAsGroup, c.FSGroup}, []*int64{want, want, want}) || !*c.RunAsNonRoot {
			t.Errorf("userId %v gives %v", value, c)
		}
	}
	wantRefusal(t, newKube(t).upgrade("userId=0"), "userId must be")
}

func TestChartDeletesOnlyNodesThatHaveLeft(t *testing.T) {
	const node4 = fullName + "-extra-4"
	k := installed(t, "extraNodes=2")
	wantRefusal(t, k.upgrade("extraNodes=1"), "millrace cluster drain 4")
	k.pods[node4].ready = false
	wantRefusal(t, k.upgrade("extraNodes=0"), "millrace cluster drain 3")
	must.OK(t, k.upgrade("extraNodes=1"))
	if !strings.Contains(k.notes+"\n", "delete pvc data-"+node4+"\n") {
		t.Errorf("the notes are:\n%s", k.notes)
	}
}

func TestChartNamesTheStepsToLargerVolumes(t *testing.T) {
	k := installed(t, "storage.size=0.5Ti")
	must.OK(t, k.upgrade()) // the API server shows this size as 512Gi
	wantRefusal(t, k.upgrade("storage.size=1Ti"), "Enlarge the volumes")
	delete(k.objects, "StatefulSet/"+fullName)
	must.OK(t, k.upgrade("storage.size=1Ti"))
	if !isUpdated(k.sets()[0], k.pods[node0]) {
		t.Error("the new StatefulSet replaces the pods")
	}
}
