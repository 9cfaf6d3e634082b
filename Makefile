# Millrace. `make` alone lists the targets; a newcomer needs `make run` and `make test`, Go and nothing else.

# io_uring is in builds with this tag and this linker flag only (engine/disk/uring/doc.go says why); without them the
# log is written by threads. All go commands below get them from GOFLAGS, where a tag of the caller's replaces this one.
# All of them use -trimpath too, so that builds, tests and linters share their compiled packages.
LDFLAGS  := -checklinkname=0
VERSION  := $(shell sed -n 's/^const version = "\(.*\)"/\1/p' tools/millrace/version.go)
COMMIT   := $(shell git describe --always --dirty --exclude='*' 2>/dev/null)
GO       ?= go
# The compiler, the linker and vet are faster with fewer garbage collections. Tests and brokers do not get these variables.
export GOFLAGS := -tags=uring '-toolexec=env GOGC=1000 GOMEMLIMIT=1500MiB' $(GOFLAGS) -ldflags=$(LDFLAGS) -trimpath -buildvcs=false
# Without C the binary is static: it runs on any Linux, whatever its libc. What is tested is built alike.
STATIC   := CGO_ENABLED=0
# make lint runs vet, so the tests need not. A cached result would say nothing about TEST_SEED=new.
TEST     := $(STATIC) $(GO) test -vet=off $(if $(TEST_SEED),-count=1)
RUNGO    := $(STATIC) $(GO) run
TOOL     := $(STATIC) GOGC=300 $(GO) tool -modfile=tools/dev/tools.mod
BIN      := bin/millrace
LICENSES := bin/THIRD-PARTY-LICENSES
STEPS     = MAKE="$(MAKE)" tools/dev/steps.sh
MEMORY   := $(CURDIR)/tools/dev/in-memory.sh
PATCHED  := tools/dev/patched.sh

# Knobs: make quick PKGS=./engine/... RUN=Recovery, make fuzz TIME=5m, make sim SEEDS=10000, make chaos DURATION=1h, make compat RUN=Java.
PKGS     ?= ./...
TIME     ?= 30s
SEEDS    ?= 2000
TIMES    ?= 5
DURATION ?= 5m
RUN      ?= .
ARGS     ?=

# What make dist packs for, and where make install puts things. Packagers set DESTDIR.
ARCHS    ?= amd64 arm64
PREFIX   ?= /usr/local
UNITDIR  ?= $(PREFIX)/lib/systemd/system
DOCDIR   := $(PREFIX)/share/doc/millrace

# A failing go test must not hide behind the filter that it is piped into.
SHELL := /bin/bash -o pipefail

.DEFAULT_GOAL := help
.PHONY: help
help:
	@awk -F':.*## ' '/^##@ / {print substr($$0, 5)} /^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Build and run

.PHONY: run
run: build ## Start a broker on 127.0.0.1:9092 with its data in ./data. ARGS=--help lists the flags.
	$(BIN) standalone --admin-records $(ARGS)

.PHONY: cluster
cluster: build ## Start three nodes on ports 9092 to 9094 with their data in ./data/cluster. Ctrl-C stops them.
	@tools/dev/cluster.sh $(BIN) $(ARGS)

.PHONY: build
build: ## Build bin/millrace, and collect the licences of what it links.
	$(STATIC) $(GO) build -ldflags="$(LDFLAGS) -X main.commit=$(COMMIT)" -o $(BIN) ./tools/millrace
	@arch=$$($(GO) env GOARCH) && GOOS= GOARCH= $(RUNGO) ./tools/licenses -arch "$$arch" >$(LICENSES)

# All times in the packages are that of the commit: the same commit gives the same bytes.
.PHONY: dist
dist: export SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null)
dist: ## Build the tarball, deb and rpm for ARCHS, the container image and the Helm chart in ./dist.
	@rm -rf dist
	@for arch in $(ARCHS); do echo "millrace $(VERSION) for $$arch"; \
	  $(STATIC) GOARCH=$$arch $(GO) build -ldflags="$(LDFLAGS) -s -w -X main.commit=$(COMMIT)" -o bin/release/millrace-$$arch ./tools/millrace || exit 1; done
	@cd tools/dist && $(RUNGO) . -version $(VERSION) -root $(CURDIR) -out $(CURDIR)/dist $(foreach a,$(ARCHS),-bin $(a)=$(CURDIR)/bin/release/millrace-$(a))
	@ls -sh dist

