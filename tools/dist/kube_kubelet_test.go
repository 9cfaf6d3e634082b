package main

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"millrace/internal/testkit/must"
)

var binary = flag.String("binary", "", "the millrace that pods run; make chart-test sets it")

// The kubelet here is faster than a real one, which leaves the nodes less time.
const (
	probePeriod  = 50 * time.Millisecond
	restartDelay = 500 * time.Millisecond
)

// machines runs pods as processes. A pod has no namespaces of its own, so localize rewrites its variables and its
// configuration: the pod's name and 0.0.0.0 become a loopback address, port 9xxx becomes 23xxx, and paths lie below a
// directory of the pod.
type machines struct {
	dir           string
	network       string            // the first three numbers of all addresses
	images        map[string]string // binaries by image, for images of other versions
	unschedulable map[string]bool   // pods that stay pending
	prober        http.Client
}

// container is the process of a pod.
type container struct {
	process *os.Process // nil if none runs
	exit    chan int
	started bool      // its startup probe has succeeded
	alive   time.Time // its start, or the last success of its startup or liveness probe
	unready int32     // readiness probes that failed in a row
	exits   []int     // exit codes of the processes so far
	restart time.Time
}

var networks atomic.Int32

// newRunningKube returns a kube whose pods run.
func newRunningKube(t *testing.T) *kube {
	if *binary == "" {
		t.Skip("SKIPPED: no -binary: run make chart-test")
	}
	dir, err := os.MkdirTemp("", "chart") // t.TempDir is too long for the path of a socket
	must.OK(t, err)
	k := newKube(t)
	k.machines = &machines{
		dir: dir, network: fmt.Sprintf("127.%d.%d", 1+os.Getpid()%250, networks.Add(1)),
		images: map[string]string{}, unschedulable: map[string]bool{}, prober: http.Client{Timeout: time.Second},
	}
	t.Cleanup(func() {
		for _, p := range k.pods {
			if c := &p.container; c.process != nil {
				_ = c.process.Kill()
				<-c.exit
			}
			if lines := strings.Split(k.logs(p.name), "\n"); t.Failed() {
				t.Logf("%s:\n%s", p.name, strings.Join(lines[max(0, len(lines)-60):], "\n"))
			}
		}
		must.OK(t, os.RemoveAll(dir))
	})
	return k
}

// syncPod does what is due for a pod: it starts, probes, restarts or stops the container.
func (k *kube) syncPod(p *pod) {
	c := &p.container
	select {
	case code := <-c.exit:
		*c = container{exits: append(c.exits, code), restart: time.Now().Add(restartDelay)}
		p.ready = false
	default:
	}
	switch {
	case !p.terminating.IsZero() && c.process == nil:
		delete(k.pods, p.name)
	case !p.terminating.IsZero():
		k.stop(p)
	case k.machines == nil:
		p.ready = true
	case c.process != nil:
		k.probe(p)
	case !k.machines.unschedulable[p.name] && time.Now().After(c.restart):
		k.start(p)
	}
}

// stop sends one SIGTERM, and SIGKILL after the grace period.
func (k *kube) stop(p *pod) {
	c := &p.container
	if !c.alive.IsZero() {
		c.alive, p.ready = time.Time{}, false
		_ = c.process.Signal(syscall.SIGTERM) // it may have ended
	}
	if time.Since(p.terminating) > time.Duration(*p.template.Spec.TerminationGracePeriodSeconds)*time.Second {
		_ = c.process.Kill()
	}
}

func (k *kube) probe(p *pod) {
	c, spec := &p.container, &p.template.Spec.Containers[0]
	vital := spec.StartupProbe
	if c.started {
		vital = spec.LivenessProbe
	}
	if k.responds(p, vital) {
		c.started, c.alive = true, time.Now()
	} else if time.Since(c.alive) > time.Duration(vital.PeriodSeconds*vital.FailureThreshold)*time.Second {
		k.t.Fatalf("%s is killed: %s does not respond", p.name, vital.HTTPGet.Path)
	}
	if c.started && k.responds(p, spec.ReadinessProbe) {
		p.ready, c.unready = true, 0
	} else if c.unready++; c.unready >= cmp.Or(spec.ReadinessProbe.FailureThreshold, 3) {
		p.ready = false
	}
}

func (k *kube) responds(p *pod, probe *corev1.Probe) bool {
	response, err := k.machines.prober.Get("http://" + k.address(p, probe.HTTPGet.Port.StrVal) + probe.HTTPGet.Path)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusBadRequest
}

// address returns where a named port of a pod is, or "" if the pod has none of that name.
func (k *kube) address(p *pod, name string) string {
	for _, port := range p.template.Spec.Containers[0].Ports {
		if port.Name == name {
			return k.localize(p, fmt.Sprint("0.0.0.0:", port.ContainerPort))
		}
	}
	return ""
}

