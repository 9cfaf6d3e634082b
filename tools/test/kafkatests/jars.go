package main

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	oldestJava   = 25
	fetchTimeout = 5 * time.Minute
)

// suite is a set of test classes that one of Kafka's jars has.
type suite struct {
	name, artifact string
	// sign is in the bytes of the classes that start a cluster.
	sign *regexp.Regexp
}

var (
	annotated = regexp.MustCompile(`common/test/api/Cluster(Test|Tests|Template);`)
	embedding = regexp.MustCompile(`Embedded(Kafka|Connect)|MirrorConnectorsIntegrationBaseTest`)
	either    = regexp.MustCompile(annotated.String() + "|" + embedding.String())

	suites = []suite{
		{"clients", "kafka-clients-integration-tests", annotated},
		{"core", "kafka_2.13", annotated},
		{"server", "kafka-server", annotated},
		{"storage", "kafka-storage", annotated},
		{"tools", "kafka-tools", either},
		{"streams", "kafka-streams-integration-tests", embedding},
		{"connect", "connect-runtime", embedding},
		{"mirror", "connect-mirror", embedding},
	}
)

// harnesses are the classes from which other tests inherit their cluster.
var harnesses = []string{"kafka/integration/KafkaServerTestHarness", "kafka/api/IntegrationTestHarness"}

// libraries are the jars of other projects that the tests need, as group:artifact:version.
var libraries = []string{
	"org.junit.platform:junit-platform-launcher:1.13.1",
	"org.junit.jupiter:junit-jupiter:5.13.1",
	"org.hamcrest:hamcrest:3.0",
	"junit:junit:4.13.2", // some tests use its assertions
	"org.mockito:mockito-core:5.20.0",
	"org.mockito:mockito-junit-jupiter:5.20.0",
	"org.apache.logging.log4j:log4j-slf4j-impl:2.25.4",
	"org.apache.logging.log4j:log4j-1.2-api:2.25.4",
	"org.bouncycastle:bcpkix-jdk18on:1.83",
	"org.apache.directory.api:api-all:1.0.2", // for directoryServer
}

// directoryServer has the parts of ApacheDS from which Kafka's MiniKdc makes a Kerberos server.
var directoryServer = []string{"interceptor-kerberos", "jdbm-partition", "ldif-partition", "protocol-kerberos"}

// pom lists the jars for Maven. Test jars come without what they depend on: the libraries have that.
func (r release) pom() string {
	var b strings.Builder
	b.WriteString(`<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>` +
		"<groupId>millrace</groupId><artifactId>kafkatests</artifactId><version>1</version><packaging>pom</packaging><dependencies>\n")
	dependency := func(group, artifact, version, more string) {
		fmt.Fprintf(&b, "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>%s</dependency>\n", group, artifact, version, more)
	}
	const alone = "<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>"
	tests := slices.Clone(r.testHelpers)
	for _, s := range r.suites() {
		tests = append(tests, s.artifact)
	}
	for _, artifact := range tests {
		dependency("org.apache.kafka", artifact, r.version, "<classifier>test</classifier>"+alone)
	}
	for _, artifact := range r.fixtures {
		dependency("org.apache.kafka", artifact, r.version, "<classifier>test-fixtures</classifier>"+alone)
	}
	for _, artifact := range []string{"kafka-test-common-runtime", "kafka-test-common-internal-api"} {
		dependency("org.apache.kafka", artifact, r.version, alone)
	}
	dependency("org.apache.kafka", "kafka-test-common-util", utilVersion, alone)
	for _, artifact := range r.programs {
		dependency("org.apache.kafka", artifact, r.version, "")
	}
	for _, library := range libraries {
		part := strings.Split(library, ":")
		dependency(part[0], part[1], part[2], "")
	}
	for _, part := range directoryServer { // without its own copy of api-all's content, because it refuses a schema that it finds twice
		dependency("org.apache.directory.server", "apacheds-"+part, "2.0.0-M24",
			"<exclusions><exclusion><groupId>org.apache.directory.api</groupId><artifactId>*</artifactId></exclusion></exclusions>")
	}
	b.WriteString("</dependencies></project>\n")
	return b.String()
}

// errNotToBeHad says that the tests cannot run on this machine, which is no failure.
var errNotToBeHad = errors.New("cannot be had")

