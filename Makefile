# make help lists the targets.

GO          ?= go
# Replaces the number in cmd/redoubt/version.go, for those who package a build of their own.
VERSION     ?=
# The same source gives the same binary: no paths, no C.
# Tests and linters use the same flags, so that all share one build cache. No target keeps debug information.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# Only tests use go-redis, which takes twice as long to compile with inlining.
export GOFLAGS += -gcflags=github.com/redis/go-redis/...=-l
export CGO_ENABLED := 0
MAKEFLAGS   += --no-print-directory
BUILD_FLAGS := -ldflags '-s -w$(if $(VERSION), -X main.version=$(VERSION))'
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.10.0

FUZZTIME    ?= 2s
# Limits of one run of go test: far above what it takes, so that a hang ends with all stacks.
TEST_LIMIT  ?= 30m

# Tests of whole processes beside a real redis-server, and all other packages.
INTEGRATION := ./integration/...
KUBERNETES  := ./integration/kubernetes
UNIT         = $(shell $(GO) list ./... | grep -v '/integration')

# The references for commands newer than Redis 7.0.
NEWER_SERVERS = REDOUBT_ORACLE="$$(scripts/newer-servers.sh)"
# A real S3 server for the client of the archive.
S3_SERVER = REDOUBT_MINIO="$$(scripts/s3-server.sh)"

.DEFAULT_GOAL := build
.PHONY: help go-version build install run test test-full test-quick test-deps lint lint-clienttest fmt-check vet staticcheck unit fuzz fuzz-short sim flips integration chaos bench bench-quick bench-go clean

EVERYDAY := build run install test check test-full rewrite clean
help: ## list the targets
	@describe() { sed -E 's/^([a-z-]+):.*## */\1	/' | expand -t 19; }; \
	for target in $(EVERYDAY); do grep -hE "^$$target:.*##" $(MAKEFILE_LIST); done | describe; \
	echo; grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | grep -v $(EVERYDAY:%=-e '^%:') | describe

# Go before 1.21 can't read go.mod, and says that badly.
go-version:
	@$(GO) mod edit -json >/dev/null 2>&1 || { \
	echo "Redoubt needs Go $$(sed -n 's/^go //p' go.mod) or later (https://go.dev/dl); this is: $$($(GO) version 2>&1)" >&2; exit 1; }

build: go-version ## bin/redoubt
	$(LAZY_GC) $(GO) build $(BUILD_FLAGS) -o bin/redoubt ./cmd/redoubt

PREFIX ?= /usr/local
install: build ## redoubt into PREFIX/bin (/usr/local/bin)
	install -D -m 755 bin/redoubt $(DESTDIR)$(PREFIX)/bin/redoubt

run: build ## build, and run three nodes on this machine (ports 6379 to 6381, data in ./data)
	bin/redoubt dev

# make test needs only Go, git and make. make check is the gate for each change, with every test of behaviour. test-full makes more
# histories and random programs of the same kinds, fuzzes, runs Redis's own tests and those of the harness itself: for nights and releases.
SHORT := -short
# Tests that this machine does not allow write their names here (internal/testkit/testenv).
test check-rest test-full: export REDOUBT_SKIPPED := $(shell mktemp -u)
PASSED = touch "$$REDOUBT_SKIPPED"; echo "make $@: all passed;" $$(sort -u "$$REDOUBT_SKIPPED" | wc -l) \
	"skipped for want of root, namespaces or tools" $$(sort -u "$$REDOUBT_SKIPPED"); rm "$$REDOUBT_SKIPPED"

# The tests of ./integration that make test runs. They may start no program but Redoubt.
CORE := ScriptsOnRedoubt|FailoverUnderLoad|MajorityKilled|AllKilled|PausedLeader|HandOverUnderLoad|StandalonePortFailover|PubSubFailover
CORE := ^Test($(CORE)|GrowAndShrink|RestartFromSnapshots|WaitsAtATransfer|OldFormats)$$

test: go-version ## unit tests, short simulations and failovers of real processes; needs only Go, git and make
	@$(MAKE) compile
	@$(MAKE) -j2 unit-state unit-servers
	@$(MAKE) integration-core
	@$(PASSED)
	@echo "make check adds the race detector, the linters, real Redis, real clients, the browser, and more simulations and tests of real processes"