# `sudo make install` after `make build` works where root has no Go.
.PHONY: install
install: $(if $(shell command -v $(GO)),build) ## Install the binary, the systemd units and the manual below DESTDIR and PREFIX (/usr/local).
	install -D -m 755 $(BIN) $(DESTDIR)$(PREFIX)/bin/millrace
	install -D -m 644 tools/completion/millrace.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/millrace
	install -D -m 644 tools/completion/millrace.zsh $(DESTDIR)$(PREFIX)/share/zsh/site-functions/_millrace
	install -D -m 644 tools/completion/millrace.fish $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/millrace.fish
	install -d $(DESTDIR)$(UNITDIR) $(DESTDIR)$(DOCDIR)
	@for unit in tools/systemd/*.service; do \
	  sed 's|/usr/local/|$(PREFIX)/|g' "$$unit" >$(DESTDIR)$(UNITDIR)/$${unit##*/} && chmod 644 $(DESTDIR)$(UNITDIR)/$${unit##*/} || exit 1; done
	cp -R --parents $$(cat tools/dist/manual.txt) $(DESTDIR)$(DOCDIR)/
	cp $(LICENSES) tools/systemd/node.env.example tools/monitoring/alerts.yaml tools/monitoring/dashboard.json $(DESTDIR)$(DOCDIR)/

##@ Test (see docs/internals/testing.md)

.PHONY: quick
quick: ## Run the short Go tests RUN of PKGS. ARGS goes to go test: ARGS=-v, or ARGS=-short=false for the long ones too.
	@$(TEST) -short -timeout 15m $(PKGS) -run '$(value RUN)' $(ARGS)

.PHONY: test
test: ## Run the short Go tests of the product's parts, and a few real clients. This takes minutes and installs nothing.
	@$(STEPS) '$(if $(filter ./...,$(PKGS)),first-tests,short-tests) quick-clients'

# The second list only compiles, at the lowest priority. A test or a simulation in it would run beside real clusters.
CHECK_STEPS  := lint other-short-tests long-tests other-clients cluster-controls damage-sample many-cores kafka-sample race-sample sim-controls
CHECK_BUILDS := race-build chart-build

.PHONY: check
check: ## Run everything else that CI runs. This takes much longer. SKIP="lint kafka-sample" leaves out steps.
	@$(STEPS) '$(filter-out $(SKIP),$(CHECK_STEPS))' '$(filter-out $(SKIP),$(CHECK_BUILDS))'

RELEASE_STEPS := perf-gate ordinary-days dist arm64-build dist-test servers-test chart-test kube-test incidents authorizer slow-clients migration upgrade-test idempotence damage-test sim nightly chaos chaos-cluster chaos-damage chaos-bulk chaos-slow many-cores-full vm-full race-full kafka-full
# A step that has passed at this commit runs again only if one of these differs.
RELEASE_KNOBS := PKGS RUN ARGS DURATION ARCHS N SEED SEEDS TIMES SUITE CLASS SHORT GATE_ROWS UPDATE TEST_SEED

.PHONY: release-check chaos-damage chaos-bulk chaos-slow many-cores-full vm-full race-full kafka-full
release-check: ## Run what is too slow for CI and has not passed at this commit. This takes hours, and as root it installs and removes the deb.
	@$(STEPS) --remember '$(subst ',,$(foreach v,$(RELEASE_KNOBS),$(v)=$($(v))))' '$(filter-out $(SKIP),$(RELEASE_STEPS))'

chaos-damage:
	@$(MAKE) --no-print-directory chaos-cluster ARGS=-damage

chaos-bulk:
	@$(MAKE) --no-print-directory chaos-cluster ARGS=-bulk

chaos-slow:
	@$(MAKE) --no-print-directory chaos-cluster ARGS="-slow -nodes 5 -racks"

many-cores-full:
	@$(MAKE) --no-print-directory many-cores FULL=1

vm-full:
	@$(MAKE) --no-print-directory vm-test FULL=1

