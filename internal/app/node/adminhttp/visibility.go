package adminhttp

import (
	"net/http"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// visibility says which names of keys a user may see. SCAN returns all names, and to try each of them on the user's
// connection would fill ACL LOG with refusals. The zero value shows nothing.
type visibility struct{ rights *acl.Permissions }

// readingCommands stand for the permission to read a key.
var readingCommands = []string{"pttl", "get"}

var dataCommands = sync.OnceValue(func() *acl.Commands {
	t := command.NewTable()
	fsm.Commands(t)
	return acl.NewCommands(t)
})

// visibilityOf is for a request whose session has just been authenticated.
func (s *Server) visibilityOf(r *http.Request) visibility {
	c, err := s.sessions.find(bearerToken(r), time.Now())
	if c.user == "" || c.password == "" { // Without a password, the name was never checked.
		c.user = acl.DefaultName
	}
	user := s.o.Users().Get(c.user)
	if err != nil || user == nil {
		return visibility{}
	}
	return visibility{dataCommands().Compile(user)}
}

func (v visibility) showsKey(db int, key string) bool {
	return v.rights != nil && v.rights.MayReadKeyWith(readingCommands, []byte(key), db)
}

func (v visibility) showsAll() bool {
	const everyDatabase = -1
	return v.rights != nil && v.rights.MayReadPrefixWith(readingCommands, "", everyDatabase)
}