.PHONY: check check-rest check-processes check-race check-lint
check: test ## make test and all else that CI runs; installs what that needs
	@$(MAKE) check-rest

check-rest: fmt-check ## what make check adds to make test: check-processes, check-race and check-lint
	@$(MAKE) -j2 test-deps compile
	@$(MAKE) -j2 check-processes compile-race-when-idle
	@$(MAKE) -j2 check-race lint-when-idle
	@$(PASSED)

check-lint: test-deps lint apidiff deploy-check

# Installing packages and running tests leave cores idle. The compiler and the linters use them, at the lowest priority
# so that they do not delay tests. The test stages never overlap.
.PHONY: compile compile-race compile-race-when-idle lint-when-idle
compile:
	$(LAZY_GC) $(GO) list -export -test ./... >/dev/null

compile-race:
	$(LAZY_GC) CGO_ENABLED=1 $(GO) list $(RACE) -export -test $(RACED_PACKAGES) $(PARTLY_RACED) >/dev/null

compile-race-when-idle:
	@nice -n 19 $(MAKE) compile-race

lint-when-idle:
	@nice -n 19 $(MAKE) check-lint

test-full: SHORT :=
# Alone, test-kubernetes fails if it can run nothing. Here its tests are counted among the skipped ones.
test-full: KUBERNETES_FLAGS := -may-skip
test-full: test-deps lint lint-clienttest cross apidiff deploy-check unit fuzz-short integration applications conformance-quick test-kubernetes ## make check, the long way
	@$(PASSED)

test-quick: fmt-check vet ## formatting, vet and the short unit tests, without the race detector
	$(GO) test -short -timeout $(TEST_LIMIT) $(UNIT)

test-deps: ## install what the tests need beside Go, or say what is missing
	scripts/test-deps.sh $(if $(SHORT),,--applications)

lint: fmt-check vet staticcheck ## formatting, vet and staticcheck

fmt-check:
	@files=$$(gofmt -l $$(git ls-files --cached --others --exclude-standard '*.go' 2>/dev/null || find . -name '*.go')); \
	if [ -n "$$files" ]; then echo "gofmt is needed for:" $$files >&2; exit 1; fi

# The programs that use Go libraries of Redis's are a module of their own.
CLIENTTEST := integration/clienttest/go

# Collecting garbage less often makes the toolchain and the state machine's tests faster. Tests of servers must not
# inherit the setting, because it turns off their own tuning.
LAZY_GC   := GOGC=400
NORMAL_GC := -exec 'env -u GOGC'

vet:
	$(LAZY_GC) $(GO) vet ./...

.PHONY: cross
cross: ## build and vet for macOS
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/redoubt
	GOOS=darwin GOARCH=arm64 $(LAZY_GC) $(GO) vet $(UNIT)

.PHONY: apidiff
apidiff: ## check that Go programs written for earlier releases still compile
	scripts/apidiff.sh $(if $(SHORT),,0.6.0 0.5.0 0.4.0 0.3.0 0.2.0)

staticcheck:
	$(LAZY_GC) $(GO) run $(STATICCHECK) ./...

# It needs the network, and its answer changes without a commit. So it is no part of make check.
VULNCHECK_FLAGS ?=
.PHONY: vulncheck
vulncheck: ## known vulnerabilities in the code that the program calls
	$(GO) run $(GOVULNCHECK) $(VULNCHECK_FLAGS) ./cmd/redoubt

lint-clienttest:
	$(GO) vet -tags man ./cmd/redoubt
	$(GO) vet -tags kubernetes $(KUBERNETES) && $(GO) run $(STATICCHECK) -tags kubernetes $(KUBERNETES)
	cd $(CLIENTTEST) && $(GO) vet -tags rueidis ./... && $(GO) run $(STATICCHECK) -tags rueidis ./...

