package metrics

// searchFamilies are sums over the node's indexes. They have no label for an index's name: applications may make an
// index for each tenant, and /metrics may be public. FT.INFO and the console tell the indexes apart.
var searchFamilies = []family{
	{Name: "redoubt_search_indexes", Type: Gauge, Labels: []string{"state"},
		Help: "search indexes on this node; state is ready, building or failed", write: indexStates},
	scalar("redoubt_search_documents", Gauge, "documents in all indexes",
		func(p *snapshot) float64 { return float64(p.indexes.Docs) }),
	scalar("redoubt_search_memory_bytes", Gauge, "memory of all indexes",
		func(p *snapshot) float64 { return float64(p.indexes.Bytes) }),
	// As a counter, the drop of one index would look like a reset, and the failures of all others like new ones.
	scalar("redoubt_search_indexing_failures", Gauge,
		"writes whose document could not be indexed, since each index was built on this node",
		func(p *snapshot) float64 { return float64(p.indexes.Failures) }),
}

func indexStates(p *snapshot, put func(float64, ...string)) {
	put(float64(p.indexes.Indexes-p.indexes.Building-p.indexes.Refused), "ready")
	put(float64(p.indexes.Building), "building")
	put(float64(p.indexes.Refused), "failed")
}
