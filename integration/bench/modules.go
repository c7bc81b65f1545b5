//go:build linux

package main

import (
	"cmp"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const withModules = "server with modules"

const fillDocuments = `JSON.SET doc:{id} $ {"id":123456,"name":"Ada_Lovelace","email":"ada@example.org",` +
	`"active":true,"score":4.5,"tags":["maths","engines"],"address":{"city":"London","zip":"SW1Y4JH"}}`

// fillWide makes one document of 1 MB in the shape wide.
var (
	fillWide = `JSON.SET wide $.m{n} ["` + strings.Repeat("x", 90) + `",1]`
	wide     = shape{50, 16, 3, 10_000}
)

// moduleWorkloads run with the shapes of the flags, unless they have their own.
var moduleWorkloads = []workload{
	{name: "JSON.GET of a path", commands: "JSON.GET doc:{id} $.address.city", fill: fillDocuments},
	{name: "JSON.SET of a path", commands: `JSON.SET doc:{id} $.address.city "Oslo"`, fill: fillDocuments},
	{name: "JSON.GET of a document", commands: "JSON.GET doc:{id}", fill: fillDocuments},
	{name: "JSON.SET of a document", commands: fillDocuments, fill: fillDocuments},
	{name: "JSON.GET in 1 MB", commands: "JSON.GET wide $.m{n}", fill: fillWide, at: wide},
	{name: "JSON.SET in 1 MB", commands: fillWide, fill: fillWide, at: wide},
	{name: "BF.ADD", commands: "BF.ADD filter {any}", fill: "BF.INSERT filter CAPACITY 10000000 ITEMS first"},
}

// moduleData are the values whose memory is measured.
var moduleData = []workload{{name: "JSON documents of 7 members", fill: fillDocuments}}

// besideModules measures rates, and then memory.
func (b *bench) besideModules() {
	b.table = table{ratios: 2, columns: loadColumns}
	b.scoped(func() { b.measureModules([]*system{b.startRedoubt(b.nodes), b.startWithModules(withModules)}) })
	rates := b.table
	b.table = table{ratios: 1, columns: memoryColumns, before: &rates}
	for _, w := range moduleData {
		for _, start := range []func() *system{
			func() *system { return b.startRedoubt(b.nodes) },
			func() *system { return b.startWithModules(withModules) },
		} {
			if b.only.MatchString(w.name) {
				b.scoped(func() {
					if s := start(); s.knows(w.fill) {
						s.measureMemory(w.name, w.fill)
					}
				})
			}
		}
	}
	if len(b.table.rows) == 0 {
		b.table = rates
	}
}

func (b *bench) measureModules(systems []*system) {
	for _, s := range systems {
		_, _ = testcluster.Ask(s.members()[0].addr, "JSON.SET", "wide", "$", "{}") // A server may lack this module.
	}
	for round := range b.rounds {
		for _, w := range moduleWorkloads {
			for _, at := range b.shapes(w, b.sizes[0], b.keys[0]) {
				for _, s := range systems {
					if b.selected(w, at) && s.knows(w.commands) {
						s.measure(w, at)
					}
				}
			}
		}
		b.Logf("round %d of %d done", round+1, b.rounds)
	}
}

func (b *bench) startWithModules(name string, flags ...string) *system {
	if len(b.peers.modules) == 0 {
		b.Fatalf("name the modules to compare with by -module")
	}
	for _, path := range b.peers.modules {
		flags = append(flags, "--loadmodule", path)
	}
	s := &system{bench: b, name: name, filled: map[string]shape{}}
	s.launchRedis(cmp.Or(b.move.valkey, installedValkey), flags...)
	return s
}

// knows reports whether the system has the first of some commands.
func (s *system) knows(commands string) bool {
	v, err := testcluster.Ask(s.members()[0].addr, "COMMAND", "INFO", strings.Fields(commands)[0])
	if err != nil {
		s.Fatal(err)
	}
	return len(v.Elems) == 1 && !v.Elems[0].IsNull()
}
