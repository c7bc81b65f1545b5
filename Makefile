# make help lists the targets. The long proofs and the benchmarks are in scripts/make.

GO          ?= go
# Replaces the number in cmd/redoubt/version.go, for those who package a build of their own.
VERSION     ?=
# The same source gives the same binary: no paths, no C.
# Tests and linters use the same flags, so that all share one build cache. No target keeps debug information.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# Only tests use go-redis, which takes twice as long to compile with inlining.
export GOFLAGS += -gcflags=github.com/redis/go-redis/...=-l
export CGO_ENABLED := 0
# An older Go would fetch 1.27.0, which lacks later fixes. A toolchain line in go.mod would make every
# earlier 1.27 fetch too, and so break builds without a network.
OLD_GO := $(shell cd / && $(GO) env GOVERSION GOTOOLCHAIN 2>/dev/null | xargs | grep -E '^go1\.2[1-6][^0-9].*auto$$')
ifneq ($(OLD_GO),)
export GOTOOLCHAIN := go1.27.5
endif
MAKEFLAGS   += --no-print-directory
BUILD_FLAGS := -ldflags '-s -w$(if $(VERSION), -X main.version=$(VERSION))'
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.11.0
# Collecting garbage less often makes the toolchain and the state machine's tests faster. Tests of servers must not
# inherit the setting, because it turns off their own tuning.
LAZY_GC   := GOGC=400
NORMAL_GC := -exec 'env -u GOGC'

.DEFAULT_GOAL := build

EVERYDAY := build run install test check stress test-full rewrite clean
help: ## list the targets
	@describe() { sed -E 's/^([a-z0-9-]+):.*## */\1	/' | expand -t 19; }; \
	for target in $(EVERYDAY); do grep -hE "^$$target:.*##" $(MAKEFILE_LIST); done | describe; \
	echo; grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | grep -v $(EVERYDAY:%=-e '^%:') | describe

# Go before 1.21 can't read go.mod, and says that badly.
go-version:
	@$(GO) mod edit -json >/dev/null 2>&1 || { \
	echo "Redoubt needs Go $$(sed -n 's/^go //p' go.mod) or later (https://go.dev/dl); this is: $$($(GO) version 2>&1)" >&2; exit 1; }

build: go-version ## bin/redoubt
	$(LAZY_GC) $(GO) build $(BUILD_FLAGS) -o bin/redoubt ./cmd/redoubt

PREFIX ?= /usr/local
install: build ## redoubt into PREFIX/bin (/usr/local/bin)
	mkdir -p $(DESTDIR)$(PREFIX)/bin
	install -m 755 bin/redoubt $(DESTDIR)$(PREFIX)/bin/redoubt

run: build ## build, and run three nodes on this machine (ports 6379 to 6381, data in ./data)
	bin/redoubt dev

release: ## dist/: archives for Linux and macOS, .deb and .rpm, SBOMs and checksums
	GO='$(GO)' VERSION='$(VERSION)' deploy/release.sh

clean: ## remove what was built
	rm -rf bin dist

# Which tests run where
#
# A test runs with the rest of its package, unless its comment ends with one of these marks:
#
#   //test:core        make test runs this test of integration/ or cmd/redoubt. It may start no program but Redoubt.
#   //test:check       make test leaves this slow test of a PLAIN package to make check.
#   //test:race        make check runs it with the race detector, although its package is only PARTLY_RACED.
#   //test:portable    make check also runs this test of ./resp with the poller of the platforms other than Linux.
#   //test:harness     It tests the simulation itself, so make test-full runs it without the race detector.
#   //test:workaround  It shows a fault of the Raft library. It runs like a test of the harness, and in make sim-one.
#   //test:checkptr    make test-moves runs it without the race detector, which would take minutes or upset its counts.
#   //test:arm64       make test-arm64 runs it.
#   //test:sim-race    make sim-race runs it.
#   //test:flips       make flips runs it.
#   //test:rewrite     make rewrite runs it with -rewrite.
#   //test:levels      make rewrite runs it first, because what it writes is compiled into the rest.
#   //test:pin         make rewrite runs it with -pin.
marked = '$(or $(shell scripts/marked-tests.sh $1),$(error no test has the mark //test:$1))'
packages-marked = $(sort $(dir $(shell grep -rl --include='*_test.go' --exclude-dir='.?*' '^//test:$1$$' .)))

