package extract

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// Definitions is what a state has beside its keys, in the form in which tools send it to a cluster.
type Definitions struct {
	// Users is empty as long as each node takes them from its configuration.
	Users []*acl.User
	// Libraries has the code of each function library.
	Libraries map[string]string
	// Indexes has for each search index the commands that define it, its aliases and its synonyms. They may be
	// repeated. A dictionary is listed like an index, as "dictionary NAME".
	Indexes map[string][][]string
}

// Define returns the definitions of a state, whose users may be nil.
func Define(users *acl.Users, libs []*script.Library, indexes *catalog.Catalog) Definitions {
	d := Definitions{Libraries: map[string]string{}, Indexes: map[string][][]string{}}
	if users != nil && !users.Untouched() {
		d.Users = users.All()
	}
	for _, l := range libs {
		d.Libraries[l.Name()] = l.Code
	}
	for _, words := range indexes.Commands() {
		name := "dictionary " + words[1]
		if words[0] != "FT.DICTADD" { // The other commands begin with the name of an index or an alias.
			name = indexes.Find(words[1]).Name
		}
		d.Indexes[name] = append(d.Indexes[name], words)
	}
	return d
}