# These two simulations have one goroutine and thousands of seeds, all of which long-tests runs.
MANY_SEEDS := ^(TestClusters|TestCrashesLoseNothingAcknowledged)$$

# A simulated cluster runs one goroutine at a time, so its other scenarios get one seed each.
race-full: build
	@others=$$($(GO) list $(PKGS) | sed '\|/broker/sim$$|d' | xargs) || exit 1; \
	  [ -z "$$others" ] || $(APART) "$$others" env MILLRACE_BIN=$(CURDIR)/$(BIN) $(RACE) -count=1 -timeout 4h -skip '$(MANY_SEEDS)'
	TEST_SEED=1 $(RACE) -count=1 -timeout 1h -skip '$(MANY_SEEDS)' ./broker/sim
	$(RACE) -count=1 -timeout 1h -run '$(MANY_SEEDS)' ./broker/sim ./engine -sim.seeds=12

kafka-full:
	@$(MAKE) --no-print-directory kafka-tests ARGS="-jobs 8"

# The tests of these packages keep a core busy. $(APART) PACKAGES COMMAND runs them before the other packages, whose brokers
# have real timeouts.
SIMULATIONS := ./broker/sim ./engine ./broker/coordinator/group ./broker/replica/replication ./raft/logdb
APART       := $(STATIC) GO='$(GO)' tools/dev/apart.sh '$(SIMULATIONS)'

.PHONY: short-tests first-tests other-short-tests long-tests
short-tests:
	@$(STATIC) $(GO) list -export -deps -test $(PKGS) >/dev/null # compiles now, and not beside running brokers
	@$(APART) '$(PKGS)' env $(TEST) -short -timeout 15m

# make test and make check share the short tests between them.
first-tests:
	@$(MAKE) --no-print-directory short-tests PKGS="$$(GO='$(GO)' tools/dev/first-packages.sh)"
	@$(APART) '$(BROKER_TESTS)' env $(TEST) -short -timeout 15m -run '$(MANY_CORES_SAMPLE)'

other-short-tests:
	@$(MAKE) --no-print-directory short-tests PKGS="$$(GO='$(GO)' tools/dev/first-packages.sh --others)"
	@$(APART) '$(BROKER_TESTS)' env $(TEST) -short -timeout 15m -skip '$(MANY_CORES_SAMPLE)'

long-tests: build
	@tests=$$($(RUNGO) ./tools/test/longtests $$($(GO) list -f '{{.Dir}}' $(PKGS))) || exit 1; \
	  [ -z "$$tests" ] || $(APART) "$${tests#* }" env TEST_AFTER_SHORT=1 MILLRACE_BIN=$(CURDIR)/$(BIN) $(TEST) -count=1 -timeout 20m "$${tests%% *}"

.PHONY: unit
unit: ## Run all Go tests of PKGS at full length, without the real clients.
	@$(APART) '$(PKGS)' env $(TEST) -timeout 20m

# $(call clients,ENVIRONMENT,PACKAGES,FLAGS[,WRAPPER]) runs tests of tools/test/compat, or skips them if their modules cannot be downloaded.
define clients
@cd tools/test/compat && out=$$($(1) timeout 180 $(GO) list -deps -test $(2) 2>&1 >/dev/null) || { echo "$$out"; \
  if grep -qE 'dial tcp|no such host|timeout|connection refused|proxyconnect' <<<"$$out"; then \
    echo "SKIPPED: the real clients, because their Go modules cannot be downloaded"; exit 0; fi; exit 1; }; \
  MILLRACE_BIN=$(CURDIR)/$(BIN) $(1) $(4) $(GO) test -vet=off -v -count=1 -timeout 30m $(3) $(2) | grep --line-buffered -vE '^=== |^ +--- PASS'
endef

# The clients of make test are Go modules, and kcat where it is installed.
QUICK_CLIENTS := ^Test(Sarama|KafkaGo|KcatProduces|FranzGo(Records|Deleted|Admin))
# These take minutes to download or to run, so they belong to make release-check.
SLOW_CLIENTS  := ^Test(ConnectAndMirrorMakerCopy|FlinkCopies|SpringCopies|JavaProgramsCopy|FranzGoOwnTransactions)ThroughKills|^TestFranzGoOwnBrokerTests|^TestSchema
# Only the packages that link librdkafka are built with cgo.
CGO_CLIENTS   := ./librdkafka ./rdkafkabench ./rdkafkaload