func (k *kube) start(p *pod) {
	k.mount(p)
	log, err := os.OpenFile(k.path(p.name, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must.OK(k.t, err)
	defer log.Close()
	cmd := k.command(p, p.template.Spec.Containers[0].Args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must.OK(k.t, cmd.Start())
	exit := make(chan int, 1)
	go func() {
		_ = cmd.Wait()
		exit <- cmd.ProcessState.ExitCode()
	}()
	p.container = container{process: cmd.Process, exit: exit, alive: time.Now(), exits: p.container.exits}
}

// exec is kubectl exec POD -- millrace ARGS.
func (k *kube) exec(pod, args string) (string, error) {
	out, err := k.command(k.pods[pod], strings.Fields(args)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("millrace %s: %w: %s", args, err, out)
	}
	return string(out), err
}

// logs returns what all pods of a name have written.
func (k *kube) logs(pod string) string {
	text, _ := os.ReadFile(k.path(pod, "log")) // there is none before the first start
	return string(text)
}

func (k *kube) command(p *pod, args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(k.machines.images[p.template.Spec.Containers[0].Image], *binary), args...)
	cmd.Dir = k.path(p.name, "data")
	variables := k.variables(p)
	if variables["MILLRACE_BIND_ADDR"] != "" && variables["MILLRACE_KAFKA_PORT"] == "" {
		variables["MILLRACE_KAFKA_PORT"] = "9092" // the default, which localize must see
	}
	for name, value := range variables {
		cmd.Env = append(cmd.Env, name+"="+k.localize(p, value))
	}
	return cmd
}

// variables returns the environment that a container of the pod would get now.
func (k *kube) variables(p *pod) map[string]string {
	fields := map[string]string{"metadata.name": p.name, "metadata.labels['apps.kubernetes.io/pod-index']": strconv.Itoa(p.ordinal)}
	all := map[string]string{}
	for _, v := range imageVariables {
		name, value, _ := strings.Cut(v, "=")
		all[name] = value
	}
	for _, v := range p.template.Spec.Containers[0].Env {
		switch from := v.ValueFrom; {
		case from == nil:
			all[v.Name] = expand(v.Value, all)
		case from.FieldRef != nil:
			all[v.Name] = fields[from.FieldRef.FieldPath]
		default:
			all[v.Name] = find[corev1.ConfigMap](k, from.ConfigMapKeyRef.Name).Data[from.ConfigMapKeyRef.Key]
		}
	}
	return all
}

// mount writes the files of the pod's secrets and config maps. Its data stays from one pod of the name to the next.
func (k *kube) mount(p *pod) {
	must.OK(k.t, os.RemoveAll(k.path(p.name, "etc")))
	must.OK(k.t, os.MkdirAll(k.path(p.name, "data"), 0o750))
	for _, m := range p.template.Spec.Containers[0].VolumeMounts {
		if m.Name == "data" {
			continue
		}
		files, mode := k.volume(p, m.Name)
		if name := k.subPath(p, m); name != "" {
			files = map[string][]byte{"": []byte(k.localize(p, string(files[name])))}
		}
		for name, content := range files {
			file := k.path(p.name, m.MountPath, name)
			must.OK(k.t, os.MkdirAll(filepath.Dir(file), 0o750))
			must.OK(k.t, os.WriteFile(file, content, mode))
		}
	}
}

// subPath returns the one file of its volume that a mount has, or "" if it has all.
func (k *kube) subPath(p *pod, m corev1.VolumeMount) string {
	return cmp.Or(m.SubPath, expand(m.SubPathExpr, k.variables(p)))
}

// expand replaces each $(NAME) in a text.
func expand(text string, variables map[string]string) string {
	for name, value := range variables {
		text = strings.ReplaceAll(text, "$("+name+")", value)
	}
	return text
}

func (k *kube) volume(p *pod, name string) (map[string][]byte, fs.FileMode) {
	for _, v := range p.template.Spec.Volumes {
		switch {
		case v.Name != name:
		case v.Secret != nil:
			return find[corev1.Secret](k, v.Secret.SecretName).Data, fs.FileMode(*v.Secret.DefaultMode)
		default:
			files := map[string][]byte{}
			for key, text := range find[corev1.ConfigMap](k, v.ConfigMap.Name).Data {
				files[key] = []byte(text)
			}
			return files, 0o644
		}
	}
	k.t.Fatalf("%s has no volume %s", p.name, name)
	return nil, 0
}

func (k *kube) path(pod string, names ...string) string {
	return filepath.Join(k.machines.dir, pod, filepath.Join(names...))
}

func (k *kube) host(ordinal int) string { return fmt.Sprintf("%s.%d", k.machines.network, ordinal+1) }

// local matches what localize rewrites.
var local = regexp.MustCompile(`/etc/millrace/\S+|/data\S*|0\.0\.0\.0|\b9[0-9]{3}\b|` + fullName + `(?:-extra)?-([0-9])\.` + fullName + `-nodes\.` + namespace + `\.svc`)

func (k *kube) localize(p *pod, text string) string {
	return local.ReplaceAllStringFunc(text, func(s string) string {
		switch s[0] {
		case '/':
			return k.path(p.name, s)
		case '0':
			return k.host(p.ordinal)
		case '9':
			return "23" + s[1:]
		default:
			return k.host(int(local.FindStringSubmatch(s)[1][0] - '0'))
		}
	})
}