UNIT = $(shell $(GO) list ./... | grep -v '/integration')
# The race detector makes tests six times as slow, so make check uses it where goroutines meet. The state machine has
# none, the simulations cover the same paths many times over, and the command line's tests start hundreds of processes.
PARTLY_RACED := ./fsm ./cluster ./cmd/redoubt
PLAIN  := ./fsm/... ./cluster ./cluster/shard ./internal/archtest ./internal/testkit/cmddocs ./internal/base/netio/sockio
PLAIN  += ./internal/testkit/nodesim ./resp/internal/commands/... ./internal/app/tools/clusteradmin
RACED_PACKAGES = $(filter-out $(shell $(GO) list $(PLAIN) ./cmd/redoubt),$(UNIT)) ./fsm/store
# At full size, the router's model takes about half an hour or more with the race detector. So only its short tests use the detector.
ROUTE = $(MODULE)/internal/app/proxy/route

# Linking a package's tests takes about as long as running them. So make test leaves some packages to make check: the
# harness of the tests, and the tools that neither write, delete nor compare users' data.
MODULE := github.com/redoubtdb/redoubt
TOOLS  := $(addprefix $(MODULE)/,internal/testkit/% cluster/simtest% deploy/%)
TOOLS  += $(addprefix $(MODULE)/internal/app/tools/,certgen checklist clusterconfig feedtail% inspect)
VITAL  := $(addprefix $(MODULE)/,internal/testkit/nodesim internal/testkit/cmddocs)
tools-among   = $(filter-out $(VITAL),$(filter $(TOOLS),$1))
without-tools = $(filter-out $(call tools-among,$1),$1)
with-tests    = $(shell $(GO) list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $1)

# Only make test-full and the applications run at full size.
SHORT := -short
# Limits of one run of go test: far above what it takes, so that a hang ends with all stacks.
TEST_LIMIT  ?= $(if $(SHORT),30m,90m)
# Without inlining, these builds take a quarter less time. The detector's own cost hides what the tests lose.
RACE    = -race -gcflags='all=-l -dwarf=false'
GO_TEST = $(LAZY_GC) $(GO) test $(SHORT) -vet=off -timeout $(TEST_LIMIT)
GO_RACE = CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GO_TEST) $(NORMAL_GC) $(RACE)
PROCESS_TEST = REDOUBT_BIN="$(CURDIR)/bin/redoubt-under-test" $(GO_TEST) $(NORMAL_GC) -count=1 -parallel $(AT_ONCE)
# How many tests of one package overlap. internal/testkit/launcher limits the nodes of all packages together.
AT_ONCE = $(if $(SHORT),10,6)
# The references for commands newer than Redis 7.0.
NEWER_SERVERS = REDOUBT_ORACLE="$$(scripts/newer-servers.sh)"
# A real S3 server for the client of the archive.
S3_SERVER = REDOUBT_MINIO="$$(scripts/s3-server.sh)"

# The three stages

# Tests that this machine does not allow write their names here (internal/testkit/testenv).
test check-rest test-full: export REDOUBT_SKIPPED := $(shell mktemp -u)
PASSED = touch "$$REDOUBT_SKIPPED"; echo "make $@: all passed;" $$(sort -u "$$REDOUBT_SKIPPED" | wc -l) \
	"skipped for want of root, namespaces or tools" $$(sort -u "$$REDOUBT_SKIPPED"); rm "$$REDOUBT_SKIPPED"

test: go-version ## unit tests, short simulations and failovers of real processes; needs only Go, git and make
	@echo "== Compiling (1 of 3)"
	@$(MAKE) -s compile-for-test under-test
	@echo "== Unit tests and short simulations (2 of 3)"
	@$(MAKE) -j2 unit-state unit-servers
	@echo "== Real processes and the command line (3 of 3)"
	@$(MAKE) -j2 core-backup core-others
	@$(PASSED)
	@echo "make check adds the race detector, the linters, real Redis, real clients, the browser and the slower tests"

