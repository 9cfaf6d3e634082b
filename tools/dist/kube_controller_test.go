package main

import (
	"fmt"
	"reflect"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// waitLimit ends a test that hangs. It is less than the default of stopWaitSeconds.
const waitLimit = 3 * time.Minute

// pod is a pod of a StatefulSet.
type pod struct {
	name        string
	ordinal     int
	template    *corev1.PodTemplateSpec // its revision
	ready       bool
	terminating time.Time // when it was deleted; zero if it was not
	container   container
}

func (p *pod) healthy() bool { return p != nil && p.ready && p.terminating.IsZero() }

// object returns the pod as the API server shows it.
func (p *pod) object() *corev1.Pod {
	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse}
	if p.ready {
		ready.Status = corev1.ConditionTrue
	}
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: p.name}, Spec: p.template.Spec, Status: corev1.PodStatus{Conditions: []corev1.PodCondition{ready}}}
}

// delete is kubectl delete pod --wait=false.
func (p *pod) delete() {
	if p.terminating.IsZero() {
		p.terminating = time.Now()
	}
}

// until runs the controller and the kubelet until done reports true.
func (k *kube) until(what string, done func() bool) {
	k.t.Helper()
	for deadline := time.Now().Add(waitLimit); !done(); {
		if time.Now().After(deadline) {
			k.t.Fatalf("waited %v for %s", waitLimit, what)
		}
		for _, s := range k.sets() {
			k.syncSet(s)
		}
		for _, p := range k.pods {
			k.syncPod(p)
		}
		if k.invariant != nil {
			k.invariant()
		}
		if k.machines != nil {
			time.Sleep(probePeriod)
		}
	}
}

// rollOut is kubectl rollout status, for all StatefulSets.
func (k *kube) rollOut() {
	k.t.Helper()
	k.until("the rollout", func() bool {
		for _, s := range k.sets() {
			for i := range int(*s.Spec.Replicas) {
				if p := k.pods[podName(s, i)]; !p.healthy() || i >= partition(s) && !isUpdated(s, p) {
					return false
				}
			}
		}
		return true
	})
}

func (k *kube) sets() (sets []*appsv1.StatefulSet) {
	for _, o := range k.objects {
		if s, ok := o.(*appsv1.StatefulSet); ok {
			sets = append(sets, s)
		}
	}
	return sets
}

// syncSet follows updateStatefulSet of Kubernetes 1.28 for podManagementPolicy Parallel, which is the least careful of the
// supported versions. It creates all missing pods at once. It deletes the outdated pod with the highest ordinal as soon as
// those above it are ready, regardless of minReadySeconds, the pods below it, other sets and disruption budgets.
func (k *kube) syncSet(s *appsv1.StatefulSet) {
	if s.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		k.t.Fatalf("%s has the policy %q, whose rules are others", s.Name, s.Spec.PodManagementPolicy)
	}
	for i := range int(*s.Spec.Replicas) {
		if name := podName(s, i); k.pods[name] == nil {
			k.pods[name] = &pod{name: name, ordinal: int(s.Spec.Ordinals.Start) + i, template: &s.Spec.Template}
		}
	}
	for i := int(*s.Spec.Replicas) - 1; i >= partition(s); i-- {
		p := k.pods[podName(s, i)]
		if !isUpdated(s, p) {
			p.delete()
		}
		if !p.healthy() {
			return
		}
	}
}

func podName(s *appsv1.StatefulSet, i int) string {
	return fmt.Sprintf("%s-%d", s.Name, int(s.Spec.Ordinals.Start)+i)
}

func isUpdated(s *appsv1.StatefulSet, p *pod) bool {
	return reflect.DeepEqual(p.template, &s.Spec.Template)
}

// partition returns how many of the first pods of a set are not updated.
func partition(s *appsv1.StatefulSet) int {
	if u := s.Spec.UpdateStrategy.RollingUpdate; u != nil {
		return int(*u.Partition)
	}
	return 0
}
