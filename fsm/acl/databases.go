package acl

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// A selector may be confined to some databases, with the rules of Valkey 9.1: db=0,2, resetdbs and alldbs. Without such
// a rule it has all of them.

const (
	allDatabases   = "alldbs"
	resetDatabases = "resetdbs"
	someDatabases  = "db="

	errDatabaseRange = ruleError("The provided database ID is out of range")
)

// NamesDatabases reports whether a rule, which may be a selector, is about databases.
func NamesDatabases(rule string) bool { return anyWord(rule, isDatabaseRule) }

func isDatabaseRule(rule string) bool {
	lower := unicode15.ToLower(rule)
	return lower == allDatabases || lower == resetDatabases || strings.HasPrefix(lower, someDatabases)
}

// setDatabases applies a rule in lower case. As in Valkey, a list replaces the previous one.
func (s *Selector) setDatabases(rule string) error {
	var dbs []int
	if list, ok := strings.CutPrefix(rule, someDatabases); ok {
		for word := range strings.SplitSeq(list, ",") {
			db, err := strconv.ParseInt(word, 10, 64)
			switch {
			case err != nil && db == 0: // It is not 0 after an overflow.
				return errSyntax
			case db < 0 || db > math.MaxInt32:
				return errDatabaseRange
			}
			dbs = append(dbs, int(db))
		}
	}
	slices.Sort(dbs)
	s.Confined, s.Databases = rule != allDatabases, slices.Compact(dbs)
	return nil
}

// databaseRules returns the rule that confines the selector, if it is confined.
func (s *Selector) databaseRules() []string {
	switch {
	case !s.Confined:
		return nil
	case len(s.Databases) == 0:
		return []string{resetDatabases}
	}
	words := make([]string, len(s.Databases))
	for i, db := range s.Databases {
		words[i] = strconv.Itoa(db)
	}
	return []string{someDatabases + strings.Join(words, ",")}
}

// describeDatabases returns the field "databases" of ACL GETUSER.
func (s *Selector) describeDatabases() string {
	switch {
	case !s.Confined:
		return allDatabases
	case len(s.Databases) == 0:
		return ""
	}
	return s.databaseRules()[0]
}

func (s *Selector) allowsDatabase(db int) bool {
	_, listed := slices.BinarySearch(s.Databases, db)
	return listed || !s.Confined
}

// indexedDatabase is the only one that search indexes cover, whichever database their client has selected.
const indexedDatabase = 0

// reachAllDatabases are the commands that read, replace or move the keys of every database. Valkey lets a confined user
// run some of them, which would show that user the other databases. The names are those of containers too.
var reachAllDatabases = map[string]bool{
	"flushall": true, "debug": true, "monitor": true, "sync": true, "psync": true, "replicaof": true, "slaveof": true,
	"redoubt|backup": true, "redoubt|restore": true, "redoubt|import": true,
	"cluster|migrateslots": true, "cluster|cancelslotmigrations": true, "cluster|migration": true,
}

// checkDatabases denies a call, made in database db, that reaches a database which the selector lacks.
func (s *Selector) checkDatabases(db int, spec *command.Spec, args [][]byte) Denial {
	for _, pos := range databaseArgs(spec.Name, args) {
		// The command itself refuses what is no number.
		if n, ok := command.ParseInt(args[pos]); ok && n >= 0 && n <= math.MaxInt32 && !s.allowsDatabase(int(n)) {
			return Denial{Reason: ByDatabase, Object: string(args[pos]), pos: pos}
		}
	}
	switch {
	case reachAllDatabases[spec.Name], reachAllDatabases[cmp.Or(spec.Parent, spec).Name],
		spec.Module == command.SearchModule && !spec.HasKeys() && !s.allowsDatabase(indexedDatabase),
		usesSelected(spec) && !s.allowsDatabase(db):
		return Denial{Reason: ByDatabase, Object: spec.Name}
	}
	return Denial{}
}

// databaseArgs returns the positions of the arguments that name a database.
func databaseArgs(name string, args [][]byte) (positions []int) {
	switch name {
	case "select":
		return []int{1}
	case "swapdb":
		return []int{1, 2}
	case "move":
		return []int{2}
	case "copy":
		for i := 3; i < len(args)-1; i++ {
			if command.IsWord(args[i], "db") {
				positions = append(positions, i+1)
			}
		}
	}
	return positions
}

// usesSelected reports whether a command works on the selected database.
func usesSelected(spec *command.Spec) bool {
	switch spec.Name {
	case "select", "swapdb":
		return false
	case "cluster|getkeysinslot", "cluster|countkeysinslot", "cluster|slot-stats":
		return true
	}
	return spec.HasKeys() || spec.ACL()&(command.CatKeyspace|command.CatRead|command.CatWrite) != 0
}