# The race detector makes tests six times as slow, so make check uses it where goroutines meet. The state machine has none, and the
# simulations of package cluster cover the same paths many times over. The tests of the command line start hundreds of processes.
# Of these three, only the RACED tests get the detector.
RACED  := TestViewsRunScriptsBesideEachOther|TestSnapshotDoesNotBlockWrites|TestChaos|TestClose|TestTransfer|TestWaiters|TestNothingPasses
RACED  := $(RACED)|TestRelay|TestSlowLeaderDisk|TestPendingWrite|TestInstallSnapshot|TestDistant|TestEviction|TestConsistencyCheck
RACED  := $(RACED)|TestSlotExportRunsBesideWrites|TestIndexIsBuiltBesideWrites|TestDev
PARTLY_RACED := ./fsm ./cluster ./cmd/redoubt
PLAIN  := ./fsm/... ./cluster ./cluster/shard ./internal/archtest ./internal/testkit/cmddocs ./internal/base/sockio
PLAIN  += ./internal/testkit/nodesim ./resp/internal/commands/... ./internal/tools/clusteradmin ./internal/testkit/apidiff
RACED_PACKAGES = $(filter-out $(shell $(GO) list $(PLAIN) ./cmd/redoubt),$(UNIT)) ./fsm/store
# Without inlining, these builds take a quarter less time. The detector's own cost hides what the tests lose.
RACE   := -race -gcflags='all=-l -dwarf=false'
GO_TEST = $(LAZY_GC) $(GO) test $(SHORT) -vet=off -timeout $(TEST_LIMIT)
GO_RACE = CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GO_TEST) $(NORMAL_GC) $(RACE)
# These also run with the poller of the platforms other than Linux.
PORTABLE := TestBlockedClient|TestCloseWithBlocked|TestWaitClientGone|TestPutBackOfServed|TestPushWaits|TestWaitOutlasts
unit: ## unit tests with the race detector, fuzz seeds and simulated clusters among them
	$(GO_TEST) $(PLAIN)
	@$(MAKE) unit-race SHORT=$(SHORT)

# make test runs these two side by side, because the first computes while the second mostly waits. It leaves the many
# scenarios of REGRESSIONS to make check.
REGRESSIONS := ^TestFaultsFound$$
.PHONY: unit-state unit-servers unit-race
unit-state:
	$(GO_TEST) -skip '$(REGRESSIONS)' $(PLAIN)

unit-servers:
	@$(GO_TEST) $(NORMAL_GC) $(filter-out ./fsm/store,$(RACED_PACKAGES))

check-race: test-deps
	$(GO_TEST) -run '$(REGRESSIONS)' ./internal/testkit/nodesim
	@$(MAKE) unit-race

unit-race:
	$(GO_TEST) $(NORMAL_GC) -tags portable -run '$(PORTABLE)' ./resp
	$(if $(SHORT),,$(S3_SERVER)) $(GO_RACE) $(RACED_PACKAGES)
	$(GO_RACE) -run '$(RACED)' $(PARTLY_RACED)
	$(if $(SHORT),,$(GO_RACE) -skip '$(RACED)|TestHarness|TestWorkaround|TestStuck' ./cluster ./cmd/redoubt)
	$(if $(SHORT),,$(GO_RACE) -short ./cluster/shard ./resp/internal/commands/... ./internal/tools/clusteradmin)

# The levels come first, because they are compiled into the rest.
.PHONY: rewrite
rewrite: test-deps ## regenerate the methods of fsm's handles, the levels of commands, the reference pages, the replies in the scripts and the unreleased level's recording
	$(GO) generate ./fsm
	$(GO) test -vet=off ./fsm -run TestCommandLevelsAreFresh -rewrite
	$(GO) test -vet=off ./internal/testkit/cmddocs ./internal/base/config ./internal/node/metrics -rewrite
	$(GO) test -vet=off ./fsm ./internal/httpapi ./internal/tools/proxy/relay -run ArePinned -pin
	$(GO) test -vet=off ./cmd/redoubt -run 'TestCopiesOfTheVersion|TestPageIsFresh' -rewrite
	$(NEWER_SERVERS) $(GO) test -vet=off ./integration -run 'TestScriptsOn(Redis|NewerServer)' -rewrite
	$(GO) test -vet=off ./fsm -run TestRecordedLog -rewrite

fuzz: ## every fuzz target for FUZZTIME
	scripts/fuzz.sh $(FUZZTIME)

fuzz-short: ## the parser's, entries', calls' and snapshots' targets for FUZZTIME; the seeds of all run as unit tests
	scripts/fuzz.sh $(FUZZTIME) ./resp ./resp/wire ./fsm ./fsm/engine ./fsm/rdb ./fsm/redisimport ./transport ./internal/base/mux

