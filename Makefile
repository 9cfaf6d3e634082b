# Millrace. `make` alone lists the targets; a newcomer needs `make run` and `make test`, Go and nothing else.

# io_uring is in builds with this tag and this linker flag only (engine/disk/uring/doc.go says why); without them the
# log is written by threads. All go commands below get them from GOFLAGS, where a tag of the caller's replaces this one.
LDFLAGS  := -checklinkname=0
VERSION  := $(shell sed -n 's/^const version = "\(.*\)"/\1/p' tools/millrace/version.go)
COMMIT   := $(shell git describe --always --dirty --exclude='*' 2>/dev/null)
GO       ?= go
export GOFLAGS := -tags=uring $(GOFLAGS) -ldflags=$(LDFLAGS) -buildvcs=false
# Without C the binary is static: it runs on any Linux, whatever its libc. What is tested is built alike.
STATIC   := CGO_ENABLED=0
TEST     := $(STATIC) $(GO) test
TOOL     := $(GO) tool -modfile=tools/dev/tools.mod
BIN      := bin/millrace

# Knobs: make test PKGS=./engine/..., make fuzz TIME=5m, make sim SEEDS=10000, make chaos DURATION=1h, make compat RUN=Java.
PKGS     ?= ./...
TIME     ?= 30s
SEEDS    ?= 2000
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
help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## / {printf "  make %-9s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: run
run: build ## start a broker: data in ./data, Kafka on 127.0.0.1:9092; ARGS="--help" shows the flags
	$(BIN) standalone $(ARGS)

.PHONY: cluster
cluster: build ## start three nodes on this machine, data in ./data/cluster, Kafka on 9092 to 9094; Ctrl-C ends them
	@tools/dev/cluster.sh $(BIN) $(ARGS)

.PHONY: build
build: ## build bin/millrace
	$(STATIC) $(GO) build -trimpath -ldflags="$(LDFLAGS) -X main.commit=$(COMMIT)" -o $(BIN) ./tools/millrace

# All times in the packages are that of the commit: the same commit gives the same bytes.
.PHONY: dist
dist: export SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null)
dist: ## packages into ./dist: tarball, deb and rpm for ARCHS, container image, chart
	@rm -rf dist
	@for arch in $(ARCHS); do echo "millrace $(VERSION) for $$arch"; \
	  $(STATIC) GOARCH=$$arch $(GO) build -trimpath -ldflags="$(LDFLAGS) -s -w -X main.commit=$(COMMIT)" -o bin/release/millrace-$$arch ./tools/millrace || exit 1; done
	@cd tools/dist && $(STATIC) $(GO) run . -version $(VERSION) -root $(CURDIR) -out $(CURDIR)/dist $(foreach a,$(ARCHS),-bin $(a)=$(CURDIR)/bin/release/millrace-$(a))
	@ls -sh dist

