package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	indexes "github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// Definitions is what a state has beside its keys, in the form in which tools send it to a cluster.
type Definitions struct {
	// Users is empty as long as each node takes them from its configuration. A backup has none.
	Users []*acl.User
	// Libraries has the code of each function library.
	Libraries map[string]string
	// Indexes has for each search index the commands that define it and its aliases. They may be repeated.
	Indexes map[string][][]string
}

// Definitions returns those of the present state.
func (m *Machine) Definitions() Definitions {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := newDefinitions(m.functions.Libs, m.core.Indexes)
	if !m.users.All.Untouched() {
		d.Users = m.users.All.All()
	}
	return d
}

// Definitions returns those of the backup.
func (r *BackupReader) Definitions() Definitions {
	return newDefinitions(r.l.s.functions.Libs, r.l.s.Indexes)
}

func newDefinitions(libs []*script.Library, catalog *indexes.Catalog) Definitions {
	d := Definitions{Libraries: map[string]string{}, Indexes: map[string][][]string{}}
	for _, l := range libs {
		d.Libraries[l.Name()] = l.Code
	}
	for _, words := range catalog.Commands() {
		name := catalog.Find(words[1]).Name // Each command begins with the name of an index or an alias.
		d.Indexes[name] = append(d.Indexes[name], words)
	}
	return d
}