.PHONY: migration upgrade-test compat quick-clients other-clients slow-clients
compat: build ## Run all real clients against the binary. RUN=Kcat selects tests.
	$(call clients,$(STATIC),.,-run '$(RUN)')
	$(call clients,,$(CGO_CLIENTS),-run '$(RUN)')

migration: build ## Move records, clients and applications in from real Apache Kafka brokers. RUN=Applications/Flink selects.
	$(call clients,$(STATIC) TEST_MIGRATION=1,.,-run '^TestMigrat.*$(RUN)',$(MEMORY))

upgrade-test: build ## Upgrade a loaded cluster of the previous release node by node, go back after a crash, and finalize. RUN selects.
	@tools/dev/previous-release.sh >/dev/null
	$(call clients,$(STATIC) TEST_PREVIOUS_RELEASE=$$($(CURDIR)/tools/dev/previous-release.sh),.,-run '^TestUpgrade.*$(RUN)')

quick-clients: build
	$(call clients,$(STATIC),.,-run '$(QUICK_CLIENTS)')

other-clients: build
	$(call clients,$(STATIC),.,-skip '$(QUICK_CLIENTS)|$(SLOW_CLIENTS)',$(MEMORY))
	$(call clients,,$(CGO_CLIENTS),,$(MEMORY))

slow-clients: build
	$(call clients,$(STATIC),.,-run '$(SLOW_CLIENTS)',$(MEMORY))

# The negative controls are the tests of all files with the tag broken. That build has no io_uring, so lint covers both with it.
CONTROL_FILES = $(shell grep -rlx --include='*_test.go' '//go:build broken' ./broker ./engine ./internal ./netpoll ./raft ./tools)
CONTROL_PKGS  = $(sort $(patsubst %/,%,$(dir $(CONTROL_FILES))))
CONTROL_TESTS = $(shell sed -n 's/^func \(Test[A-Za-z0-9_]*\).*/\1/p' $(CONTROL_FILES) | paste -sd'|')
CONTROLS      = $(PATCHED) env $(TEST) -tags broken -count=1 -timeout 30m -run '^($(CONTROL_TESTS))$$'

.PHONY: controls cluster-controls acl-controls sim-controls
controls: cluster-controls sim-controls ## Disable one rule of the product at a time. The tests must detect each.

acl-controls: cluster-controls
cluster-controls:
	@$(APART) '$(filter-out $(SIMULATIONS),$(CONTROL_PKGS))' $(CONTROLS)

sim-controls:
	@$(APART) '$(filter $(SIMULATIONS),$(CONTROL_PKGS))' $(CONTROLS)

# The tests that drive whole brokers.
BROKER_TESTS := ./broker/e2e ./broker
# These of them are about the order of requests, the write path, reads and replication, where loops and shards meet.
MANY_CORES_SAMPLE := Fetch|Produce|Request|Records|Batch|Threads|Drivers|Restart|Stop|Shutdown

.PHONY: many-cores
many-cores: build ## Run a sample of the broker's short tests and a chaos run with 16 event loops and 8 shards. FULL=1 runs all short tests.
	TEST_MANY_CORES=1 $(if $(FULL),,$(MEMORY) env) $(TEST) -count=1 -short -timeout 15m $(if $(FULL),,-run '$(MANY_CORES_SAMPLE)' -skip 'Release|Format|Hostile') $(BROKER_TESTS)
	TEST_MANY_CORES=1 MILLRACE_BIN=$(CURDIR)/$(BIN) $(TEST) -count=1 -run '^TestAClusterThatIsTakenApart' ./tools/test/chaos

.PHONY: arm64-build
arm64-build:
	$(STATIC) GOARCH=arm64 $(GO) build -o /dev/null ./tools/millrace

.PHONY: vm-test
vm-test: build ## Run the broker on Debian's kernels under QEMU. FULL=1 adds arm64, systemd, RAID and power cuts (root). RUN selects.
	@$(RUNGO) ./tools/test/vmtest -bin $(BIN) -run '$(RUN)' $(if $(FULL),-full) $(ARGS)

