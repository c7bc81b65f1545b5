package config

import "github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"

// seriesSettings returns the settings of Redis's time series.
func seriesSettings() []*Setting {
	const why = "the default is fixed, so that it is the same on all nodes; use TS.CREATE and TS.CREATERULE for a series"
	all := []*Setting{integer("ts-num-threads", 3, 1, 16, "", "threads for queries of all shards").noEffect(whyGoroutines)}
	for _, d := range seriesinfo.Defaults {
		all = append(all, text(d.Name, d.Values[0], d.Doc).fixedAt(why, d.Values...))
	}
	return all
}
