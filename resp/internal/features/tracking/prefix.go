package tracking

import (
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
)

// prefixes indexes the prefixes of BCAST clients. It is guarded by Table.mu.
type prefixes struct {
	named   map[string]*prefix
	lengths []int // distinct prefix lengths, ascending
	count   map[int]int
	dirty   []*prefix // prefixes with changes that have not been broadcast
}

type prefix struct {
	name    string
	clients map[*Client]struct{}
	// changed maps each key to the client that changed it, or to nil if several did.
	changed map[string]command.Reply
}

func (p *prefixes) addPrefix(client *Client, name string) {
	if _, found := client.prefixes[name]; found {
		return
	}
	if p.named == nil {
		p.named, p.count = make(map[string]*prefix), make(map[int]int)
	}
	entry := p.named[name]
	if entry == nil {
		entry = &prefix{name: name, clients: make(map[*Client]struct{}), changed: make(map[string]command.Reply)}
		p.named[name] = entry
		if p.count[len(name)]++; p.count[len(name)] == 1 {
			at, _ := slices.BinarySearch(p.lengths, len(name))
			p.lengths = slices.Insert(p.lengths, at, len(name))
		}
	}
	entry.clients[client] = struct{}{}
	client.prefixes[name] = struct{}{}
	client.prefixBytes += len(name)
}

func (p *prefixes) dropPrefix(client *Client, name string) {
	entry := p.named[name]
	delete(entry.clients, client)
	if len(entry.clients) > 0 {
		return
	}
	delete(p.named, name)
	if p.count[len(name)]--; p.count[len(name)] == 0 {
		delete(p.count, len(name))
		at, _ := slices.BinarySearch(p.lengths, len(name))
		p.lengths = slices.Delete(p.lengths, at, at+1)
	}
}

// note records a changed key under each matching prefix.
func (p *prefixes) note(e *command.Event) {
	for _, n := range p.lengths {
		if n > len(e.Key) {
			return
		}
		entry := p.named[e.Key[:n]]
		if entry == nil {
			continue
		}
		if len(entry.changed) == 0 {
			p.dirty = append(p.dirty, entry)
		}
		by, found := entry.changed[e.Key]
		if !found {
			by = e.By
		} else if by != e.By {
			by = nil
		}
		entry.changed[e.Key] = by
	}
}

// Broadcast sends the changes since the previous call, in one message per prefix.
func (t *Table) Broadcast(d *output.Delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.SortFunc(t.dirty, func(a, b *prefix) int { return strings.Compare(a.name, b.name) })
	for _, p := range t.dirty {
		all := output.NewInvalidation(slices.Sorted(maps.Keys(p.changed)))
		for client := range p.clients {
			inv := all
			if client.noloop {
				inv = output.NewInvalidation(slices.DeleteFunc(slices.Clone(all.Keys), func(key string) bool { return client.is(p.changed[key]) }))
			}
			if len(inv.Keys) > 0 {
				t.send(d, client, inv)
			}
		}
		p.changed = make(map[string]command.Reply)
	}
	t.dirty = t.dirty[:0]
}
