# Earlier releases offered these shorthands, so scripts may use them. make help leaves them out.

fuzz-short: fuzz
conformance-quick: conformance

test-quick: fmt-check
	$(GO) vet ./...
	$(GO) test -short -timeout $(TEST_LIMIT) $(UNIT)

bench-quick:
	$(GO) run ./integration/bench -quick $(BENCHFLAGS)

bench-others:
	for mode in commands collections big snapshot distance idle memory failover regions; do $(GO) run ./integration/bench -mode $$mode $(BENCHFLAGS) || exit 1; done

bench-data-sets:
	$(GO) run ./integration/bench -mode data-sets $(BENCHFLAGS)

bench-go:
	$(GO) test -run '^$$' -bench . -benchmem -timeout 30m $(UNIT)

bench-test:
	$(GO) test ./integration/bench