// fetchJars lets Maven fetch the jars and returns their paths.
func (r release) fetchJars(ctx context.Context, work string) ([]string, error) {
	for _, program := range []string{"java", "javac", "mvn"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("%w: %s is not installed", errNotToBeHad, program)
		}
	}
	version, err := exec.CommandContext(ctx, "javac", "-version").CombinedOutput() // "javac 17.0.15"; old ones print to stderr
	var major int
	if _, scan := fmt.Sscanf(string(version), "javac %d", &major); err != nil || scan != nil || major < oldestJava {
		return nil, fmt.Errorf("%w: a JDK of version %d or newer is needed, not %q", errNotToBeHad, oldestJava, bytes.TrimSpace(version))
	}
	wanted := []byte(r.pom())
	list := filepath.Join(work, fmt.Sprintf("classpath-%.6x.txt", sha256.Sum256(wanted)))
	if !allThere(list) {
		building, err := os.MkdirTemp(work, "building")
		if err != nil {
			return nil, err
		}
		defer func() { _ = os.RemoveAll(building) }()
		if err := os.WriteFile(filepath.Join(building, "pom.xml"), wanted, 0o644); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "mvn", "-q", "-B", "-Dmaven.wagon.http.retryHandler.count=0", "-Daether.connector.connectTimeout=5000",
			"dependency:build-classpath", "-Dmdep.outputFile=classpath.txt")
		cmd.Dir, cmd.WaitDelay = building, time.Second
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%w: mvn: %w: %s", errNotToBeHad, err, bytes.TrimSpace(out[:min(len(out), 1000)]))
		}
		if err := os.Rename(filepath.Join(building, "classpath.txt"), list); err != nil {
			return nil, err
		}
	}
	inUse(list)
	text, err := os.ReadFile(list)
	return filepath.SplitList(string(text)), err
}

// allThere reports whether the list of an earlier run is there and all its jars still are.
func allThere(list string) bool {
	text, err := os.ReadFile(list)
	return err == nil && !slices.ContainsFunc(filepath.SplitList(string(text)), func(jar string) bool {
		_, err := os.Stat(jar)
		return err != nil
	})
}

// classes returns the names of the suite's classes that start a cluster.
func (s suite) classes(jars []string, version string) ([]string, error) {
	i := slices.IndexFunc(jars, func(jar string) bool { return filepath.Base(jar) == s.artifact+"-"+version+"-test.jar" })
	if i < 0 {
		return nil, fmt.Errorf("no test jar of %s", s.artifact)
	}
	jar, err := zip.OpenReader(jars[i])
	if err != nil {
		return nil, err
	}
	defer func() { _ = jar.Close() }()
	var names []string
	parents, signed := map[string]string{}, map[string]bool{}
	for _, file := range jar.File {
		name, ok := strings.CutSuffix(file.Name, ".class")
		if !ok || strings.Contains(name, "$") {
			continue
		}
		r, err := file.Open()
		if err != nil {
			return nil, err
		}
		code, err := io.ReadAll(r)
		_ = r.Close()
		if err != nil {
			return nil, err
		}
		class, err := readClass(code)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Name, err)
		}
		parents[name] = class.parent
		if strings.HasSuffix(name, "Test") && !class.abstract {
			names = append(names, name)
		}
		signed[name] = s.sign.Match(code)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !signed[name] && !descends(name, parents) })
	for i, name := range names {
		names[i] = strings.ReplaceAll(name, "/", ".")
	}
	slices.Sort(names)
	return names, nil
}

// descends reports whether a class inherits from one of the harnesses.
func descends(name string, parents map[string]string) bool {
	for name != "" {
		if name = parents[name]; slices.Contains(harnesses, name) {
			return true
		}
	}
	return false
}

// compile compiles a folder of Java sources for the release, unless an earlier run has, and returns the folder of the classes.
func (r release) compile(ctx context.Context, jars []string, source, work string) (string, error) {
	hash := sha256.New()
	texts := map[string]string{} // by file name
	err := filepath.WalkDir(source, func(path string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".java") {
			return err
		}
		text, err := os.ReadFile(path)
		name := filepath.Base(path)
		texts[name] = strings.NewReplacer(r.oldNames...).Replace(string(text))
		_, _ = fmt.Fprintf(hash, "%s %d\n%s", path, len(texts[name]), texts[name]) // a hash takes everything
		return err
	})
	if err != nil {
		return "", err
	}
	_, _ = io.WriteString(hash, strings.Join(jars, " "))
	target := filepath.Join(work, fmt.Sprintf("classes-%s-%.6x", filepath.Base(source), hash.Sum(nil)))
	if inUse(target) {
		return target, nil
	}
	building, err := os.MkdirTemp(work, "building")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(building) }()
	args := []string{"-proc:none", "-nowarn", "-cp", strings.Join(jars, string(filepath.ListSeparator)), "-d", building}
	for name, text := range texts {
		args = append(args, filepath.Join(building, name))
		if err := os.WriteFile(args[len(args)-1], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	if out, err := exec.CommandContext(ctx, "javac", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("javac %s: %w\n%s", source, err, out)
	}
	if err := os.Rename(building, target); err != nil && !errors.Is(err, os.ErrExist) { // or another run was quicker
		return "", err
	}
	return target, nil
}