# These run on all cores, under a scheduler that follows the seed (docs/adr/0009). How long they take stands in
# docs/internals/TESTING.md. Each failure prints the command that repeats it.
SIM_SEEDS   ?= 200
SIM_MINUTES ?= 10
SIM_LIMIT   ?= 6h
SIM_SHARD_ROUNDS ?= 10
SIM_PERCENT ?= 100
SOAK = $(GO) run ./internal/testkit/soak -go '$(GO)' -sim-minutes $(SIM_MINUTES) -percent $(SIM_PERCENT) -sequences $(SIM_SEEDS)
SIM_RUN = $(SOAK) -limit $(SIM_LIMIT) -rounds
.PHONY: sim-one sim-shards sim-nodes sim-moves sim-race replay
sim: sim-one sim-shards sim-nodes ## simulated clusters under virtual time: one shard, several, and whole nodes

sim-one: ## one shard: SIM_SEEDS new seeds of SIM_MINUTES each
	$(SIM_RUN) $(SIM_SEEDS) rounds $@
	$(GO) test -vet=off -count=1 -timeout $(SIM_LIMIT) -run '^Test(Workaround|Stuck)' ./cluster

sim-shards: ## several shards: SIM_SHARD_ROUNDS rounds of all scenarios, with new seeds
	$(SIM_RUN) $(SIM_SHARD_ROUNDS) rounds $@

sim-nodes: ## whole nodes and their operator: SIM_PERCENT of all kills and pairs of moves, and SIM_SEEDS sequences
	$(SIM_RUN) 1 rounds $@

sim-moves: ## one shard and a cache whose items lie in segments and keep moving: SIM_SEEDS new seeds of a minute each
	$(SIM_RUN) $(SIM_SEEDS) rounds $@

# The seeded scheduler never switches between two atomic operations, and has no race detector.
sim-race: ## a seed of one shard and of several under Go's own scheduler, with the race detector
	REDOUBT_SIM_SEED=$(or $(SEED),$$$$) $(GO_RACE) -short=false -count=1 -v -run '^Test(Chaos|SimChaos)$$' ./cluster ./cluster/shard

replay: SIM_MINUTES = 0.5
replay: ## one simulation with its logs, the same each time: SEED=7, or what a failure has printed
	@$(SOAK) -limit $(SIM_LIMIT) -sim '$(SIM)' -test "$$TEST" -seed $(or $(SEED),1) -scenario '$(SCENARIO)' replay

# The packages whose decisions keep writes safe. For instance: make mutate MUTATED=./cluster/internal/former RUN=CheckHeld
MUTATED ?= $(addprefix ./cluster/internal/,former membership election rollback readindex) ./internal/node/join
.PHONY: mutate
mutate: ## one-line faults in the MUTATED packages, each of which their short tests must notice
	$(GO) run ./internal/testkit/mutate -run '$(RUN)' $(MUTATED)

FLIPS ?= 1000
flips: ## FLIPS random bit flips in every kind of file of a data directory, and its last record cut at every byte
	REDOUBT_FLIPS=$(FLIPS) $(GO) test -count=1 -v -timeout $(TEST_LIMIT) -run 'BitFlips|Torn' ./cluster/storage

.PHONY: under-test integration-core
under-test:
	$(LAZY_GC) $(GO) build -ldflags=-w -o bin/redoubt-under-test ./cmd/redoubt

PROCESS_TEST = REDOUBT_BIN="$(CURDIR)/bin/redoubt-under-test" $(GO_TEST) $(NORMAL_GC) -count=1 -parallel $(if $(SHORT),10,6)
integration: test-deps under-test ## whole clusters of real processes, the command line, and the comparison with redis-server
	$(if $(SHORT),,$(NEWER_SERVERS)) $(PROCESS_TEST) $(INTEGRATION) $(if $(SHORT),./cmd/redoubt)

# These two are the short run of make integration, in two parts.
integration-core: under-test
	$(PROCESS_TEST) -run '$(CORE)' ./integration

check-processes: test-deps under-test
	$(PROCESS_TEST) -skip '$(CORE)' $(INTEGRATION) ./cmd/redoubt