check: test ## make test and all else that CI runs; installs what that needs
	@$(MAKE) check-rest

check-rest: fmt-check ## what make check adds to make test: check-processes, check-race and check-lint
	@$(MAKE) -j2 test-deps compile
	@$(MAKE) -j2 check-processes compile-race-when-idle
	@$(MAKE) -j2 check-race lint-when-idle
	@$(PASSED)

# Each part is a target, which full-PART runs at full size. For instance: make test-full PARTS="fuzz integration-proxy"
PARTS = test-deps lint deploy-check cross unit-plain $(RACE_PARTS) $(FULL_RACE_PARTS) test-arm64 fuzz \
	$(INTEGRATION_PARTS) application-faults bad-day conformance test-kubernetes test-release
INTEGRATION_PARTS = $(sort $(foreach package,$(call with-tests,./integration/...), \
	integration-$(firstword $(subst /, ,$(package:$(MODULE)/integration/%=%)))))
test-full: go-version ## make check at full size, and the slow tests; goes on after a failure; PARTS narrows it
	@MAKE='$(MAKE)' scripts/test-full.sh $(PARTS)
	@$(PASSED)

test-parts: ## list the parts of make test-full
	@printf '%s\n' $(PARTS)

full-%: SHORT :=
# Alone, test-kubernetes fails if it can run nothing. Here its tests are counted among the skipped ones.
full-test-kubernetes: KUBERNETES_FLAGS := -may-skip
# The run fails below this percentage of Redis's checks.
CONFORMANCE_FLOOR ?= 96
full-conformance conformance-quick: CONFORMANCE_FLAGS = -quick -floor $(CONFORMANCE_FLOOR)
full-fuzz fuzz-short: FUZZED := ./resp ./resp/wire ./fsm ./fsm/engine ./fsm/rdb ./fsm/redisimport ./transport ./internal/base/netio/mux
full-%: %
	@:

# For instance: make stress BASE=main, or make stress PKGS=./cmd/redoubt RUN=TestDev COUNT=20. LOAD counts busy loops.
stress: BASE  ?= HEAD~1
stress: COUNT ?= 5
stress: LOAD  ?= $(shell getconf _NPROCESSORS_ONLN)
stress: TEST_LIMIT = 6h
STRESSED    = $(if $(PKGS)$(filter-out .,$(RUN)),$(NAMED_TESTS),scripts/touched-tests.sh '$(BASE)')
NAMED_TESTS = printf '%s %s\n' $(foreach package,$(or $(PKGS),./cmd/redoubt ./integration/...),$(package) '$(value RUN)')
stress: under-test ## the tests of real processes that changed since BASE (HEAD~1), COUNT (5) times on busy cores
	@tests=$$($(STRESSED)) && scripts/stress.sh $(LOAD) "$$tests" env $(PROCESS_TEST) -count=$(COUNT)

# The parts of make test and make check

test-deps: ## install what the tests need beside Go, or say what is missing
	scripts/test-deps.sh $(if $(SHORT),,--applications)

compile:
	$(LAZY_GC) $(GO) list -export -test ./... >/dev/null

# The tests that only make check runs are compiled there.
compile-for-test:
	@$(LAZY_GC) $(GO) list -export -test $(call without-tools,$(UNIT)) $(call packages-marked,core) >/dev/null

under-test:
	$(LAZY_GC) $(GO) build -ldflags=-w -o bin/redoubt-under-test ./cmd/redoubt

# These two run side by side, because the first computes while the second mostly waits.
unit-state:
	@$(GO_TEST) -skip $(call marked,check) $(call without-tools,$(call with-tests,$(PLAIN)))

unit-servers:
	@$(GO_TEST) $(NORMAL_GC) $(call without-tools,$(call with-tests,$(filter-out ./fsm/store,$(RACED_PACKAGES))))

# About ten clusters run at once. Package backup gets most of them, because it has two thirds of the work.
core-backup: AT_ONCE := 7
core-backup:
	@$(PROCESS_TEST) -run $(call marked,core) ./integration/backup

core-others: AT_ONCE := 2
core-others:
	@$(PROCESS_TEST) -p 3 -run $(call marked,core) $(filter-out ./integration/backup/,$(call packages-marked,core))

