# The long proofs: simulations, mutations, damaged files and chaos.

# These run on all cores, under a scheduler that follows the seed (docs/adr/0009). How long they take stands in
# docs/internals/TESTING.md. Each failure prints the command that repeats it.
SIM_SEEDS   ?= 200
SIM_MINUTES ?= 10
SIM_LIMIT   ?= 6h
SIM_SHARD_ROUNDS ?= 10
SIM_PERCENT ?= 100
SOAK = $(GO) run ./internal/testkit/soak -go '$(GO)' -sim-minutes $(SIM_MINUTES) -percent $(SIM_PERCENT) -sequences $(SIM_SEEDS)
SIM_RUN = $(SOAK) -limit $(SIM_LIMIT) -rounds
sim: sim-one sim-shards sim-nodes ## simulated clusters under virtual time: one shard, several, and whole nodes

sim-one: ## one shard: SIM_SEEDS new seeds of SIM_MINUTES each
	$(SIM_RUN) $(SIM_SEEDS) rounds $@
	$(GO) test -vet=off -count=1 -timeout $(SIM_LIMIT) -run $(call marked,workaround) ./cluster

sim-shards: ## several shards: SIM_SHARD_ROUNDS rounds of all scenarios, with new seeds
	$(SIM_RUN) $(SIM_SHARD_ROUNDS) rounds $@

sim-nodes: ## whole nodes and their operator: SIM_PERCENT of all kills and pairs of moves, and SIM_SEEDS sequences
	$(SIM_RUN) 1 rounds $@

sim-moves: ## one shard and a cache whose items lie in segments and keep moving: SIM_SEEDS new seeds of a minute each
	$(SIM_RUN) $(SIM_SEEDS) rounds $@

# The seeded scheduler never switches between two atomic operations, and has no race detector.
sim-race: ## a seed of one shard and of several under Go's own scheduler, with the race detector
	REDOUBT_SIM_SEED=$(or $(SEED),$$$$) $(GO_RACE) -short=false -count=1 -v -run $(call marked,sim-race) ./cluster ./cluster/shard

replay: SIM_MINUTES = 0.5
replay: ## one simulation with its logs, the same each time: SEED=7, or what a failure has printed
	@$(SOAK) -limit $(SIM_LIMIT) -sim '$(SIM)' -test "$$TEST" -seed $(or $(SEED),1) -scenario '$(SCENARIO)' replay

# MUTATED has packages or the word slips. The default is the slips and all of internal/testkit/mutate/targets.go.
# For instance: make mutate MUTATED=./cluster/internal/members/former RUN=CheckHeld. PART=2/4 takes a quarter of the faults.
mutate: ## faults in the code that keeps writes safe, each of which the short tests must notice
	$(GO) run ./internal/testkit/mutate -run '$(RUN)' -part $(PART) $(MUTATED)

model: ## the short way of a write in the model checker Spin, which must be installed
	scripts/model.sh

FLIPS ?= 1000
flips: ## FLIPS random bit flips in every kind of file of a data directory, and its last record cut at every byte
	REDOUBT_FLIPS=$(FLIPS) $(GO) test -count=1 -v -timeout $(TEST_LIMIT) -run $(call marked,flips) ./cluster/storage

REVERT_SEEDS ?= 3000
revert-model: under-test ## REVERT_SEEDS random histories from SEED on, whose reverts must end as a model says
	REDOUBT_BIN="$${REDOUBT_BIN:-$(CURDIR)/bin/redoubt-under-test}" $(GO) test -vet=off -count=1 -v -parallel 8 -timeout $(SIM_LIMIT) \
	-run '^TestRevertAgainstItsModel$$' ./integration/backup -revert-seed $(or $(SEED),$$$$000) -revert-seeds $(REVERT_SEEDS)

CHAOS_MINUTES ?= 10
# For instance: make chaos CHAOS_MINUTES=1 CHAOS_FLAGS="-nodes 5 -faults power-cut,mixed". "-h" tells all.
chaos: ## faults and checked workloads on real processes for CHAOS_MINUTES; with namespaces as root
	$(GO) run ./integration/chaos -minutes $(CHAOS_MINUTES) $(CHAOS_FLAGS)

# With the tag moveitems every item moves after every entry (docs/adr/0063). The race detector also turns on checkptr.
# Both together make a node too slow for real time, so chaos runs once with all moves and once with the detector and fewer.
# The operator's commands get a plain build, because a revert replays the whole history three times.
MOVING_CHECKPTR := -tags moveitems -gcflags='./fsm/...=-d=checkptr'
MOVING_CHAOS     = $(GO) run ./integration/chaos -binary "$(CURDIR)/bin/redoubt-moving" -memory 0 -rate 100 \
	-tool-binary "$(CURDIR)/bin/redoubt" -minutes $(CHAOS_MINUTES) $(CHAOS_FLAGS)
test-moves: build ## the state machine's tests, the simulation and chaos while items keep moving, with the race detector
	$(GO_TEST) $(MOVING_CHECKPTR) -run $(call marked,checkptr) ./fsm
	CGO_ENABLED=1 $(GO_TEST) -tags moveitems -race -skip $(call marked,checkptr) \
	./fsm ./fsm/store ./cluster ./cluster/shard
	$(GO) build $(MOVING_CHECKPTR) -o bin/redoubt-moving ./cmd/redoubt
	$(MOVING_CHAOS)
	CGO_ENABLED=1 $(GO) build -tags moveitems,moveseldom -race -o bin/redoubt-moving ./cmd/redoubt
	GORACE=halt_on_error=1 $(MOVING_CHAOS)

CHAOS_SHARDS        ?= 3
CHAOS_OPERATOR_RUNS ?= 3
chaos-shards: ## the same with CHAOS_SHARDS shards, between which slots keep moving
	$(GO) run ./integration/chaos -minutes $(CHAOS_MINUTES) -shards $(CHAOS_SHARDS) -rate 50 $(CHAOS_FLAGS)

CHAOS_ZONES ?= 2ms
chaos-zones: ## the same in three zones that are CHAOS_ZONES apart, with a proxy in each; needs root
	$(GO) run ./integration/chaos -minutes $(CHAOS_MINUTES) -zones $(CHAOS_ZONES) -rate 200 $(CHAOS_FLAGS)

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
PROOFS += chaos-zones
PROOFS += chaos-operator
PROOFS += test-moves
PROOFS += revert-model
# Pieces keep their results here. PART=2/4 takes the second quarter of the runs, for pieces side by side.
SOAK_DIR ?= .cache/soak
PART     ?= 1/1
soak: ## the long proofs: with MINUTES=20 a piece that goes on where the last one ended, and without it all, for many hours
ifdef MINUTES
	$(SOAK) -dir '$(SOAK_DIR)' -part $(PART) -minutes $(MINUTES) piece $(PROOFS)
else
	MAKE='$(MAKE)' scripts/soak.sh $(PROOFS)
endif