.PHONY: dist-test
dist-test: build ## Install, upgrade and remove the deb on this machine. This needs root.
	@$(STATIC) tools/dist/test.sh $(BIN) $(VERSION)

.PHONY: servers-test
servers-test: dist ## Follow docs/servers.md and the recipes for restores with the deb, on three servers in namespaces. This needs root.
	TEST_SERVERS=$(CURDIR)/dist/millrace_$(VERSION)_$$($(GO) env GOARCH).deb $(TEST) -count=1 -v -timeout 30m ./tools/test/servers

.PHONY: incidents
incidents: build ## Cause incidents on real nodes, and check the alerts of a real Prometheus. This needs root. RUN selects.
	TEST_INCIDENTS=$(CURDIR)/$(BIN) $(TEST) -count=1 -v -parallel 3 -timeout 20m -run '$(RUN)' ./tools/monitoring/incidents

.PHONY: chart-test chart-build
chart-test: build ## Render the Helm chart and run its pods as processes, with rolling updates under load.
	@# The chart is outside of the module, so that a result of the cache could be old.
	cd tools/dist && $(TEST) -count=1 -timeout 15m -run '$(RUN)' . -binary $(CURDIR)/$(BIN) $(ARGS)

chart-build:
	cd tools/dist && $(STATIC) $(GO) vet ./...
	cd tools/dist && $(TEST) -count=1 -run Manual .

.PHONY: kube-test
kube-test: dist ## Test the image and the chart on a real Kubernetes, in namespaces of its own. This needs root. RUN="typo grow" selects.
	@RUN='$(RUN)' tools/test/kubetest/run.sh

.PHONY: authorizer
authorizer: ## Compare a million ACL decisions with those of Apache Kafka's authorizer. N and SEED select others.
	@$(RUNGO) ./tools/test/kafkatests -decisions $(or $(N),1000000) -seed $(or $(SEED),1)

.PHONY: kafka-tests kafka-sample
kafka-tests: build ## Run Apache Kafka's own integration tests. SUITE, CLASS and SHORT=1 select some, and UPDATE=1 records the results.
	@$(MEMORY) env $(RUNGO) ./tools/test/kafkatests -bin $(BIN) -suite '$(or $(SUITE),.)' -class '$(or $(CLASS),.)' $(if $(SHORT),-short) $(if $(UPDATE),-update) $(ARGS)

kafka-sample: build
	@$(MEMORY) env $(RUNGO) ./tools/test/kafkatests -bin $(BIN) -sample

RACE := CGO_ENABLED=1 $(GO) test -vet=off -race
# CI runs the race detector on the parts in which threads meet. The slowest come first.
RACE_SAMPLE := $(BROKER_TESTS) ./engine ./netpoll ./broker/replica/replication ./raft ./broker/api/coordinatorapi ./broker/cluster/heal ./broker/replica \
  ./raft/transport ./raft/controller ./engine/dirs ./engine/disk ./engine/internal/wakeup ./broker/request/audit ./broker/api/check ./broker/api/fetch ./broker/cluster/membership/... ./broker/mirror ./broker/tier

.PHONY: race race-sample race-build
race: ## Run the short Go tests under the race detector. FULL=1 runs all of them at full length.
	@$(APART) '$(PKGS)' env $(RACE) $(if $(TEST_SEED),-count=1) $(if $(FULL),-timeout 4h,-short -timeout 30m)

# One seed of each simulation is enough here: make test has run the others. So none keeps a core busy for long, and the packages run
# together. The sample of many-cores would take seven minutes under the race detector, and stays a step of its own.
race-sample: race-build
	@$(MEMORY) env TEST_SEED=1 $(RACE) -count=1 -short -timeout 25m -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) $(RACE_SAMPLE)

race-build:
	@CGO_ENABLED=1 $(GO) list -race -export -deps -test $(RACE_SAMPLE) >/dev/null

.PHONY: stress
stress: ## Repeat the short tests RUN of the package PKG beside busy cores until one fails. COUNT limits the runs, and FULL=1 adds the long tests.
	@$(STATIC) GO='$(GO)' COUNT=$(COUNT) BURNERS=$(BURNERS) TIME=$(if $(filter command line,$(origin TIME)),$(TIME)) \
	  tools/dev/stress.sh '$(PKG)' -test.run '$(RUN)' $(if $(FULL),,-test.short) $(ARGS)

