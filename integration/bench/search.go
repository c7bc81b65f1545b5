//go:build linux

package main

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

type searchOptions struct {
	vectors, dim int
	redis8       string
}

func (o *searchOptions) register(fs *flag.FlagSet) {
	fs.IntVar(&o.vectors, "vectors", 100_000, "search: number of vectors")
	fs.IntVar(&o.dim, "dim", 768, "search: dimensions of a vector")
	fs.StringVar(&o.redis8, "redis8", "", "search: a redis-server with vector sets, to compare KNN with")
}

// searches measures queries in documents, a restart with their index, and KNN. -run picks among the three by name.
func (b *bench) searches() {
	next := func(t table) {
		t.before = new(b.table)
		b.table = t
	}
	if b.only.MatchString("documents") {
		next(table{ratios: 2, columns: loadColumns[:4]})
		b.scoped(func() { b.startRedoubt(b.nodes).searchDocuments() })
	}
	if b.only.MatchString("KNN") {
		next(table{ratios: 2, columns: vectorColumns})
		b.searchVectors()
	}
	if b.only.MatchString("restart") {
		next(table{columns: []string{"s to the first read", "s to the first search", "MiB at most"}})
		b.scoped(func() { b.startRedoubt(1).restartWithIndex() })
	}
}

// computed is a client that turns the number of a key into a command.
type computed struct {
	client
	command func(n int) []string
}

func (c computed) add(words []string) {
	n, _ := strconv.Atoi(words[0]) // as the template made it
	c.client.add(c.command(n))
}

// run sends the commands for all keys once, or for random keys during one cell.
func (s *system) run(at shape, once bool, command func(n int) []string) *sample {
	l := s.load("{n}", at)
	l.once = once
	if !once {
		l.limit = s.cell
	}
	plain := l
	plain.limit = cmp.Or(l.limit, loadMax)
	l.dial = func(addr string) (client, error) {
		c, err := plain.dialRESP(addr)
		return computed{c, command}, err
	}
	got, err := l.run(s.ctx)
	if err != nil {
		s.Fatal(err)
	}
	return got
}

func (s *system) measureComputed(what string, at shape, command func(n int) []string) {
	members := s.members()
	before := s.usage(members)
	got := s.run(at, false, command)
	leader, _ := cpu(before, s.usage(members))
	s.table.add(what, s.name, got.rate(), leader/float64(got.ops.Load()), got.quantile(0.5), got.quantile(0.99))
	s.settle()
}

func (s *system) mustAsk(args ...string) respclient.Value {
	v, err := testcluster.Ask(s.members()[0].addr, args...)
	if err != nil {
		s.Fatal(err)
	}
	return v
}

// awaitIndex waits until every node has built an index, with its graph.
func (s *system) awaitIndex(name string) {
	for _, m := range s.members() {
		for {
			v, err := testcluster.Ask(m.addr, "FT.INFO", name)
			if info := v.Fields(); err == nil && info["indexing"] == "0" && info["unlinked_vectors"] == "0" {
				break
			}
			s.pause(100 * time.Millisecond)
		}
	}
}

// A hundred documents share a shop, and ten of those are in the range of prices.
const createProducts = "FT.CREATE products PREFIX 1 product: SCHEMA shop TAG price NUMERIC"

func setProduct(n int) []string {
	return []string{
		"HSET", "product:" + strconv.Itoa(n), "shop", "s" + strconv.Itoa(n/100), "price", strconv.Itoa(n % 100),
		"name", "a_name_of_some_length",
	}
}

func findProducts(options ...string) func(n int) []string {
	return func(n int) []string {
		query := fmt.Sprintf("@shop:{s%d} @price:[%d %d]", n/100, n%90, n%90+9)
		return append([]string{"FT.SEARCH", "products", query}, options...)
	}
}

func (s *system) fillProducts() {
	at := s.first()
	s.fill(fillKeys, shape{size: at.size, keys: min(at.keys, 100_000)})
	s.run(shape{fillConns, fillBatch, at.size, at.keys}, true, setProduct)
	s.settle()
}

func (s *system) searchDocuments() {
	s.fillProducts()
	at := s.first()
	key := func(n int) string { return "key:" + strconv.Itoa(idBase+n%100_000) }
	change := func(n int) []string {
		return []string{"HSET", "product:" + strconv.Itoa(n), "price", fmt.Sprint(rand.IntN(100))}
	}
	for range s.rounds {
		s.measureComputed("HSET of a price, no index", at, change)
	}
	s.run(shape{fillConns, fillBatch, at.size, at.keys}, true, setProduct)
	s.mustAsk(strings.Fields(createProducts)...)
	s.awaitIndex("products")
	for range s.rounds {
		s.measureComputed("GET", at, func(n int) []string { return []string{"GET", key(n)} })
		title := fmt.Sprintf("TAG and NUMERIC, 10 hits in %d documents", at.keys)
		s.measureComputed(title, at, findProducts())
		s.measureComputed(title+", NOCONTENT", at, findProducts("NOCONTENT"))
	}
	for range s.rounds {
		s.measureComputed("HSET of a price, indexed", at, change)
	}
}

func (s *system) restartWithIndex() {
	s.fillProducts()
	p := s.members()[0]
	for _, indexed := range []bool{false, true} {
		if indexed {
			s.mustAsk(strings.Fields(createProducts)...)
		}
		s.compact()
		for range s.rounds {
			p.Term()
			begin := time.Now()
			p.Relaunch()
			s.awaitKeys(p.addr, min(s.first().keys, 100_000))
			what, read, searched := "restart without an index", time.Since(begin).Seconds(), math.NaN()
			if indexed {
				s.await("it searches", func() error {
					_, err := testcluster.Ask(p.addr, findProducts()(0)...)
					return err
				})
				what, searched = "restart with an index", time.Since(begin).Seconds()
			}
			what += fmt.Sprintf(", %d documents", s.first().keys)
			s.table.add(what, s.name, read, searched, s.usage([]server{p})[0].peak)
		}
	}
}
