# The benchmarks. BENCHFLAGS=-h lists their flags and modes.

bench: ## redoubt beside Redis and etcd, about 20 minutes; needs redis-server 7.0, and bench-deps for the last two tables; BENCHFLAGS="-o bench.md"
	$(GO) run ./integration/bench $(BENCHFLAGS)
	$(GO) run ./integration/bench -mode regions
	$(GO) run ./integration/bench -mode zones
	$(GO) run ./integration/bench -mode features

bench-deps: ## install what only the benchmarks need: etcd, Valkey, BullMQ and Sidekiq
	integration/bench/deps.sh

# WRITE=1 makes the counts the new budgets.
budget: ## count the allocations, system calls and log entries of everyday operations, as make check does; RUN narrows it
	$(GO_TEST) $(NORMAL_GC) -count=1 -v -run 'TestBudgets/($(RUN))' ./integration/budget $(if $(WRITE),-rewrite)

BENCH_SETS := $(GO) run ./integration/bench -mode commands -run '^[SG]ET$$'
bench-growth: ## cost of SET and GET by nodes, values, connections and keys, about 15 minutes
	for nodes in 3 5 7; do $(BENCH_SETS) -nodes $$nodes $(BENCHFLAGS) || exit 1; done
	$(BENCH_SETS) -sizes 3,64,1024,16384,262144,1048576 -keys 1000 $(BENCHFLAGS)
	$(BENCH_SETS) -conns 1,10,100,1000,10000 $(BENCHFLAGS)
	$(BENCH_SETS) -keys 10000,100000,1000000,10000000 -sizes 256 $(BENCHFLAGS)

bench-compare: ## Go benchmarks of the working tree beside those of BASE (default HEAD~1), by benchstat; PKGS, BENCH, COUNT narrow it
	integration/bench/compare.sh