check-processes: test-deps under-test
	$(PROCESS_TEST) -skip $(call marked,core) ./integration/... ./cmd/redoubt

check-race: test-deps
	$(GO_TEST) -run $(call marked,check) $(call packages-marked,check)
	@$(GO_TEST) $(NORMAL_GC) $(call tools-among,$(UNIT))
	@$(MAKE) unit-race unit-other-platforms

unit-other-platforms:
	$(GO_TEST) $(NORMAL_GC) $$(scripts/other-platforms.sh)

RACE_PARTS      := unit-portable race-servers race-marked
FULL_RACE_PARTS := race-cluster race-command-line race-others
unit-race:
	@for part in $(RACE_PARTS) $(if $(SHORT),,$(FULL_RACE_PARTS)); do $(MAKE) $$part || exit 1; done

unit-portable:
	$(GO_TEST) $(NORMAL_GC) -tags portable -run $(call marked,portable) ./resp

race-servers:
	$(if $(SHORT),,$(S3_SERVER)) $(GO_RACE) $(filter-out $(if $(SHORT),,$(ROUTE)),$(RACED_PACKAGES))

race-marked:
	$(GO_RACE) -run $(call marked,race) $(PARTLY_RACED)

race-cluster:
	$(GO_RACE) -skip $(call marked,race harness workaround) ./cluster

# With the detector, more nodes at once would starve two cores and miss their own timeouts.
race-command-line:
	$(GO_RACE) -skip $(call marked,race) ./cmd/redoubt -parallel 3

race-others:
	$(GO_RACE) -short ./cluster/shard ./resp/internal/commands/... ./internal/app/tools/clusteradmin $(ROUTE)

# Tests leave cores idle. The compiler and the linters use them at the lowest priority, so that they delay no test.
compile-race-when-idle:
	$(LAZY_GC) CGO_ENABLED=1 nice -n 19 $(GO) list $(RACE) -export -test $(RACED_PACKAGES) $(PARTLY_RACED) >/dev/null

lint-when-idle:
	@nice -n 19 $(MAKE) check-lint

# Linters

check-lint: test-deps lint deploy-check

# make test-full adds the code behind build tags, and the module of the programs that use Go libraries of Redis.
lint: fmt-check ## formatting, vet and staticcheck
	$(LAZY_GC) $(GO) vet ./...
	$(LAZY_GC) $(GO) run $(STATICCHECK) ./...
	$(if $(SHORT),,$(GO) vet -tags man ./cmd/redoubt)
	$(if $(SHORT),,$(call lint-tagged,kubernetes,./integration/kubernetes))
	$(if $(SHORT),,cd integration/clienttest/go && $(call lint-tagged,rueidis,./...))
lint-tagged = $(GO) vet -tags $1 $2 && $(GO) run $(STATICCHECK) -tags $1 $2

fmt-check:
	@files=$$(gofmt -l $$(git ls-files --cached --others --exclude-standard '*.go' 2>/dev/null || find . -name '*.go')); \
	if [ -n "$$files" ]; then echo "gofmt is needed for:" $$files >&2; exit 1; fi

# WRITE=1 renders deploy/kubernetes anew from the chart.
deploy-check: ## judge the alert rules, the service's unit, the packages in dist/, the chart, the Docker files, the workflows and the licenses
	deploy/check.sh $(if $(WRITE),-write)

# It needs the network, and its answer changes without a commit. So it is no part of make check.
vulncheck: ## known vulnerabilities in the code that the program calls
	$(GO) run $(GOVULNCHECK) $(VULNCHECK_FLAGS) ./cmd/redoubt

# The parts of make test-full

cross: ## build and vet for macOS
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/redoubt
	GOOS=darwin GOARCH=arm64 $(LAZY_GC) $(GO) vet $(UNIT)

unit: unit-plain ## unit tests with the race detector, fuzz seeds and simulated clusters among them
	@$(MAKE) unit-race SHORT=$(SHORT)

unit-plain:
	$(GO_TEST) $(PLAIN) $(if $(SHORT),,$(ROUTE))

