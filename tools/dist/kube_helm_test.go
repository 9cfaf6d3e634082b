package main

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"helm.sh/helm/v4/pkg/strvals"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"

	"millrace/internal/testkit/must"
)

// The one release that the tests install.
const (
	namespace = "prod"
	fullName  = "events-millrace"
)

// kube stands in for Helm and a Kubernetes cluster with one release. This file is Helm and the API server,
// kube_controller_test.go the StatefulSet controller, and kube_kubelet_test.go the kubelet. Only the goroutine of the test
// uses it, and pods change only inside until.
type kube struct {
	t         *testing.T
	release   string
	chart     string         // directory
	template  bool           // render without access to the cluster, as helm template and Argo CD do
	defaults  map[string]any // all values of the last upgrade, which --reuse-values puts in place of the chart's
	notes     string
	objects   map[string]runtime.Object // by kind/name, without the pods
	rendered  map[string]runtime.Object // those of the last upgrade
	pods      map[string]*pod           // by name
	machines  *machines                 // nil: pods are ready at once and run nothing
	invariant func()                    // until calls it after every step, unless it is nil
}

func newKube(t *testing.T) *kube {
	return &kube{t: t, release: "events", chart: "../helm/millrace", objects: map[string]runtime.Object{}, pods: map[string]*pod{}}
}

// find returns the object of a type and name, or nil.
func find[T any](k *kube, name string) *T {
	o, _ := any(k.objects[reflect.TypeFor[T]().Name()+"/"+name]).(*T)
	return o
}

// createSecret is kubectl create secret.
func (k *kube) createSecret(name string, data map[string][]byte) {
	k.objects["Secret/"+name] = &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
}

// upgrade is helm upgrade --install --reuse-values, with arguments of --set.
func (k *kube) upgrade(set ...string) error {
	k.t.Helper()
	values, err := strvals.Parse(strings.Join(set, ","))
	must.OK(k.t, err)
	return k.upgradeWith(values)
}

func (k *kube) upgradeWith(values map[string]any) error {
	k.t.Helper()
	chart, err := loader.Load(k.chart)
	must.OK(k.t, err)
	options := common.ReleaseOptions{Name: k.release, Namespace: namespace, IsInstall: k.defaults == nil || k.template}
	if k.defaults != nil {
		chart.Values = k.defaults
	}
	all, err := util.ToRenderValues(chart, values, options, common.DefaultCapabilities)
	must.OK(k.t, err)
	var files map[string]string
	if k.template {
		files, err = engine.Render(chart, all)
	} else {
		files, err = engine.RenderWithClientProvider(chart, all, k)
	}
	if err != nil {
		return err
	}
	if err := k.apply(k.decode(files)); err != nil {
		return err
	}
	k.defaults, k.notes = all["Values"].(common.Values), files["millrace/templates/NOTES.txt"]
	return nil
}

// decode decodes the rendered objects strictly: an unknown or doubled field is an error.
func (k *kube) decode(files map[string]string) map[string]runtime.Object {
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	objects := map[string]runtime.Object{}
	for name, text := range files {
		for doc := range strings.SplitSeq(text, "\n---") {
			if !strings.HasSuffix(name, ".yaml") || strings.TrimSpace(doc) == "" {
				continue
			}
			o, kind, err := decoder.Decode([]byte(doc), nil, nil)
			if err != nil {
				k.t.Fatalf("%s: %v\n%s", name, err, doc)
			}
			objects[kind.Kind+"/"+o.(metav1.Object).GetName()] = o
		}
	}
	return objects
}

// apply stores the objects, and deletes those that only the previous upgrade had.
func (k *kube) apply(objects map[string]runtime.Object) error {
	for key, o := range objects {
		if old := k.objects[key]; old != nil && !reflect.DeepEqual(immutable(old), immutable(o)) {
			return fmt.Errorf("%s: field is immutable", key)
		}
	}
	for key, o := range k.rendered {
		if o.(metav1.Object).GetAnnotations()["helm.sh/resource-policy"] != "keep" {
			delete(k.objects, key)
		}
	}
	for key, o := range objects {
		k.objects[key] = o
	}
	k.rendered = objects
	return nil
}

// immutable returns the fields of an object that the API server does not let an update change.
func immutable(o runtime.Object) any {
	switch o := o.(type) {
	case *appsv1.StatefulSet:
		return []any{o.Spec.Selector, o.Spec.ServiceName, o.Spec.PodManagementPolicy, o.Spec.VolumeClaimTemplates}
	case *corev1.ConfigMap:
		if *cmp.Or(o.Immutable, new(false)) {
			return o.Data
		}
	}
	return nil
}

// GetClientFor serves the function lookup of templates.
func (k *kube) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return lookup{k: k, kind: kind}, true, nil
}

// lookup has the methods that Helm's function of that name calls.
type lookup struct {
	dynamic.NamespaceableResourceInterface
	k    *kube
	kind string
}

func (l lookup) Namespace(string) dynamic.ResourceInterface { return l }

func (l lookup) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	o := l.k.objects[l.kind+"/"+name]
	if p := l.k.pods[name]; p != nil && l.kind == "Pod" {
		o = p.object()
	}
	if o == nil {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: l.kind}, name)
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	return &unstructured.Unstructured{Object: fields}, err
}

func (l lookup) List(ctx context.Context, _ metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	list := &unstructured.UnstructuredList{}
	for key := range l.k.objects {
		if name, ok := strings.CutPrefix(key, l.kind+"/"); ok {
			o, err := l.Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return nil, err
			}
			list.Items = append(list.Items, *o)
		}
	}
	return list, nil
}
