package metrics

import (
	"hash/crc32"
	"maps"
	"slices"
)

// settingFamilies let an alert find nodes that differ. Each setting has its own series, because releases differ in
// which settings they have.
var settingFamilies = []family{{
	Name: "redoubt_setting_checksum", Type: Gauge, Labels: []string{"setting"},
	Help: "checksum of a setting on which the nodes should agree; absent on a witness, and for the settings that the cluster keeps",
	write: func(p *snapshot, put func(float64, ...string)) {
		for _, name := range slices.Sorted(maps.Keys(p.settings)) {
			put(float64(crc32.ChecksumIEEE([]byte(p.settings[name]))), name)
		}
	},
}}