test-arm64: SHORT :=
test-arm64: test-deps ## the recorded log on an emulated arm64 processor
	GOOS=linux GOARCH=arm64 $(GO_TEST) -exec qemu-aarch64 -run $(call marked,arm64) ./fsm

test-release: ## two releases of HEAD for PLATFORMS (linux/amd64), built in different folders, must be equal
	deploy/reproduce.sh

FUZZTIME ?= 2s
fuzz: ## every fuzz target, or those of the FUZZED packages, for FUZZTIME
	scripts/fuzz.sh $(FUZZTIME) $(FUZZED)

# At full size the packages take turns, because some of their tests measure latencies and must run alone.
integration: test-deps under-test ## whole clusters of real processes, the command line, and the comparison with redis-server
	$(if $(SHORT),,$(NEWER_SERVERS)) $(PROCESS_TEST) $(if $(SHORT),,-p 1) ./integration/... $(if $(SHORT),./cmd/redoubt)

integration-%: test-deps under-test
	$(if $(SHORT),,$(NEWER_SERVERS)) $(PROCESS_TEST) -p 1 ./integration/$*/...

# For instance: make applications APPS_FLAGS="-v -systems lan -faults frozen-leader -apps go-redis". "-h" tells all.
applications: SHORT :=
applications: application-faults ## real job queues and clients behind HAProxy through all faults, beside one Redis, and then bad-day; about 20 minutes
	$(if $(APPS_FLAGS),,$(BAD_DAY))

application-faults: test-deps under-test
	$(NEWER_SERVERS) REDOUBT_BIN="$${REDOUBT_BIN:-$(CURDIR)/bin/redoubt-under-test}" $(GO) run ./integration/apps $(APPS_FLAGS)

# For instance: make bad-day BAD_DAY_FLAGS="-jobs 1000000 -remedies bullmq". "-h" tells all.
BAD_DAY = $(NEWER_SERVERS) REDOUBT_BIN="$${REDOUBT_BIN:-$(CURDIR)/bin/redoubt-under-test}" $(GO) run ./integration/apps/badday $(BAD_DAY_FLAGS)
bad-day: SHORT :=
bad-day: test-deps under-test ## job queues must recover from a backlog and a full memory as they do on Redis
	$(BAD_DAY)

# For instance: make test-kubernetes RUN=TestScale
RUN ?= .
test-kubernetes: under-test ## the Helm chart on a real control plane from conda-forge; needs root
	tools=$$(scripts/kubernetes-tools.sh) && REDOUBT_KUBERNETES="$$tools" REDOUBT_BIN="$(CURDIR)/bin/redoubt-under-test" \
	$(GO) test -tags kubernetes -vet=off -count=1 -v -parallel 4 -timeout $(TEST_LIMIT) -run '$(RUN)' ./integration/kubernetes $(KUBERNETES_FLAGS)

# For instance: make conformance CONFORMANCE_FLAGS="-quick -floor 90 -o report.md", or CONFORMANCE_FLAGS="unit/type/string".
conformance: test-deps ## Redis's own test suite against three nodes, beside what passes on redis-server
	$(GO) run ./integration/conformance $(CONFORMANCE_FLAGS)

# Generated files

rewrite: test-deps ## regenerate the methods of fsm's handles, the levels of commands, the reference pages, the replies in the scripts and the unreleased level's recording
	$(GO) generate ./fsm
	$(GO) test -vet=off ./fsm -run $(call marked,levels) -rewrite
	$(GO) test -vet=off ./internal/testkit/cmddocs ./internal/base/config ./internal/app/node/life ./internal/app/node/metrics -rewrite
	$(GO) test -vet=off ./fsm ./internal/middle/httpapi ./internal/app/proxy/relay -run $(call marked,pin) -pin
	$(GO) test -vet=off ./cmd/redoubt -run $(call marked,rewrite) -rewrite
	$(NEWER_SERVERS) $(GO) test -vet=off ./integration/compat -run $(call marked,rewrite) -rewrite
	$(GO) test -vet=off ./fsm -run $(call marked,rewrite) -rewrite

include $(wildcard scripts/make/*.mk)

# No target is a file. The targets full-PART are left out, because make applies no pattern rule to a phony target.
.PHONY: $(filter-out full-%,$(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' $(MAKEFILE_LIST)))