.PHONY: fuzz
fuzz: ## Run every fuzz test for TIME.
	@dirs=$$($(GO) list -f '{{.Dir}}' $(PKGS)) && tools/dev/fuzz.sh "$$dirs" env $(TEST) -fuzztime $(TIME)

# These packages have tests that run a range of seeds. The one of raft/logdb takes its number from a variable.
SEEDED = $(filter-out ./raft/logdb,$(sort $(patsubst %/,%,$(dir $(shell grep -rlE --include='*_test.go' 'testseed\.(Range|List|AfterShort)' ./broker ./engine ./netpoll ./raft)))))

.PHONY: sim effects
sim: export TEST_SEED ?= $(strip $(shell od -An -N4 -tu4 /dev/urandom))+
sim: ## Run new seeds of every simulation: SEEDS of the cluster and the disks, and TIMES as many as CI runs of each other scenario.
	@failed=0; echo "To repeat this run: make sim TEST_SEED=$$TEST_SEED SEEDS=$(SEEDS) TIMES=$(TIMES)"; \
	  $(TEST) -count=1 -timeout 12h -run '$(MANY_SEEDS)' ./broker/sim ./engine -sim.seeds=$(SEEDS) || failed=1; \
	  MILLRACE_SIM_SEEDS=$(SEEDS) $(TEST) -count=1 -timeout 12h ./raft/logdb || failed=1; \
	  $(APART) '$(SEEDED)' env TEST_SEED_TIMES=$(TIMES) $(TEST) -count=1 -timeout 12h -skip '$(MANY_SEEDS)' || failed=1; \
	  exit $$failed

.PHONY: nightly nightly-seeds nightly-fuzz grids
nightly: DURATION = 1h
nightly: ## Run the whole grid of modelled disks, the fuzz tests, and new seeds of every simulation, for about an hour or DURATION.
	@DURATION='$(DURATION)' $(STEPS) '$(filter-out $(SKIP),grids nightly-fuzz nightly-seeds)'

nightly-seeds nightly-fuzz:
	@MAKE="$(MAKE)" tools/dev/nightly.sh $(@:nightly-%=%) '$(DURATION)'

grids:
	@tools/dev/grids.sh env $(TEST) -count=1 -timeout 2h ./broker/replica/admission

effects: ## Record what 200 seeds of two simulations do in bin/effects, or compare with that record. A refactoring must not change it.
	@TEST_EFFECTS=$(CURDIR)/bin/effects $(TEST) -count=1 -v -run '^Test(Simulation|Cluster)Effects$$' $(if $(filter ./...,$(PKGS)),./engine ./broker/sim,$(PKGS))

# The trials mostly wait, so they overlap. Without a package in its arguments, go test prints the table also after a success.
DAMAGE = cd tools/test/damage && $(TEST) -timeout 2h -binary $(CURDIR)/$(BIN)

.PHONY: damage-test damage-sample
damage-test: build ## Damage every kind of file of real brokers, and print what each fault costs. RUN selects trials. EIO needs root.
	$(DAMAGE) -parallel 8 -run 'Matrix/($(RUN))' $(ARGS)

damage-sample: build
	$(DAMAGE) -parallel 2 -run 'Matrix/partitions,(standalone,stopped,zero|leader,running,zero|follower,stopped,cut)'

.PHONY: chaos-clients
chaos-clients:
	-cd tools/test/compat && CGO_ENABLED=1 $(GO) build -o $(CURDIR)/bin/rdkafkaload ./rdkafkaload # clients on librdkafka, where it is available

.PHONY: chaos
chaos: build chaos-clients ## Kill a broker under load for DURATION and check every record. ARGS=-power cuts the power instead (root).
	$(RUNGO) ./tools/test/chaos -crash -rate 1000 -bin $(BIN) -duration $(DURATION) $(ARGS)

.PHONY: chaos-cluster
chaos-cluster: build chaos-clients ## Inject faults into three nodes under load for DURATION. ARGS="-network -disks" adds network and disk faults (root).
	$(RUNGO) ./tools/test/chaos -bin $(BIN) -duration $(DURATION) $(ARGS)