# For instance: make applications APPS_FLAGS="-v -systems lan -faults frozen-leader -apps go-redis". "-h" tells all.
APPS_FLAGS ?=
.PHONY: applications
applications: SHORT :=
applications: test-deps under-test ## real job queues and clients behind HAProxy through all faults, beside one Redis, and then bad-day; about 10 minutes
	$(NEWER_SERVERS) REDOUBT_BIN="$${REDOUBT_BIN:-$(CURDIR)/bin/redoubt-under-test}" $(GO) run ./integration/apps $(APPS_FLAGS)
	$(if $(APPS_FLAGS),,$(BAD_DAY))

# For instance: make bad-day BAD_DAY_FLAGS="-jobs 1000000 -remedies bullmq". "-h" tells all.
BAD_DAY_FLAGS ?=
BAD_DAY = $(NEWER_SERVERS) REDOUBT_BIN="$${REDOUBT_BIN:-$(CURDIR)/bin/redoubt-under-test}" $(GO) run ./integration/apps/badday $(BAD_DAY_FLAGS)
.PHONY: bad-day
bad-day: SHORT :=
bad-day: test-deps under-test ## job queues must recover from a backlog and a full memory as they do on Redis
	$(BAD_DAY)

# For instance: make test-kubernetes RUN=TestScale
RUN ?= .
.PHONY: test-kubernetes
test-kubernetes: under-test ## the Helm chart on a real control plane from conda-forge; needs root
	tools=$$(scripts/kubernetes-tools.sh) && REDOUBT_KUBERNETES="$$tools" REDOUBT_BIN="$(CURDIR)/bin/redoubt-under-test" \
	$(GO) test -tags kubernetes -vet=off -count=1 -v -parallel 4 -timeout $(TEST_LIMIT) -run '$(RUN)' $(KUBERNETES) $(KUBERNETES_FLAGS)

# For instance: make conformance CONFORMANCE_FLAGS="-quick -floor 90 -o report.md", or CONFORMANCE_FLAGS="unit/type/string".
CONFORMANCE_FLAGS ?=
.PHONY: conformance conformance-quick
conformance: test-deps ## Redis's own test suite against three nodes, beside what passes on redis-server
	$(GO) run ./integration/conformance $(CONFORMANCE_FLAGS)

# Below so many percent of Redis's checks the run fails. What fails today stands in docs/reference/CONFORMANCE.md.
CONFORMANCE_FLOOR ?= 96
conformance-quick: test-deps ## the files of Redis's test suite that take seconds
	$(GO) run ./integration/conformance -quick -floor $(CONFORMANCE_FLOOR)

CHAOS_MINUTES ?= 10
# For instance: make chaos CHAOS_MINUTES=1 CHAOS_FLAGS="-nodes 5 -faults power-cut,mixed". "-h" tells all.
CHAOS_FLAGS   ?=
chaos: ## faults and checked workloads on real processes for CHAOS_MINUTES; with namespaces as root
	$(GO) run ./integration/chaos -minutes $(CHAOS_MINUTES) $(CHAOS_FLAGS)

# With this tag every item moves after every entry (docs/adr/0063). The race detector also turns on checkptr.
MOVING := -tags moveitems -race
# These have one goroutine, and get only checkptr. The detector would make each take minutes, or add to the bytes that it counts.
UNRACED := TestCommandsKeepNoSegmentAlive|TestNoCommandReachesHiddenKeys|TestLongAuxFieldsRoundTrip
UNRACED := $(UNRACED)|TestEveryCommandKeepsToTheBudget|TestMachineRefusesOnlyWhatCannotFit|TestFeedRenameAllocatesLittle
.PHONY: test-moves
test-moves: ## the state machine's tests, the simulation and chaos while items keep moving, with the race detector
	$(GO_TEST) -tags moveitems -gcflags='./fsm/...=-d=checkptr' -run '$(UNRACED)' ./fsm
	CGO_ENABLED=1 $(GO_TEST) $(MOVING) -skip '$(UNRACED)' ./fsm ./fsm/store ./cluster ./cluster/shard
	CGO_ENABLED=1 $(GO) build $(MOVING) -o bin/redoubt-moving ./cmd/redoubt
	GORACE=halt_on_error=1 $(GO) run ./integration/chaos -binary "$(CURDIR)/bin/redoubt-moving" -memory 0 -rate 100 \
	-minutes $(CHAOS_MINUTES) $(CHAOS_FLAGS)

