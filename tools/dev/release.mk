# The steps of make nightly and make release-check. The Makefile includes this file after ci.mk.

.PHONY: ordinary-days arm64-build dist-test servers-test chart-test kube-test incidents authorizer slow-clients migration upgrade-test
.PHONY: model idempotence damage-test sim nightly-seeds nightly-fuzz grids fuzz chaos-clients chaos chaos-cluster chaos-damage
.PHONY: chaos-bulk chaos-slow many-cores-full vm-test vm-full race-full kafka-tests kafka-full effects vuln

##@ Steps of a release

RELEASE_STEPS := perf-gate ordinary-days dist arm64-build dist-test servers-test chart-test kube-test incidents authorizer slow-clients migration upgrade-test idempotence damage-test model sim nightly chaos chaos-cluster chaos-damage chaos-bulk chaos-slow many-cores-full vm-full race-full kafka-full
# A step that has passed at this commit runs again only if one of these differs.
RELEASE_KNOBS := PKGS RUN ARGS DURATION ARCHS N SEED SEEDS TIMES SUITE CLASS SHORT GATE_ROWS UPDATE TEST_SEED

ordinary-days: ## Compare speed with the previous release on slow and fast disks, over a long link and during restarts. This needs root.
	perf/days.sh $(ARGS)

arm64-build:
	$(STATIC) GOARCH=arm64 $(GO) build -o /dev/null ./tools/millrace

dist-test: build ## Install, upgrade and remove the deb on this machine. This needs root.
	@$(STATIC) tools/dist/test.sh $(BIN) $(VERSION)

servers-test: dist ## Follow docs/servers.md and the recipes for restores with the deb, on three servers in namespaces. This needs root.
	TEST_SERVERS=$(CURDIR)/dist/millrace_$(VERSION)_$$($(GO) env GOARCH).deb $(TEST) -count=1 -v -timeout 30m ./tools/test/servers

chart-test: build ## Render the Helm chart and run its pods as processes, with rolling updates under load.
	@# The chart is outside of the module, so that a result of the cache could be old.
	cd tools/dist && $(TEST) -count=1 -timeout 15m -run '$(RUN)' . -binary $(CURDIR)/$(BIN) $(ARGS)

kube-test: dist ## Test the image and the chart on a real Kubernetes, in namespaces of its own. This needs root. RUN="typo grow" selects.
	@RUN='$(RUN)' tools/test/kubetest/run.sh

incidents: build ## Cause incidents on real nodes, and check the alerts of a real Prometheus. This needs root. RUN selects.
	TEST_INCIDENTS=$(CURDIR)/$(BIN) $(TEST) -count=1 -v -parallel 3 -timeout 20m -run '$(RUN)' ./tools/monitoring/incidents

authorizer: ## Compare a million ACL decisions with those of Apache Kafka's authorizer. N and SEED select others.
	@$(RUNGO) ./tools/test/kafkatests -decisions $(or $(N),1000000) -seed $(or $(SEED),1)

slow-clients: build
	$(call clients,$(STATIC),.,-run '$(SLOW_CLIENTS)',$(MEMORY))

migration: build ## Move records, clients and applications in from real Apache Kafka brokers. RUN=Applications/Flink selects.
	$(call clients,$(STATIC) TEST_MIGRATION=1,.,-run '^TestMigrat.*$(RUN)',$(MEMORY))

upgrade-test: build ## Upgrade a loaded cluster of the previous release node by node, go back after a crash, and finalize. RUN selects.
	@tools/dev/previous-release.sh >/dev/null && tools/dev/previous-release.sh older >/dev/null
	$(call clients,$(STATIC) TEST_PREVIOUS_RELEASE=$$($(CURDIR)/tools/dev/previous-release.sh) TEST_OLDER_RELEASE=$$($(CURDIR)/tools/dev/previous-release.sh older),.,-run '^TestUpgrade.*$(RUN)')

idempotence: DURATION = 20m
idempotence: build ## Restart and pause three nodes for 20 minutes, or DURATION. Producers of four libraries must store each record once.
	$(STATIC) $(GO) build -o bin/chaos ./tools/test/chaos
	cd tools/test/compat && $(STATIC) $(GO) build -o $(CURDIR)/bin/ ./saramaload && CGO_ENABLED=1 $(GO) build -o $(CURDIR)/bin/ ./rdkafkaload
	$(call clients,$(STATIC) TEST_IDEMPOTENCE='-duration $(DURATION) -partitions 3 -message-size 100 $(ARGS)',.,-timeout 0 -run '^TestIdempotentProducers')

damage-test: build ## Damage every kind of file of real brokers, and print what each fault costs. RUN selects trials. EIO needs root.
	$(DAMAGE) -parallel 8 -run 'Matrix/($(RUN))' $(ARGS)

model: ## Explore the large instances of the model of a partition's recovery.
	$(TEST) -count=1 -timeout 4h -v ./broker/cluster/recovery/model -model.large

# These two simulations have one goroutine and thousands of seeds, all of which long-tests runs.
MANY_SEEDS := ^(TestClusters|TestCrashesLoseNothingAcknowledged)$$