.PHONY: idempotence
idempotence: DURATION = 20m
idempotence: build ## Restart and pause three nodes for 20 minutes, or DURATION. Producers of four libraries must store each record once.
	$(STATIC) $(GO) build -o bin/chaos ./tools/test/chaos
	cd tools/test/compat && $(STATIC) $(GO) build -o $(CURDIR)/bin/ ./saramaload && CGO_ENABLED=1 $(GO) build -o $(CURDIR)/bin/ ./rdkafkaload
	$(call clients,$(STATIC) TEST_IDEMPOTENCE='-duration $(DURATION) -partitions 3 -message-size 100 $(ARGS)',.,-timeout 0 -run '^TestIdempotentProducers')

##@ Lint and generate

.PHONY: vet
vet:
	$(STATIC) $(GO) vet $(PKGS)

# The packages with files that only other build tags show.
OTHER_TAGS = ./engine/disk/uring ./internal/disabledrules $(CONTROL_PKGS)

.PHONY: lint
lint: vet ## Check the format, and run vet, staticcheck and, where it is installed, shellcheck.
	@unformatted=$$($(TOOL) gofumpt -l .); if [ -n "$$unformatted" ]; then echo "not formatted (make fmt):"; echo "$$unformatted"; exit 1; fi
	$(TOOL) staticcheck $(PKGS)
	$(PATCHED) env $(TOOL) staticcheck -tags broken $(OTHER_TAGS) # without io_uring; make controls reuses what this compiles
	$(PATCHED) env $(STATIC) $(GO) vet -tags broken $(OTHER_TAGS)
	@cd tools/test/compat && if $(GO) list -deps -test ./... >/dev/null 2>&1; then \
	  staticcheck=$$(cd ../.. && $(TOOL) -n staticcheck) && \
	  $(STATIC) $(GO) vet ./... && $(STATIC) $$staticcheck ./... && $(GO) vet $(CGO_CLIENTS) && $$staticcheck $(CGO_CLIENTS); \
	  else echo "SKIPPED: tools/test/compat, because its Go modules cannot be downloaded"; fi
	@if command -v shellcheck >/dev/null; then shellcheck .ci/run $$(git ls-files '*.sh'); else echo "SKIPPED: shellcheck is not installed"; fi

.PHONY: vuln
vuln: ## Look up the code that the binary can reach in Go's vulnerability database. This needs the internet.
	$(STATIC) $(GO) tool -modfile=tools/dev/vuln.mod govulncheck $(ARGS) ./tools/millrace

.PHONY: generate
generate: ## Regenerate the switches of the negative controls from internal/disabledrules/rules.go.
	MILLRACE_UPDATE=1 $(TEST) -count=1 -run 'AreGenerated' ./tools/test/lint

.PHONY: fmt
fmt: ## Format the Go code.
	$(TOOL) gofumpt -w .

.PHONY: docs
docs: ## Regenerate the reference pages from the code.
	$(RUNGO) ./tools/millrace config reference > docs/reference/settings.md
	MILLRACE_UPDATE=1 $(TEST) -count=1 -run 'AreDocumented' ./broker ./tools/millrace

##@ Measure (see perf/README.md)

.PHONY: bench
bench: build ## Start a broker on a temporary directory and run the standard benchmark against it.
	tools/dev/bench.sh $(BIN) $(ARGS)

.PHONY: perf
perf: ## Measure the machine's limits and all workloads. This takes 25 minutes; ARGS=--quick is a survey of 3.
	perf/run.sh $(ARGS)

.PHONY: advice
advice: build ## Follow the advice of millrace producers with five real libraries; no step may lower a rate clearly. RUN=sarama/keyed selects.
	$(call clients,$(STATIC) TEST_ADVICE=1,.,-run '^TestAdvice/$(RUN)')

.PHONY: perf-gate
perf-gate: ## Compare speed with the previous release, and counts with their record. UPDATE=1 records the counts.
	perf/gate.sh $(if $(UPDATE),--update) $(if $(GATE_ROWS),--rows $(GATE_ROWS)) $(ARGS)

.PHONY: ordinary-days
ordinary-days: ## Compare speed with the previous release on slow and fast disks, over a long link and during restarts. This needs root.
	perf/days.sh $(ARGS)