CHAOS_SHARDS        ?= 3
CHAOS_OPERATOR_RUNS ?= 3
.PHONY: chaos-shards chaos-operator soak
chaos-shards: ## the same with CHAOS_SHARDS shards, between which slots keep moving
	$(GO) run ./integration/chaos -minutes $(CHAOS_MINUTES) -shards $(CHAOS_SHARDS) -rate 50 $(CHAOS_FLAGS)

chaos-operator: ## CHAOS_OPERATOR_RUNS runs with only an operator's moves and kills
	status=0; for run in $$(seq $(CHAOS_OPERATOR_RUNS)); do \
	$(GO) run ./integration/chaos -minutes $(CHAOS_MINUTES) -faults operator -rate 100 $(CHAOS_FLAGS) || status=1; done; exit $$status

# A proof is a target that prints a summary line; see scripts/soak.sh. For instance: make soak PROOFS="sim-one chaos" SIM_SEEDS=20
PROOFS += sim-one
PROOFS += sim-shards
PROOFS += sim-nodes
PROOFS += sim-moves
PROOFS += sim-race
PROOFS += chaos
PROOFS += chaos-shards
PROOFS += chaos-operator
PROOFS += test-moves
# Pieces keep their results here. PART=2/4 takes the second quarter of the runs, for pieces side by side.
SOAK_DIR ?= .cache/soak
PART     ?= 1/1
soak: ## the long proofs: with MINUTES=20 a piece that goes on where the last one ended, and without it all, for many hours
ifdef MINUTES
	$(SOAK) -dir '$(SOAK_DIR)' -part $(PART) -minutes $(MINUTES) piece $(PROOFS)
else
	MAKE='$(MAKE)' scripts/soak.sh $(PROOFS)
endif

BENCHFLAGS ?=
.PHONY: bench-deps bench-others bench-growth bench-compare bench-test
bench: ## redoubt beside Redis and etcd, about 15 minutes; needs redis-server 7.0; BENCHFLAGS="-o bench.md"
	$(GO) run ./integration/bench $(BENCHFLAGS)

bench-quick: ## the same in about 3 minutes
	$(GO) run ./integration/bench -quick $(BENCHFLAGS)

bench-deps: ## install what only the benchmarks need: etcd, Valkey, BullMQ and Sidekiq
	integration/bench/deps.sh

bench-others: ## redis-benchmark's default set, large collections, much data, latency under a snapshot and over distance, idle nodes, memory and failover, about 50 minutes
	for mode in commands collections big snapshot distance idle memory failover; do $(GO) run ./integration/bench -mode $$mode $(BENCHFLAGS) || exit 1; done

.PHONY: bench-data-sets
bench-data-sets: ## latency, memory and the restart after a crash with four kinds of data at two sizes; hours, and 20 GiB
	$(GO) run ./integration/bench -mode data-sets $(BENCHFLAGS)

BENCH_SETS := $(GO) run ./integration/bench -mode commands -run '^[SG]ET$$'
bench-growth: ## cost of SET and GET by nodes, values, connections and keys, about 15 minutes
	for nodes in 3 5 7; do $(BENCH_SETS) -nodes $$nodes $(BENCHFLAGS) || exit 1; done
	$(BENCH_SETS) -sizes 3,64,1024,16384,262144,1048576 -keys 1000 $(BENCHFLAGS)
	$(BENCH_SETS) -conns 1,10,100,1000,10000 $(BENCHFLAGS)
	$(BENCH_SETS) -keys 10000,100000,1000000,10000000 -sizes 256 $(BENCHFLAGS)

bench-go: ## Go benchmarks of all packages
	$(GO) test -run '^$$' -bench . -benchmem -timeout 30m $(UNIT)

bench-compare: ## Go benchmarks of the working tree beside those of BASE (default HEAD~1), by benchstat; PKGS, BENCH, COUNT narrow it
	integration/bench/compare.sh

bench-test: ## tests of the benchmarks themselves
	$(GO) test ./integration/bench

.PHONY: release deploy-check
release: ## dist/: archives, .deb and .rpm for linux on amd64 and arm64, SBOMs and checksums
	GO='$(GO)' VERSION='$(VERSION)' deploy/release.sh

# WRITE=1 renders deploy/kubernetes anew from the chart.
deploy-check: ## judge the alert rules, the service's unit, the packages in dist/, the chart, the Dockerfile and the compose file
	deploy/check.sh $(if $(WRITE),-write)

clean: ## remove what was built
	rm -rf bin dist
