package fsm

import (
	"strings"
	"testing"
)

// BenchmarkFeed measures what a feed over all keys adds to a write.
func BenchmarkFeed(b *testing.B) {
	hashOf := func(fields int) func(string) []string {
		args := []string{"HSET", "hot"}
		for i := range fields {
			args = append(args, string(rune('a'+i%26))+string(rune('a'+i/26)), benchValue(30))
		}
		return func(string) []string { return args }
	}
	for _, c := range []struct {
		name, options string
		fill, write   func(key string) []string
	}{
		{"set", "", setOf(256), setOf(256)},
		{"set-old", "OLD", setOf(256), setOf(256)},
		{"hash-below-whole", "", hashOf(105), hashOf(1)},
		{"hash-above-whole", "", hashOf(500), hashOf(1)},
	} {
		b.Run(c.name, func(b *testing.B) {
			m := newMachine()
			m.setLevel(LevelNewest)
			call(b, m, c.fill("key")...)
			call(b, m, strings.Fields("FEED CREATE f "+c.options)...)
			benchEntriesOn(b, m, benchEntries(c.write))
		})
	}
}