# These packages have tests that run a range of seeds. The one of raft/logdb takes its number from a variable.
SEEDED = $(filter-out ./raft/logdb,$(sort $(patsubst %/,%,$(dir $(shell grep -rlE --include='*_test.go' 'testseed\.(Range|List|AfterShort|WithFixed)' ./broker ./engine ./netpoll ./raft)))))

sim: export TEST_SEED ?= $(strip $(shell od -An -N4 -tu4 /dev/urandom))+
sim: ## Run new seeds of every simulation: SEEDS of the cluster and the disks, and TIMES as many as CI runs of each other scenario.
	@failed=0; echo "To repeat this run: make sim TEST_SEED=$$TEST_SEED SEEDS=$(SEEDS) TIMES=$(TIMES)"; \
	  $(TEST) -count=1 -timeout 12h -run '$(MANY_SEEDS)' ./broker/sim ./engine -sim.seeds=$(SEEDS) || failed=1; \
	  MILLRACE_SIM_SEEDS=$(SEEDS) $(TEST) -count=1 -timeout 12h ./raft/logdb || failed=1; \
	  $(APART) '$(SEEDED)' env TEST_SEED_TIMES=$(TIMES) $(TEST) -count=1 -timeout 12h -skip '$(MANY_SEEDS)' || failed=1; \
	  exit $$failed

nightly-seeds nightly-fuzz:
	@MAKE="$(MAKE)" tools/dev/nightly.sh $(@:nightly-%=%) '$(DURATION)'

grids:
	@tools/dev/grids.sh env $(TEST) -count=1 -timeout 2h ./broker/replica/admission

# By default Go minimizes each new input for up to a minute, which would use up a short TIME.
fuzz: ## Run every fuzz test for TIME.
	@dirs=$$($(GO) list -f '{{.Dir}}' $(PKGS)) && tools/dev/fuzz.sh "$$dirs" env $(TEST) -fuzztime $(TIME) -fuzzminimizetime 100x

chaos-clients:
	@cd tools/test/compat && CGO_ENABLED=1 $(GO) build -o $(CURDIR)/bin/rdkafkaload ./rdkafkaload || echo "SKIPPED: the load on librdkafka cannot be built"

chaos: build chaos-clients ## Kill a broker under load for DURATION and check every record. ARGS=-power cuts the power instead (root).
	$(RUNGO) ./tools/test/chaos -crash -rate 1000 -bin $(BIN) -duration $(DURATION) $(ARGS)

chaos-cluster: build chaos-clients ## Inject faults into three nodes under load for DURATION. ARGS="-network -disks" adds network and disk faults (root).
	$(RUNGO) ./tools/test/chaos -bin $(BIN) -duration $(DURATION) $(ARGS)

chaos-damage:
	@$(MAKE) --no-print-directory chaos-cluster ARGS=-damage

chaos-bulk:
	@$(MAKE) --no-print-directory chaos-cluster ARGS=-bulk

chaos-slow:
	@$(MAKE) --no-print-directory chaos-cluster ARGS="-slow -nodes 5 -racks"

many-cores-full:
	@$(MAKE) --no-print-directory many-cores FULL=1

vm-test: build ## Run the broker on Debian's kernels under QEMU. FULL=1 adds arm64, systemd, RAID and power cuts (root). RUN selects.
	@$(RUNGO) ./tools/test/vmtest -bin $(BIN) -run '$(RUN)' $(if $(FULL),-full) $(ARGS)

vm-full:
	@$(MAKE) --no-print-directory vm-test FULL=1

# A simulated cluster runs one goroutine at a time, so its other scenarios get one seed each.
race-full: build
	@others=$$($(GO) list $(PKGS) | sed '\|/broker/sim$$|d' | xargs) || exit 1; \
	  [ -z "$$others" ] || $(APART) "$$others" env MILLRACE_BIN=$(CURDIR)/$(BIN) $(RACE) -count=1 -timeout 4h -skip '$(MANY_SEEDS)'
	TEST_SEED=1 $(RACE) -count=1 -timeout 1h -skip '$(MANY_SEEDS)' ./broker/sim
	$(RACE) -count=1 -timeout 1h -run '$(MANY_SEEDS)' ./broker/sim ./engine -sim.seeds=12

kafka-tests: build ## Run Apache Kafka's own integration tests. SUITE, CLASS and SHORT=1 select some, and UPDATE=1 records the results.
	@$(MEMORY) env $(RUNGO) ./tools/test/kafkatests -bin $(BIN) -suite '$(or $(SUITE),.)' -class '$(or $(CLASS),.)' $(if $(SHORT),-short) $(if $(UPDATE),-update) $(ARGS)

kafka-full:
	@$(MAKE) --no-print-directory kafka-tests ARGS="-jobs 8"

effects: ## Record what 200 seeds of two simulations do in bin/effects, or compare with that record. A refactoring must not change it.
	@TEST_EFFECTS=$(CURDIR)/bin/effects $(TEST) -count=1 -v -run '^Test(Simulation|Cluster)Effects$$' $(if $(filter ./...,$(PKGS)),./engine ./broker/sim,$(PKGS))

vuln: ## Look up the code that the binary can reach in Go's vulnerability database. This needs the internet.
	$(STATIC) $(GO) tool -modfile=tools/dev/vuln.mod govulncheck $(ARGS) ./tools/millrace