# `sudo make install` after `make build` works where root has no Go.
.PHONY: install
install: $(if $(shell command -v $(GO)),build) ## binary, systemd units and manual below PREFIX (/usr/local); DESTDIR goes before all paths
	install -D -m 755 $(BIN) $(DESTDIR)$(PREFIX)/bin/millrace
	install -D -m 644 tools/completion/millrace.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/millrace
	install -D -m 644 tools/completion/millrace.zsh $(DESTDIR)$(PREFIX)/share/zsh/site-functions/_millrace
	install -D -m 644 tools/completion/millrace.fish $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/millrace.fish
	install -d $(DESTDIR)$(UNITDIR) $(DESTDIR)$(DOCDIR)
	@for unit in tools/systemd/*.service; do \
	  sed 's|/usr/local/|$(PREFIX)/|g' "$$unit" >$(DESTDIR)$(UNITDIR)/$${unit##*/} && chmod 644 $(DESTDIR)$(UNITDIR)/$${unit##*/} || exit 1; done
	cp -R README.md CHANGELOG.md LICENSE docs tools/systemd/node.env.example $(DESTDIR)$(DOCDIR)/

.PHONY: dist-test
dist-test: build ## install, upgrade and remove the deb on this machine, which stays as it was; root only
	@tools/dist/test.sh $(BIN) $(VERSION)

.PHONY: chart-test
chart-test: build ## render the Helm chart and run its pods as processes: updates under load, protection, a lost volume
	@# The chart is outside of the module, so that a result of the cache could be old. vet would analyze all of Kubernetes' client.
	cd tools/dist && $(TEST) -vet=off -count=1 -timeout 15m -run '$(RUN)' . -binary $(CURDIR)/$(BIN) $(ARGS)

.PHONY: test
test: vet unit controls compat dist-test ## what a change must pass: vet, all tests (simulation and kill -9 included), real clients, the package

.PHONY: unit
unit: ## all Go tests of the module, without the real clients
	$(TEST) -timeout 15m $(PKGS)

.PHONY: compat
compat: build ## real clients against the real binary; RUN=Kcat picks one; a client that cannot be had is skipped aloud
	@cd tools/compat && out=$$(timeout 180 $(GO) list -deps -test ./... 2>&1 >/dev/null) || { echo "$$out"; \
	  if grep -qE 'dial tcp|no such host|timeout|connection refused|proxyconnect' <<<"$$out"; then \
	    echo "SKIPPED: no real clients: their Go modules cannot be had"; exit 0; fi; exit 1; }; \
	MILLRACE_BIN=$(CURDIR)/$(BIN) $(GO) test -v -count=1 -timeout 30m -run '$(RUN)' ./... | grep -vE '^=== |^ +--- PASS'

.PHONY: authorizer
authorizer: ## a million decisions of Kafka's own authorizer are those of broker/acl; N=50000 SEED=2 are others
	@$(GO) run ./tools/kafkatests -decisions $(or $(N),1000000) -seed $(or $(SEED),1)

.PHONY: kafka-tests
kafka-tests: build ## Apache Kafka's own integration tests; SUITE=tools CLASS=Topic picks some, SHORT=1 one of each class, UPDATE=1 records
	@$(GO) run ./tools/kafkatests -bin $(BIN) -suite '$(or $(SUITE),.)' -class '$(or $(CLASS),.)' $(if $(SHORT),-short) $(if $(UPDATE),-update) $(ARGS)

.PHONY: check
check: lint test ## lint and test

.PHONY: race
race: ## all Go tests under the race detector
	CGO_ENABLED=1 $(GO) test -race -short -timeout 30m $(PKGS)

.PHONY: vet
vet:
	$(STATIC) $(GO) vet $(PKGS)

# The packages with files that only other build tags show.
OTHER_TAGS := ./engine/disk/uring ./raft/disabledrules ./broker/replica/disabledrules ./engine/producer/disabledrules ./broker/coordinator/disabledrules ./broker/group/disabledrules ./broker/share/disabledrules ./broker/sim

.PHONY: lint
lint: vet ## format, vet and staticcheck of all Go code, tests included; shellcheck where it is installed
	@unformatted=$$($(TOOL) gofumpt -l .); if [ -n "$$unformatted" ]; then echo "not formatted (make fmt):"; echo "$$unformatted"; exit 1; fi
	$(STATIC) $(TOOL) staticcheck $(PKGS)
	$(STATIC) $(TOOL) staticcheck -tags broken $(OTHER_TAGS) # without io_uring, and with what make controls takes out
	@cd tools/compat && if $(GO) list -deps -test ./... >/dev/null 2>&1; then \
	  $(GO) vet ./... && $(GO) tool -modfile=../dev/tools.mod staticcheck ./...; \
	  else echo "SKIPPED: tools/compat: its Go modules cannot be had"; fi
	@if command -v shellcheck >/dev/null; then shellcheck .ci/run $$(git ls-files '*.sh'); else echo "SKIPPED: shellcheck is not installed"; fi

.PHONY: fmt
fmt: ## format the tree
	$(TOOL) gofumpt -w .

.PHONY: fuzz
fuzz: ## every fuzz test for TIME each
	@for pkg in $$($(GO) list ./...); do \
	  for f in $$($(TEST) -list '^Fuzz' $$pkg | grep '^Fuzz'); do \
	    echo "== $$pkg $$f"; $(TEST) -run '^$$' -fuzz "^$$f$$" -fuzztime $(TIME) $$pkg || exit 1; \
	  done; done

.PHONY: controls
controls: ## builds without one rule of replication or authorization each: the tests must notice all of them
	$(TEST) -tags broken -count=1 -timeout 30m -run NoticesEveryMissingRule ./broker ./broker/group ./broker/sim

.PHONY: sim
sim: ## whole clusters in one process, and the simulated disk under the engine and the metadata log, SEEDS seeds
	$(TEST) -count=1 -timeout 12h -run 'TestClusters' ./broker/sim -sim.seeds=$(SEEDS)
	$(TEST) -count=1 -timeout 12h -run 'Crash|Simulation' ./engine -sim.seeds=$(SEEDS)
	MILLRACE_SIM_SEEDS=$(SEEDS) $(TEST) -count=1 -timeout 12h -run 'Sim|Crash' ./raft/...

.PHONY: chaos
chaos: build ## kill -9 under load with a ledger, for DURATION; ARGS=-power cuts the power of a disk instead (root)
	$(GO) run ./tools/chaos -crash -rate 1000 -bin $(BIN) -duration $(DURATION) $(ARGS)

.PHONY: chaos-cluster
chaos-cluster: build ## three nodes taken apart under load for DURATION, then judged; ARGS="-network -disks" cuts wires and power, too (root)
	-cd tools/compat && CGO_ENABLED=1 $(GO) build -o $(CURDIR)/bin/rdkafkaload ./rdkafkaload # clients on librdkafka, where it can be had
	$(GO) run ./tools/chaos -bin $(BIN) -duration $(DURATION) $(ARGS)

.PHONY: bench
bench: build ## a broker on a temporary directory and the load of record against it
	tools/dev/bench.sh $(BIN) $(ARGS)

.PHONY: perf
perf: ## the profile of record: machine, limits, workloads (25 minutes; ARGS=--quick: 3)
	perf/run.sh $(ARGS)

# The rows of the gate: requests of one record, and batches, with both ways to acknowledge and the null brokers.
GATE_ROWS := W1-raw,W2,W3-64K,W4-keyed

.PHONY: perf-gate
perf-gate: ## counts and ratios of a short profile against the recorded ones; UPDATE=1 records
	perf/run.sh --quick --rows $(GATE_ROWS) --rounds 3 --out perf/out/gate $(ARGS)
	$(GO) run ./perf/suite gate --result perf/out/gate/result.json $(if $(UPDATE),--update)

.PHONY: docs
docs: ## regenerate what is made from code
	$(GO) run ./tools/millrace config reference > docs/reference/settings.md
	MILLRACE_UPDATE=1 $(TEST) -count=1 -run 'AreDocumented' ./broker ./tools/millrace
