package compat

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// installTimeout is the time limit for installing a client. Without a network the installers fail much sooner, because
// their retries are disabled.
const installTimeout = 2 * time.Minute

var (
	// installing lets one of the parallel tests install at a time, and guards notToBeHad.
	installing sync.Mutex
	// notToBeHad has the clients that could not be installed, so that further tests do not try again.
	notToBeHad = map[string]error{}
)

// cache returns a directory that later runs use, too. install fills it once.
func cache(t testing.TB, name string, install func(dir string) error) string {
	t.Helper()
	installing.Lock()
	defer installing.Unlock()
	base, err := os.UserCacheDir()
	if err != nil {
		base = os.TempDir()
	}
	dir := filepath.Join(base, "millrace-compat", name)
	done := filepath.Join(dir, ".installed")
	if _, err := os.Stat(done); err == nil {
		return dir
	}
	if why, ok := notToBeHad[name]; ok {
		t.Skipf("SKIPPED: %s cannot be installed: %v", name, why)
	}
	if err := os.RemoveAll(dir); err != nil { // may be left over from an interrupted installation
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := install(dir); err != nil {
		notToBeHad[name] = err
		t.Skipf("SKIPPED: %s cannot be installed: %v", name, err)
	}
	if err := os.WriteFile(done, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// need skips the test if a program is not installed.
func need(t testing.TB, programs ...string) {
	t.Helper()
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("SKIPPED: %s is not installed", p)
		}
	}
}

// python creates a virtual environment with packages and returns its interpreter. It starts python3 inside the project, so that a
// version manager finds .python-version. That file names 3.14, because lz4 has no wheel for 3.15.
func python(t testing.TB, packages ...string) string {
	t.Helper()
	need(t, "python3")
	version := Run(t, installTimeout, nil, "", "python3", "--version")
	name := fmt.Sprintf("python-%.4x", sha256.Sum256([]byte(version+strings.Join(packages, " "))))
	dir := cache(t, name, func(dir string) error {
		if out, err := Try(t.Context(), installTimeout, nil, "", "python3", "-m", "venv", filepath.Join(dir, "venv")); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		out, err := Try(t.Context(), installTimeout, nil, dir, filepath.Join(dir, "venv/bin/pip"), append([]string{"install", "--quiet", "--retries", "0", "--timeout", "10", "--disable-pip-version-check"}, packages...)...)
		if err != nil {
			return fmt.Errorf("%w: %s", err, tail([]byte(out), 500))
		}
		return nil
	})
	return filepath.Join(dir, "venv/bin/python")
}

// kafkaVersion is the version of Apache Kafka's Java client and tools.
const kafkaVersion = "4.3.1"

// log4jSettings have Java programs log their errors, and nothing else.
const log4jSettings = `appender.err.type = Console
appender.err.name = ERR
appender.err.target = SYSTEM_ERR
appender.err.layout.type = PatternLayout
appender.err.layout.pattern = [%d] %p %m (%c)%n
rootLogger = ERROR, ERR
`

// java installs Kafka's jars and returns the arguments with which Kafka's programs are started.
func java(t testing.TB) []string {
	t.Helper()
	var artifacts []string
	for _, name := range []string{"kafka_2.13", "kafka-tools", "connect-mirror", "connect-file", "kafka-streams"} {
		artifacts = append(artifacts, "org.apache.kafka:"+name+":"+kafkaVersion)
	}
	return javaArguments(jars(t, "kafka", artifacts...))
}

// javaProgram compiles a class of the folder java with Maven artifacts, and returns the arguments that start it.
func javaProgram(t testing.TB, class string, artifacts ...string) []string {
	t.Helper()
	classes := t.TempDir()
	classPath := jars(t, class, artifacts...) + ":" + classes
	if out, err := Try(t.Context(), installTimeout, nil, "", "javac", "-proc:none", "-cp", classPath, "-d", classes, "java/"+class+".java"); err != nil {
		t.Fatalf("javac: %v: %s", err, out)
	}
	return append(javaArguments(classPath), class)
}

func javaArguments(classPath string) []string {
	return []string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", classPath}
}

// jars installs Maven artifacts, each named group:artifact:version, and returns a class path with them and log4jSettings.
func jars(t testing.TB, name string, artifacts ...string) string {
	t.Helper()
	need(t, "java", "javac", "mvn")
	project := pom(append(artifacts, "org.apache.logging.log4j:log4j-slf4j-impl:2.24.3"))
	dir := cache(t, fmt.Sprintf("%s-%.4x", name, sha256.Sum256([]byte(project+log4jSettings))), func(dir string) error {
		if err := os.WriteFile(filepath.Join(dir, "pom.xml"), []byte(project), 0o644); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "log4j2.properties"), []byte(log4jSettings), 0o644); err != nil {
			return err
		}
		out, err := Try(t.Context(), installTimeout, nil, dir, "mvn", "-q", "-B", "-Dmaven.wagon.http.retryHandler.count=0", "-Daether.connector.connectTimeout=5000",
			"dependency:copy-dependencies", "-DoutputDirectory=libs")
		if err != nil {
			return fmt.Errorf("%w: %s", err, tail([]byte(out), 500))
		}
		return nil
	})
	return dir + ":" + filepath.Join(dir, "libs", "*")
}

// pom returns a Maven project that depends on the artifacts.
func pom(artifacts []string) string {
	var b strings.Builder
	b.WriteString(`<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>millrace</groupId><artifactId>compat</artifactId><version>1</version><dependencies>
`)
	for _, artifact := range artifacts {
		p := strings.Split(artifact, ":")
		fmt.Fprintf(&b, "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>\n", p[0], p[1], p[2])
	}
	return b.String() + "</dependencies></project>\n"
}
