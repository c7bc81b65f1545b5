package command

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Categories are the ACL categories that a command belongs to: those of Redis 7.0, and then those of modules.
type Categories uint32

// The categories in the order in which ACL CAT and COMMAND INFO list them.
const (
	CatKeyspace Categories = 1 << iota
	CatRead
	CatWrite
	CatSet
	CatSortedSet
	CatList
	CatHash
	CatString
	CatBitmap
	CatHyperLogLog
	CatGeo
	CatStream
	CatPubSub
	CatAdmin
	CatFast
	CatSlow
	CatBlocking
	CatDangerous
	CatConnection
	CatTransaction
	CatScripting
	CatJSON
	CatSearch
	CatBloom
	CatCuckoo
	CatCMS
	CatTopK
	CatTDigest
	catTimeSeries
)

var categoryNames = []string{
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog", "geo", "stream",
	"pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection", "transaction", "scripting",
	"json", "search", "bloom", "cuckoo", "cms", "topk", "tdigest", "timeseries",
}

// Names lists the categories without the "@".
func (c Categories) Names() []string { return bitNames(uint64(c), categoryNames) }

// CategoryNames lists all categories.
func CategoryNames() []string { return slices.Clone(categoryNames) }

// CategoryByName finds a category by its name without the "@", in any case.
func CategoryByName(name string) (Categories, bool) {
	for i, n := range categoryNames {
		if unicode15.EqualFold(n, name) {
			return 1 << i, true
		}
	}
	return 0, false
}

// groupCategories maps a command group to its implied category, if it has one.
var groupCategories = map[string]Categories{
	"generic": CatKeyspace, "string": CatString, "list": CatList, "set": CatSet, "sorted-set": CatSortedSet, "hash": CatHash,
	"bitmap": CatBitmap, "hyperloglog": CatHyperLogLog, "geo": CatGeo, "stream": CatStream, "connection": CatConnection,
	"transactions": CatTransaction, "scripting": CatScripting,
	"json": CatJSON, "search": CatSearch, "bloom": CatBloom, "cuckoo": CatCuckoo, "cms": CatCMS, "topk": CatTopK,
	"tdigest": CatTDigest, "timeseries": catTimeSeries,
}

// flagCategories maps a command flag to its implied categories.
var flagCategories = []struct {
	flag Flags
	cats Categories
}{
	{Write, CatWrite}, {ReadOnly, CatRead}, {Admin, CatAdmin | CatDangerous}, {PubSub, CatPubSub}, {Blocking, CatBlocking},
}

// additiveCategories are the categories in Spec.Categories that add to the group's category. Any other replaces it.
const additiveCategories = CatRead | CatWrite | CatAdmin | CatDangerous | CatPubSub | CatBlocking | CatFast | CatSlow

// ACL derives the categories from flags and group, as Redis 7.0 does. A container does not get its group's category,
// and a scripting command is never in @read.
func (s *Spec) ACL() Categories {
	speed := CatSlow
	if s.Is(Fast) {
		speed = CatFast
	}
	own := s.ownCategories()
	out := speed | own
	for _, fc := range flagCategories {
		if s.Is(fc.flag) {
			out |= fc.cats
		}
	}
	if s.Group == "scripting" {
		out &^= CatRead
	}
	if len(s.Subcommands) == 0 && own&^additiveCategories == 0 {
		out |= groupCategories[s.Group]
	}
	return out
}

// ownCategories parses Spec.Categories. It panics on an unknown name.
func (s *Spec) ownCategories() Categories {
	var out Categories
	for _, n := range s.Categories {
		c, ok := CategoryByName(n)
		if !ok {
			panic("command: " + s.Name + ": no ACL category is called " + n)
		}
		out |= c
	}
	return out
}
