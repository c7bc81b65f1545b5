package resp

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/config"
	"github.com/redoubtdb/redoubt/internal/testenv"
)

// BenchmarkAccess measures the ACL check that every command pays for.
func BenchmarkAccess(b *testing.B) {
	s := &Server{cfg: config.New(), table: roleTable}
	s.users.init(s.table, nil)
	users, err := acl.NewUsers().WithDefinition("app", strings.Fields("on nopass ~app:* ~shared:* +@all -@dangerous"), s.userDefaults())
	testenv.Must(b, err)
	users.Changed = 1
	s.users.update(users)
	args := [][]byte{[]byte("SET"), []byte("app:000000000001"), []byte("v")}
	spec := s.table.Lookup(args)
	for _, name := range []string{acl.DefaultName, "app"} {
		b.Run(name, func(b *testing.B) {
			c := &conn{srv: s}
			book := s.users.current.Load()
			c.setUser(book, book.ByName[name])
			c.authenticated = true
			b.ReportAllocs()
			for b.Loop() {
				if c.checkAuthenticated(spec) != "" || c.checkACL(spec, args) != "" {
					b.Fatal("refused")
				}
			}
		})
	}
}
